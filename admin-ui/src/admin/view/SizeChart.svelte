<!-- Chart of the wanted and running nodes of a pool. -->
<script lang="ts">
  import { fromAction } from 'svelte/attachments';
  import uPlot from 'uplot';
  import 'uplot/dist/uPlot.min.css';
  import type { SizeChange } from '../api/types';
  import { sizePoints } from '../core/scaling';
  import { clock, hours } from '../core/text';

  let { history, now, range }: { history: SizeChange[]; now: number; range: number } = $props();
  let chart = $state.raw<uPlot | undefined>();

  function draw(element: HTMLElement): { destroy: () => void } {
    const colour = (name: string): string => getComputedStyle(element).getPropertyValue(name).trim();
    const size = (): { width: number; height: number } => ({ width: Math.max(element.clientWidth, 120), height: 220 });
    const axis = {
      stroke: (): string => getComputedStyle(element).color,
      grid: { stroke: 'rgb(128 128 128 / 0.15)', width: 1 },
      ticks: { show: false },
      font: '11px system-ui',
    };
    const steps = { paths: uPlot.paths.stepped?.({ align: 1 }) ?? (() => null), points: { show: false }, width: 2 };
    const drawn = new uPlot(
      {
        ...size(),
        legend: { show: false },
        padding: [8, 30, 0, 0],
        cursor: { y: false },
        scales: { y: { range: (_, __, top) => [0, top + 1] } },
        axes: [
          { ...axis, space: 90, size: 26, values: (_, ticks) => ticks.map((at) => (range > 900 ? hours : clock)(at * 1000)) },
          { ...axis, size: 42, space: 20, incrs: [1, 2, 5, 10, 20, 50, 100, 200] },
        ],
        series: [
          {},
          { ...steps, stroke: () => colour('--line-of-chart'), fill: 'rgb(91 79 224 / 0.12)' },
          { ...steps, stroke: () => colour('--warn'), dash: [6, 4] },
        ],
      },
      sizePoints(history, now, range),
      element,
    );
    chart = drawn;
    const watch = new ResizeObserver(() => drawn.setSize(size()));
    watch.observe(element);
    return {
      destroy() {
        watch.disconnect();
        drawn.destroy();
      },
    };
  }

  $effect(() => chart?.setData(sizePoints(history, now, range)));
</script>

<figure class="chart">
  <figcaption>Nodes <span class="key">running</span> <span class="key wanted">wanted</span></figcaption>
  <div {@attach fromAction(draw)}></div>
</figure>
