<!-- List of keyboard shortcuts. -->
<script lang="ts">
  import Dialog from '../../shared/controls/Dialog.svelte';
  /** `views` has the key and the name of each view that the user may open. */
  let { views, close }: { views: string[][]; close: () => void } = $props();
  const keys = $derived([['/', 'Search'], ...views, ['d', 'Light or dark theme'], ['Esc', 'Back or close'], ['?', 'Keyboard shortcuts']]);
</script>

<Dialog wide title="Keyboard shortcuts" {close}>
  <dl class="keys">{#each keys as [key, does] (key)}<div><dt><kbd>{key}</kbd></dt><dd>{does}</dd></div>{/each}</dl>
  <footer><button class="primary" onclick={close}>Close</button></footer>
</Dialog>
