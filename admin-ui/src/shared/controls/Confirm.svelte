<!-- A question before an action that cannot be undone. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Dialog from './Dialog.svelte';

  interface Props {
    title: string;
    text?: string | undefined;
    verb: string;
    cancel?: string;
    act: () => void;
    close: () => void;
    children?: Snippet;
  }

  let { title, text, verb, cancel = 'Cancel', act, close, children }: Props = $props();
</script>

<Dialog {title} {close}>
  {#if text}
    <p>{text}</p>
  {/if}
  {@render children?.()}
  <footer>
    <button type="button" class="secondary" data-focus onclick={close}>{cancel}</button>
    <button type="button" class="primary danger" onclick={act}>{verb}</button>
  </footer>
</Dialog>
