<!-- Chart of one load value of a node, from minutes to a day back. -->
<script lang="ts">
  import { fromAction } from 'svelte/attachments';
  import uPlot from 'uplot';
  import 'uplot/dist/uPlot.min.css';
  import type { LoadMinute } from '../api/types';
  import { chartPoints, type Value } from '../core/history';
  import { clock, hours } from '../core/text';
  import { connection } from '../connection.svelte';

  let { title, node, of, minutes, range }: { title: string; node: string; of: Value; minutes: LoadMinute[]; range: number } = $props();

  function draw(element: HTMLElement): { destroy: () => void } {
    const colour = (name: string): string => getComputedStyle(element).getPropertyValue(name).trim() || '#888';
    const soft = (): string => getComputedStyle(element).color;
    const size = (): { width: number; height: number } => ({ width: Math.max(element.clientWidth, 120), height: 130 });
    const now = (): number => Math.floor(Date.now() / 1000);
    const data = (): uPlot.AlignedData => chartPoints(minutes, connection.history.get(node), of, now() - range);
    const axis = { stroke: soft, grid: { stroke: 'rgb(128 128 128 / 0.15)', width: 1 }, ticks: { show: false }, font: '11px system-ui' };
    const chart = new uPlot(
      {
        ...size(),
        legend: { show: false },
        padding: [8, 30, 0, 0],
        cursor: { y: false },
        scales: { y: { range: (_, __, top) => [0, Math.max(top * 1.1, of === 'cpu' || of === 'egress' ? 0.1 : 1)] } },
        axes: [{ ...axis, space: 90, size: 26, values: (_, ticks) => ticks.map((at) => (range > 900 ? hours : clock)(at * 1000)) }, { ...axis, size: 42, space: 30 }],
        series: [{}, { stroke: colour('--line-of-chart') || '#5b4fe0', width: 1.5, fill: 'rgb(91 79 224 / 0.12)', points: { show: false } }],
      },
      data(),
      element,
    );
    const timer = setInterval(() => chart.setData(data()), 1000);
    const watch = new ResizeObserver(() => chart.setSize(size()));
    watch.observe(element);
    return {
      destroy() {
        clearInterval(timer);
        watch.disconnect();
        chart.destroy();
      },
    };
  }
</script>

<figure class="chart">
  <figcaption>{title}</figcaption>
  <div {@attach fromAction(draw)}></div>
</figure>
