<!-- All events, filtered by kind, by room, node or user, and up to a time that a slider sets. -->
<script lang="ts">
  import { clock, counted, KINDS } from '../core/text';
  import { connection } from '../connection.svelte';
  import Events from './Events.svelte';

  const SHOWN_MAX = 300;
  let kinds = $state('All');
  let search = $state('');
  /** End of the shown time span, thousandths of it; 1000 = now. */
  let slider = $state(1000);

  const filters = $derived(connection.seesContent ? Object.keys(KINDS) : ['All', 'Nodes', 'Problems']);
  const label = $derived(connection.seesContent ? 'Room, node or user' : 'Node');
  const span = $derived([connection.events[0]?.at_ms ?? 0, connection.events.at(-1)?.at_ms ?? 0] as const);
  const end = $derived(slider >= 1000 ? Infinity : span[0] + ((span[1] - span[0]) * slider) / 1000);
  const shown = $derived(
    connection.events.filter((event) => {
      const selected = KINDS[kinds] ?? [];
      const text = `${event.room ?? ''} ${event.title ?? ''} ${event.from ?? ''} ${event.to ?? ''} ${event.who ?? ''}`.toLowerCase();
      return (selected.length === 0 || selected.includes(event.kind)) && text.includes(search.toLowerCase()) && event.at_ms <= end;
    }),
  );
  const bars = $derived.by(() => {
    const counts = new Array<number>(60).fill(0);
    const width = Math.max(span[1] - span[0], 1);
    for (const event of connection.events) {
      const index = Math.min(59, Math.floor(((event.at_ms - span[0]) / width) * 60));
      counts[index] = (counts[index] ?? 0) + 1;
    }
    const top = Math.max(...counts, 1);
    return counts.map((count) => (count / top) * 100);
  });
</script>

<section class="panel">
  <header class="head">
    <h1>Timeline</h1>
    <div class="chips" role="group" aria-label="Types of events">
      {#each filters as name (name)}
        <button aria-pressed={kinds === name} onclick={() => (kinds = name)}>{name}</button>
      {/each}
    </div>
    <input type="search" aria-label={label} placeholder={label} bind:value={search} />
  </header>
  <div class="scrubber">
    <svg viewBox="0 0 600 40" preserveAspectRatio="none" aria-hidden="true">
      {#each bars as height, index (index)}<rect x={index * 10 + 1} y={40 - height * 0.4} width="8" height={height * 0.4} />{/each}
    </svg>
    <input type="range" min="0" max="1000" bind:value={slider} aria-label="End of the time span" aria-valuetext={slider >= 1000 ? 'now' : clock(end)} />
    <p class="soft">{slider >= 1000 ? `${counted(shown.length, 'event')}, live` : `${counted(shown.length, 'event')} up to ${clock(end)}`}</p>
  </div>
  <Events events={shown.slice(-SHOWN_MAX)} />
</section>
