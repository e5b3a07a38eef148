<!-- List of events, the latest first. -->
<script lang="ts">
  import type { Occurrence } from '../core/occurrences';
  import { pathOf } from '../core/route';
  import { keyOf } from '../core/cluster';
  import { moment, routeOfEvent, describeEvent, describeReturns, tone } from '../core/text';
  let { events }: { events: Occurrence[] } = $props();
  const latest = $derived([...events].reverse());
</script>

{#if latest.length}
  <ol class="events">
    {#each latest as event (keyOf(event))}
      {const route = $derived(routeOfEvent(event))}
      <li data-tone={tone(event)}>
        <time datetime={new Date(event.at_ms).toISOString()}>{moment(event.at_ms)}</time>
        <span>{#if route}<a href={pathOf(route)} title={event.title ? event.room : undefined}>{describeEvent(event)}</a>{:else}{describeEvent(event)}{/if}{#if event.why} <small>{event.why}</small>{/if}{#if event.recovery}<small class="returns">{describeReturns(event.recovery)}</small>{/if}</span>
        {#if event.took_ms !== null}<b>{event.took_ms} ms</b>{/if}
      </li>
    {/each}
  </ol>
{:else}
  <p class="soft">No recent events.</p>
{/if}
