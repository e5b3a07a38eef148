<!-- Three bars for the quality of a participant's connection. -->
<script lang="ts">
  import type { Quality } from '../../core/model';
  import { qualityText } from './person-texts';

  let { quality }: { quality: Quality } = $props();
  const label = $derived(qualityText(quality));
</script>

<span class="quality" role="img" data-quality={quality} aria-label={label} title={label}>
  <svg class="bars" viewBox="0 0 12 12" aria-hidden="true">
    <rect x="0" y="8" width="3" height="4" rx="1" />
    <rect x="4.5" y="4" width="3" height="8" rx="1" />
    <rect x="9" y="0" width="3" height="12" rx="1" />
  </svg>
</span>
