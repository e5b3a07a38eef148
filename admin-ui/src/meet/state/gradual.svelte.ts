// A list that takes on new entries a few at a time, because creating hundreds of rows or dozens of videos at once blocks the page.
import { untrack } from 'svelte';

/** Call it while a component is created. Changed and removed entries apply at once; `step` new ones follow in each task. */
export function gradual<T>(source: () => readonly T[], keyOf: (item: T) => string, step: number): { readonly items: readonly T[] } {
  let admitted = $state.raw<ReadonlySet<string>>(new Set(untrack(source).slice(0, step).map(keyOf)));
  const items = $derived(source().filter(item => admitted.has(keyOf(item))));
  let timer: ReturnType<typeof setTimeout> | undefined;

  function admit(): void {
    timer = undefined;
    const keys = source().map(keyOf);
    admitted = new Set([...keys.filter(key => admitted.has(key)), ...keys.filter(key => !admitted.has(key)).slice(0, step)]);
  }

  $effect(() => {
    // The pause lets the browser lay out each step by itself.
    if (items.length < source().length) timer ??= setTimeout(admit, 20);
  });
  $effect(() => () => clearTimeout(timer));
  return {
    get items() {
      return items;
    },
  };
}
