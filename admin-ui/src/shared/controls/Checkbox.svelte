<!-- A checkbox with its label. -->
<script lang="ts">
  import type { HTMLInputAttributes } from 'svelte/elements';

  let { label, checked = $bindable(false), ...attributes }: HTMLInputAttributes & { label: string; checked?: boolean } = $props();
</script>

<label class="check"><input type="checkbox" bind:checked {...attributes}><span>{label}</span></label>
