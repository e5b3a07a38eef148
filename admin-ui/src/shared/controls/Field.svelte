<!-- A form control with its label above it. -->
<script lang="ts">
  import type { Snippet } from 'svelte';

  let { label, children }: { label: string; children: Snippet } = $props();
</script>

<!-- biome-ignore lint/a11y/noLabelWithoutControl: the control is the snippet. -->
<label class="field"><span>{label}</span>{@render children()}</label>
