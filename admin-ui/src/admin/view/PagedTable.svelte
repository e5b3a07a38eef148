<!-- A table of stored things, with a filter and pages. -->
<script lang="ts" generics="Name extends ListName">
  import type { Snippet } from 'svelte';
  import type { ListName } from '../api/requests';
  import type { PagedList } from '../paged-list.svelte';
  import Scroll from './Scroll.svelte';

  interface Props {
    list: PagedList<Name>;
    name: string;
    /** Labels of the text fields; without `person` there is only one. */
    search: string;
    person?: string;
    /** Further fields of the filter. */
    fields?: Snippet;
    empty: string;
    short?: boolean;
    children: Snippet;
  }
  let { list, name, search, person, fields, empty, short = false, children }: Props = $props();

  function turn(pages: string[]): void {
    [list.pages, list.next] = [pages, undefined];
  }
</script>

<search class="head list-filter" aria-label={name} oninput={() => (list.pages = [])}>
  <label>{search} <input type="search" bind:value={list.filter.search}></label>
  {#if person}
    <label>{person} <input type="search" bind:value={list.filter.identity}></label>
  {/if}
  {@render fields?.()}
  <label>From <input type="date" max="9999-12-31" bind:value={list.filter.from}></label>
  <label>Until <input type="date" max="9999-12-31" bind:value={list.filter.until}></label>
</search>
{#if list.error}
  <p class="soft" role="alert">{list.error}</p>
{/if}
{#if list.items?.length}
  <Scroll label={name} {short}
    ><table>
      {@render children()}
    </table></Scroll
  >
{:else if !list.error}
  <p class="soft">{!list.items ? 'Loading…' : list.isFiltered || list.pages.length ? 'Nothing matches.' : empty}</p>
{/if}
{#if list.next || list.pages.length}
  <nav class="head" aria-label={`Pages of ${name}`}>
    <button type="button" class="plain" disabled={!list.pages.length} onclick={() => turn(list.pages.slice(0, -1))}>Previous</button>
    <span class="soft">Page {list.pages.length + 1}</span>
    <button type="button" class="plain" disabled={!list.next} onclick={() => turn([...list.pages, list.next ?? ''])}>Next</button>
  </nav>
{/if}
