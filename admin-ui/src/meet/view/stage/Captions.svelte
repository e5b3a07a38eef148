<!-- Captions below the stage. They are no live region: users of screen readers hear the speakers. -->
<script lang="ts">
  import type { Caption } from '../../core/captions';
  import { hue } from '../../core/format';
  import { t } from '../../text';

  let { captions }: { captions: readonly Caption[] } = $props();
</script>

<section class="captions" aria-label={t('captions')}>
  {#each captions.toReversed() as { id, identity, name, text } (JSON.stringify([identity, id]))}
    <p class="caption">
      <b dir="auto" style:--hue={hue(identity)}>{name}</b><span class="caption-text"><span dir="auto">{text}</span></span>
    </p>
  {:else}
    <p class="captions-empty">{t('captionsEmpty')}</p>
  {/each}
</section>
