<!-- Loss, round trip and bit rate of one participant of a past meeting. -->
<script lang="ts">
  import { fromAction } from 'svelte/attachments';
  import uPlot from 'uplot';
  import type { CallQuality } from '../api/types';
  import { connection } from '../connection.svelte';
  import { describeCallEvent, series, type Measure } from '../core/call-quality';
  import { clock } from '../core/text';

  let { sid, identity, name }: { sid: string; identity: string; name: string } = $props();
  const request = $derived(connection.get('/reports/{sid}/participants/{identity}', { sid, identity }));

  /** Title, measures, and the lowest top of the scale, so that harmless values look harmless. */
  const CHARTS: [string, Measure[], number][] = [
    ['Packet loss, %', ['loss_up_percent', 'loss_down_percent'], 10],
    ['Round trip, ms', ['round_trip_ms'], 100],
    ['Bit rate, kbit/s', ['up_kbps', 'down_kbps'], 100],
  ];

  function draw(element: HTMLElement, [call, measures, lowestTop]: [CallQuality, Measure[], number]): { destroy: () => void } {
    const colour = (property: string) => (): string => getComputedStyle(element).getPropertyValue(property);
    const size = (): { width: number; height: number } => ({ width: Math.max(element.clientWidth, 120), height: 150 });
    const axis = { stroke: colour('color'), grid: { stroke: 'rgb(128 128 128 / 0.15)', width: 1 }, ticks: { show: false }, font: '11px system-ui' };
    const lines = [{ stroke: colour('--line-of-chart') }, { stroke: colour('outline-color'), dash: [5, 3] }].slice(0, measures.length);
    const markEvents = (plot: uPlot): void => {
      plot.ctx.fillStyle = colour('color')();
      for (const event of call.events.filter(({ kind }) => kind === 'moved' || kind === 'resumed')) {
        plot.ctx.fillRect(plot.valToPos(event.at_ms / 1000, 'x', true), plot.bbox.top, devicePixelRatio, plot.bbox.height);
      }
    };
    const options: uPlot.Options = {
      ...size(),
      legend: { show: false },
      padding: [8, 30, 0, 0],
      cursor: { y: false },
      scales: { y: { range: (_, __, top) => [0, Math.max(top * 1.1, lowestTop)] } },
      axes: [
        { ...axis, space: 80, size: 26, values: (_, ticks) => ticks.map(at => clock(at * 1000)) },
        { ...axis, size: 46, space: 30 },
      ],
      series: [{}, ...lines.map(line => ({ ...line, width: 2, points: { show: false } }))],
      hooks: { draw: [markEvents], ready: [() => element.scrollIntoView({ block: 'nearest' })] },
    };
    const chart = new uPlot(options, series(call.samples, measures), element);
    const watch = new ResizeObserver(() => chart.setSize(size()));
    watch.observe(element);
    return {
      destroy() {
        watch.disconnect();
        chart.destroy();
      },
    };
  }
</script>

<section class="panel call-quality">
  <header class="head"><h2>Connection of {name}</h2></header>
  {#await request}
    <p class="soft">Loading…</p>
  {:then call}
    {#if call.samples.length}
      <p class="soft">{call.clients.join('; ')}</p>
      <div class="charts">
        {#each CHARTS as [title, measures, lowestTop] (title)}
          <figure class="chart">
            <figcaption>
              {title}{#if measures.length > 1}
                <span class="key">sent</span><span class="key wanted">received</span>
              {/if}
            </figcaption>
            <div {@attach fromAction(draw, (): [CallQuality, Measure[], number] => [call, measures, lowestTop])}></div>
          </figure>
        {/each}
      </div>
      <ul>
        {#each call.events as event}
          <li><span class="soft">{clock(event.at_ms)}</span> {describeCallEvent(event)}</li>
        {/each}
      </ul>
    {:else}
      <p class="soft">This connection was not measured: it was too short, had no media, or its node had an older version.</p>
    {/if}
  {:catch error}
    <p class="soft" role="alert">The measurements cannot be read: {error.message}</p>
  {/await}
</section>
