<!-- A modal dialog, open for as long as it is mounted. An element with `data-focus` gets the focus. -->
<script lang="ts">
  import { type Snippet, untrack } from 'svelte';
  import IconButton from './IconButton.svelte';
  import { openDialogs } from './open-dialogs';

  interface Props {
    title: string;
    close: () => void;
    /** Name of the close button; without it, the dialog has none. */
    closeLabel?: string | undefined;
    wide?: boolean;
    children: Snippet;
  }

  let { title, close, closeLabel, wide = false, children }: Props = $props();
  const id = $props.id();

  function open(dialog: HTMLDialogElement): () => void {
    const opener = document.activeElement;
    // Not on `click`, which also follows a text selection that ends outside the dialog.
    dialog.addEventListener('pointerdown', ({ target }) => target === dialog && close());
    dialog.showModal();
    untrack(() => openDialogs.add(dialog));
    dialog.querySelector<HTMLElement>('[data-focus]')?.focus();
    // Browsers return the focus when a dialog is closed, but not when it is removed.
    return () => {
      openDialogs.delete(dialog);
      if (opener instanceof HTMLElement && document.activeElement === document.body) opener.focus();
    };
  }
</script>

<dialog class={['dialog', { wide }]} aria-labelledby={id} onclose={close} {@attach open}>
  <div class="dialog-content">
    <header>
      <h2 {id}>{title}</h2>
      {#if closeLabel}
        <IconButton icon="close" label={closeLabel} onclick={close} />
      {/if}
    </header>
    {@render children()}
  </div>
</dialog>
