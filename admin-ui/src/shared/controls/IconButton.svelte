<!-- A button that shows only an icon. Its label is the tooltip and the accessible name. -->
<script lang="ts">
  import type { HTMLButtonAttributes } from 'svelte/elements';
  import type { IconName } from '../icons';
  import Icon from './Icon.svelte';

  let { icon, label, class: look = 'round', ...attributes }: HTMLButtonAttributes & { icon: IconName; label: string } = $props();
</script>

<button type="button" class={look} aria-label={label} title={label} {...attributes}><Icon name={icon} /></button>
