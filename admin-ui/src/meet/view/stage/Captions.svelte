<!-- Captions below the stage. They are no live region: users of screen readers hear the speakers. -->
<script lang="ts">
  import type { CaptionState } from '../../../api/room';
  import type { Caption } from '../../core/captions';
  import { hue } from '../../core/format';
  import { t } from '../../text';

  let { captions, service }: { captions: readonly Caption[]; service: CaptionState } = $props();
  const waiting = $derived(service.failing ? 'captionsFailing' : 'captionsWaiting');

  /** A sentence that arrives whole and does not fit begins at its first line, and moves up by one line each second. */
  function roll(text: HTMLElement): void {
    const hidden = text.offsetHeight - (text.parentElement?.clientHeight ?? 0);
    const lines = Math.round(hidden / Number.parseFloat(getComputedStyle(text).lineHeight));
    const timing = { delay: 800, duration: Math.min(lines, 5) * 1000, easing: `steps(${lines})`, fill: 'backwards' } as const;
    if (lines > 0) text.animate({ translate: [`0 ${hidden}px`, '0 0'] }, timing);
  }
</script>

<section class="captions" aria-label={t('captions')}>
  {#each captions.toReversed() as { id, identity, name, text } (JSON.stringify([identity, id]))}
    <p class="caption">
      <b dir="auto" style:--hue={hue(identity)}>{name}</b><span class="caption-text"><span dir="auto" {@attach roll}>{text}</span></span>
    </p>
  {:else}
    <p class="captions-empty">{t(service.available ? waiting : 'captionsEmpty')}</p>
  {/each}
</section>
