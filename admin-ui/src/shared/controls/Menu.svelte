<!-- A menu of actions beside its anchor, open for as long as it is mounted. -->
<script lang="ts">
  import Icon from './Icon.svelte';
  import { type MenuItem, placeMenu } from './menu';

  let { label, anchor, items, close }: { label: string; anchor: HTMLElement; items: readonly MenuItem[]; close: () => void } = $props();
  let menu: HTMLElement;
  const groups = $derived(new Set(items.map(({ group }) => group)));
  const opener = document.activeElement;

  function open(element: HTMLElement): void {
    const { x, y } = placeMenu(anchor.getBoundingClientRect(), element.getBoundingClientRect(), { width: innerWidth, height: innerHeight });
    element.style.translate = `${x}px ${y}px`;
    element.querySelector('button')?.focus({ preventScroll: true });
  }

  function dismiss(): void {
    if (opener instanceof HTMLElement) opener.focus({ preventScroll: true });
    close();
  }

  function choose({ act }: MenuItem): void {
    dismiss();
    act();
  }

  function onkeydown(event: KeyboardEvent): void {
    const buttons = [...menu.querySelectorAll('button')];
    const at = buttons.indexOf(document.activeElement as HTMLButtonElement);
    const next = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 }[event.key];
    if (next !== undefined) buttons.at(next % buttons.length)?.focus();
    else if (event.key === 'Escape' || event.key === 'Tab') dismiss();
    else return;
    event.preventDefault();
    event.stopPropagation();
  }

  /** The button that has opened the menu closes it by its own click. */
  function onpointerdown({ target }: PointerEvent): void {
    if (target instanceof Element && !target.closest('.menu, [aria-haspopup][aria-expanded="true"]')) close();
  }
</script>

<svelte:document {onpointerdown} />

{#snippet entries(group: string | undefined)}
  {#each items.filter(item => item.group === group) as item (item.name)}
    {const role = $derived(item.isChecked === undefined ? { role: 'menuitem' } : { role: 'menuitemradio', 'aria-checked': item.isChecked })}
    <button type="button" {...role} class={{ danger: item.isDangerous }} data-item={item.name} onclick={() => choose(item)}>
      <Icon name={item.icon} />
      <span>{item.label}</span>
      {#if item.badge}
        <span class="badge">{item.badge}</span>
      {/if}
    </button>
  {/each}
{/snippet}

<div class="menu" role="menu" aria-label={label} tabindex="-1" {onkeydown} bind:this={menu} {@attach open}>
  {#each groups as group (group)}
    {#if group}
      <fieldset>
        <legend>{group}</legend>
        {@render entries(group)}
      </fieldset>
    {:else}
      {@render entries(undefined)}
    {/if}
  {/each}
</div>
