// One page of a list of the admin API, with its filter.
import { untrack } from 'svelte';
import type { ListItem, ListName, ListPage } from './api/requests';
import { connection } from './connection.svelte';
import { queryOf, type ListFilter } from './core/list-filter';

/** Largest page of the admin API. */
const PAGE_MAX = 1000;

export class PagedList<Name extends ListName> {
  items = $state<ListItem<Name>[] | undefined>();
  error = $state('');
  filter = $state<ListFilter>({ search: '', identity: '', from: '', until: '' });
  /** `after` of each page that was opened since the first one. */
  pages = $state<string[]>([]);
  next = $state<string | undefined>();
  readonly isFiltered = $derived(Object.values(this.filter).some(Boolean));
  private readonly query = $derived(queryOf(this.filter, this.pages.at(-1) ?? ''));
  private readonly name: Name;

  /** Keeps the page up to date for as long as the calling component exists. */
  constructor(name: Name, refresh_ms: number, fields: Partial<ListFilter> = {}) {
    this.name = name;
    Object.assign(this.filter, fields);
    $effect(() => {
      const query = this.query;
      untrack(() => void this.load(query));
      const timer = setInterval(() => void this.refresh(), refresh_ms);
      return () => clearInterval(timer);
    });
  }

  readonly refresh = (): Promise<void> => this.load(this.query);

  /** The matching items of all pages. */
  async all(): Promise<ListItem<Name>[]> {
    const filter = { ...this.filter };
    const items: ListItem<Name>[] = [];
    let after: string | null = '';
    while (after !== null) {
      const page: ListPage<Name> = await connection.getPage(this.name, queryOf(filter, after, PAGE_MAX));
      items.push(...page[this.name]);
      after = page.next ?? null;
    }
    return items;
  }

  private async load(query: string): Promise<void> {
    try {
      const page = await connection.getPage(this.name, query);
      if (query === this.query) [this.items, this.next, this.error] = [page[this.name], page.next ?? undefined, ''];
    } catch (error) {
      if (query === this.query) this.error = `The list is not up to date: ${error instanceof Error ? error.message : error}`;
    }
  }
}
