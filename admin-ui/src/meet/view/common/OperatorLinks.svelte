<!-- The links to the operator's privacy notice, imprint and help. They open another tab, so that a call continues. -->
<script lang="ts">
  import { brand } from '../../brand.svelte';
  import { t } from '../../text';
</script>

{#if brand.links.length > 0}
  <ul class="operator-links">
    {#each brand.links as { label, url } (label)}
      <li><a href={url} target="_blank" rel="noopener noreferrer">{t(label)}</a></li>
    {/each}
  </ul>
{/if}
