<!-- A small chart of a node's load over the last hour. -->
<script lang="ts">
  import type { LoadMinute, Member } from '../api/types';
  import { connection } from '../connection.svelte';
  import { HOUR_MINUTES, type LoadHour, loadHour, peakOf, stepPath } from '../core/load-hour';

  const DRAW_MS = 5_000;
  /** A response has a whole day, so it is requested rarely. The live stream supplies the minutes since then. */
  const REQUEST_MS = 600_000;

  let { member }: { member: Member } = $props();
  let hour = $state.raw<LoadHour>([]);
  let minutes: LoadMinute[] = [];
  let nextRequest_ms = 0;

  const peak = $derived(peakOf(hour));

  function draw(): void {
    hour = loadHour(member.capacity, minutes, connection.history.get(member.node_id), Date.now() / 1000);
  }

  async function refresh(): Promise<void> {
    draw();
    if (Date.now() < nextRequest_ms) return;

    nextRequest_ms = Date.now() + REQUEST_MS;
    try {
      minutes = (await connection.get('/nodes/{node}/load', { node: member.node_id })).minutes;
      draw();
    } catch {
      // Until a retry succeeds, the chart has only the time since the page was opened.
      nextRequest_ms = Date.now() + 6 * DRAW_MS;
    }
  }

  /** In a large cluster, most charts are outside the viewport and cost nothing. */
  function refreshWhileVisible(figure: HTMLElement): () => void {
    let timer: ReturnType<typeof setInterval> | undefined;
    const observer = new IntersectionObserver(entries => {
      clearInterval(timer);
      if (!entries.at(-1)?.isIntersecting) return;

      void refresh();
      timer = setInterval(() => void refresh(), DRAW_MS);
    });

    observer.observe(figure);
    return () => {
      observer.disconnect();
      clearInterval(timer);
    };
  }
</script>

<figure
  class="load-hour"
  title="Highest load of each minute, as a share of the capacity in CPU or network, whichever is scarcer"
  {@attach refreshWhileVisible}
>
  <figcaption>
    <span>Load in the last hour</span>
    {#if peak !== undefined}
      <span>peak {peak} %</span>
    {/if}
  </figcaption>
  <svg viewBox="0 0 {HOUR_MINUTES} 100" preserveAspectRatio="none" aria-hidden="true"><path d={stepPath(hour)} /></svg>
</figure>
