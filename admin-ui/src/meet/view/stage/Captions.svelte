<!-- Captions below the stage. They are no live region: users of screen readers hear the speakers. -->
<script lang="ts">
  import type { Caption, CaptionService } from '../../core/captions';
  import { hue } from '../../core/format';
  import { t } from '../../text';

  let { captions, service }: { captions: readonly Caption[]; service: CaptionService } = $props();
  const waiting = $derived(service.failing ? 'captionsFailing' : 'captionsWaiting');
</script>

<section class="captions" aria-label={t('captions')}>
  {#each captions.toReversed() as { id, identity, name, text } (JSON.stringify([identity, id]))}
    <p class="caption">
      <b dir="auto" style:--hue={hue(identity)}>{name}</b><span class="caption-text"><span dir="auto">{text}</span></span>
    </p>
  {:else}
    <p class="captions-empty">{t(service.available ? waiting : 'captionsEmpty')}</p>
  {/each}
</section>
