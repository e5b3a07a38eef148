<!-- The presenter's view of a PDF: the page as everybody sees it, the pen, and the buttons that turn the pages. -->
<script lang="ts">
  import type { Stroke } from '../../../api/room';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { isTyping } from '../../core/shortcuts';
  import type { Slides } from '../../slides';
  import type { Presentation } from '../../state/presentation.svelte';
  import { t } from '../../text';

  const PENS = { penRed: '#e02424', penBlue: '#1d4ed8', penBlack: '#111111' } as const;
  /** Presentation remotes send Page Up and Page Down. */
  const KEYS: Readonly<Record<string, number>> = { ArrowRight: 1, PageDown: 1, ArrowLeft: -1, PageUp: -1 };

  let { presentation, slides }: { presentation: Presentation; slides: Slides } = $props();
  let colour = $state<string>(PENS.penRed);
  let stroke: Stroke | undefined;

  /** Adds the point under the pointer. The canvas is centred in its element, and keeps its proportions. */
  function draw(event: PointerEvent): void {
    if (!stroke || !event.isPrimary) return;
    const { width, height } = slides.canvas;
    const box = slides.canvas.getBoundingClientRect();
    const scale = Math.min(box.width / width, box.height / height);
    const [x, y] = [width / 2 + (event.clientX - box.x - box.width / 2) / scale, height / 2 + (event.clientY - box.y - box.height / 2) / scale];
    stroke.points.push([Math.round(x), Math.round(y)]);
    slides.paint();
  }

  const saving = (change: () => void) => (): void => {
    change();
    presentation.saveDrawing();
  };
  const turn = (by: number): void => presentation.goTo(presentation.page + by);

  function jump({ currentTarget: field }: { currentTarget: HTMLInputElement }): void {
    presentation.goTo(Math.min(Math.max(1, field.valueAsNumber), slides.pages));
    field.value = '';
    field.blur();
  }

  function show(place: HTMLElement): () => void {
    const { canvas } = slides;
    canvas.onpointerdown = event => {
      if (event.button !== 0 || !event.isPrimary) return;
      canvas.setPointerCapture(event.pointerId);
      stroke = slides.addStroke(colour);
      draw(event);
    };
    canvas.onpointermove = draw;
    canvas.onlostpointercapture = saving(() => (stroke = undefined));
    place.append(canvas);
    return () => canvas.remove();
  }

  function onkeydown(event: KeyboardEvent): void {
    const by = KEYS[event.key];
    const isTaken = isTyping(document.activeElement) || document.activeElement?.closest('dialog, .whiteboard, .panel input');
    if (!by || isTaken || event.defaultPrevented || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    turn(by);
  }
</script>

<svelte:window {onkeydown} />

<section class="sheet presenter" aria-label={t('youArePresenting')}>
  <div class="slide" role="img" aria-label={t('pageNumber', { page: presentation.page })} {@attach show}></div>
  <div class="presenter-tools">
    <div class="pager">
      <IconButton icon="left" label={t('previousSlide')} disabled={presentation.page === 1} onclick={() => turn(-1)} />
      <span class="pager-where" aria-live="polite">{t('pageOf', { page: presentation.page, pages: slides.pages })}</span>
      <IconButton icon="right" label={t('nextSlide')} disabled={presentation.page === slides.pages} onclick={() => turn(1)} />
      <input class="pager-jump" type="number" min="1" max={slides.pages} aria-label={t('goToPage')} placeholder={t('goToPage')} onchange={jump}>
    </div>
    <div class="pens">
      {#each Object.entries(PENS) as [name, value] (name)}
        <IconButton
          class="round pen"
          icon="pencil"
          label={t(name as keyof typeof PENS)}
          aria-pressed={colour === value}
          onclick={() => (colour = value)}
          {@attach button => button.style.setProperty('--pen', value)}
        />
      {/each}
      <IconButton icon="reply" label={t('undo')} onclick={saving(() => slides.undo())} />
      <IconButton icon="trash" label={t('clearDrawing')} onclick={saving(() => slides.erase())} />
    </div>
    <button type="button" class="secondary slim danger" onclick={() => presentation.stop()}>{t('stopPresenting')}</button>
  </div>
</section>
