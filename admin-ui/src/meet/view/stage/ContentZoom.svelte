<!-- Zoom and full screen for the video of a tile with shared content. -->
<script lang="ts">
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import type { Size } from '../../core/layout';
  import { CENTRE, confined, dragged, FITTED, type Point, SCALE_MAX, zoomed } from '../../core/zoom';
  import { t } from '../../text';

  /** Factor of a button or key. */
  const STEP = 1.5;
  /** Distance of an arrow key, CSS pixels. */
  const PAN = 60;
  const FACTORS: Readonly<Record<string, number>> = { '+': STEP, '=': STEP, '-': 1 / STEP, '0': 0 };
  const ARROWS: Readonly<Record<string, Point>> = {
    ArrowLeft: { x: PAN, y: 0 },
    ArrowRight: { x: -PAN, y: 0 },
    ArrowUp: { x: 0, y: PAN },
    ArrowDown: { x: 0, y: -PAN },
  };

  let { video, size, isFull, toggleFull }: { video: HTMLVideoElement; size: Size; isFull: boolean; toggleFull: () => void } = $props();
  let wanted = $state.raw(FITTED);
  const zoom = $derived(confined(wanted, size, video.videoWidth / video.videoHeight || 16 / 9));

  function scale(factor: number, at?: Point): void {
    wanted = zoomed(zoom, factor, at);
  }

  function listen(surface: HTMLElement): void {
    const pointers = new Map<number, Point>();
    const pointOf = ({ clientX, clientY }: MouseEvent): Point => {
      const { x, y, width, height } = surface.getBoundingClientRect();
      return { x: clientX - x - width / 2, y: clientY - y - height / 2 };
    };
    surface.onpointerdown = event => {
      if (event.target !== surface || event.button !== 0) return;
      surface.setPointerCapture(event.pointerId);
      pointers.set(event.pointerId, pointOf(event));
    };
    surface.onpointermove = event => {
      const from = pointers.get(event.pointerId);
      if (!from) return;
      wanted = dragged(
        zoom,
        from,
        pointOf(event),
        [...pointers.values()].find(point => point !== from),
      );
      pointers.set(event.pointerId, pointOf(event));
    };
    surface.onlostpointercapture = event => pointers.delete(event.pointerId);
    surface.ondblclick = event => {
      if (event.target === surface) scale(zoom.scale > 1 ? 0 : STEP ** 2, pointOf(event));
    };
    surface.onwheel = event => {
      event.preventDefault();
      // A pinch on a touchpad arrives as small steps of the wheel with Ctrl.
      const steps = -event.deltaY / (event.ctrlKey ? 40 : 200);
      scale(STEP ** Math.max(-1, Math.min(1, steps)), pointOf(event));
    };
    surface.onkeydown = event => {
      if (event.ctrlKey || event.metaKey || event.altKey || !(event.key in FACTORS || event.key in ARROWS)) return;
      event.preventDefault();
      wanted = zoomed(zoom, FACTORS[event.key] ?? 1, CENTRE, ARROWS[event.key]);
    };
  }

  // The element grows, instead of being transformed, because the LiveKit client requests the resolution that fits its size.
  $effect(() => {
    const { style } = video;
    const [side, start] = [`${zoom.scale * 100}%`, `${(1 - zoom.scale) * 50}%`];
    Object.assign(style, { width: side, height: side, inset: start, translate: `${zoom.x}px ${zoom.y}px` });
    return () => (style.cssText = '');
  });
</script>

<div class={['zoom', { zoomed: zoom.scale > 1 }]} tabindex="-1" {@attach listen}>
  <div class="zoom-tools">
    <IconButton icon="subtract" label={t('zoomOut')} aria-keyshortcuts="-" aria-disabled={zoom.scale === 1} onclick={() => scale(1 / STEP)} />
    <IconButton icon="add" label={t('zoomIn')} aria-keyshortcuts="Plus" aria-disabled={zoom.scale === SCALE_MAX} onclick={() => scale(STEP)} />
    <IconButton icon={isFull ? 'shrink' : 'expand'} label={t(isFull ? 'exitFullScreen' : 'fullScreen')} onclick={toggleFull} />
  </div>
</div>
