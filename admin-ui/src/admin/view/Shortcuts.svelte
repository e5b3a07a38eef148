<!-- List of keyboard shortcuts. -->
<script lang="ts">
  import Dialog from '../../shared/controls/Dialog.svelte';
  let { close }: { close: () => void } = $props();
  const KEYS = [['/', 'Search'], ['t', 'Topology'], ['r', 'Rooms'], ['e', 'Recordings'], ['p', 'Past meetings'], ['m', 'Stored meetings'], ['f', 'Files'], ['c', 'Calls'], ['s', 'Scaling'], ['l', 'Timeline'], ['d', 'Light or dark theme'], ['Esc', 'Back or close'], ['?', 'Keyboard shortcuts']];
</script>

<Dialog wide title="Keyboard shortcuts" {close}>
  <dl class="keys">{#each KEYS as [key, does] (key)}<div><dt><kbd>{key}</kbd></dt><dd>{does}</dd></div>{/each}</dl>
  <footer><button class="primary" onclick={close}>Close</button></footer>
</Dialog>
