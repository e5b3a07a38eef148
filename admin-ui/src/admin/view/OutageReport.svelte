<!-- A node's latest outage: where its rooms went, what their participants noticed, and the next steps. -->
<script lang="ts">
  import { connection } from '../connection.svelte';
  import { isAlive } from '../core/cluster';
  import type { Outage } from '../core/outage';
  import { describeEffect, describeFate, describeOutage, describeUnlisted, nextSteps, toneOfFate } from '../core/outage-text';
  import { pathOf } from '../core/route';
  import { roomCount } from '../core/text';
  import { labelOfPart } from '../core/titles';

  /** Rooms in the list; a number stands for the rest. */
  const ROOMS_MAX = 100;
  const TONES = ['bad', 'warn', 'plain', 'good'];

  let { outage, isDrained, now }: { outage: Outage; isDrained: boolean; now: number } = $props();

  const rooms = $derived([...outage.rooms].sort((one, other) => TONES.indexOf(toneOfFate(one)) - TONES.indexOf(toneOfFate(other))));
  const unlisted = $derived(connection.seesContent ? describeUnlisted(outage) : 'You need the role viewer to see its rooms.');
  const livingNodes = $derived(Object.values(connection.cluster.nodes).filter(isAlive).length);
  const hasFault = $derived(Boolean(connection.cluster.nodes[outage.node]?.fault?.out_of_service));
  const steps = $derived(nextSteps(outage, { livingNodes, isDrained, hasFault }));
</script>

<section class="outage" aria-labelledby="outage-title">
  <h2 id="outage-title">{outage.ended_ms === undefined ? 'What happened' : 'Last outage'}</h2>
  <p>{describeOutage(outage)}</p>
  {#if rooms.length > 0}
    <ul class="fates" aria-label="Rooms that the node hosted">
      {#each rooms.slice(0, ROOMS_MAX) as event (event.room)}
        <li data-tone={toneOfFate(event)}>
          <a href={pathOf({ view: 'room', name: event.room ?? '' })}>{labelOfPart(event.room ?? '', event.title)}</a>
          <span>{describeFate(event)}</span>
          <span>{describeEffect(event, now)}</span>
        </li>
      {/each}
    </ul>
  {/if}
  {#if rooms.length > ROOMS_MAX}
    <p class="soft">The timeline has {roomCount(rooms.length - ROOMS_MAX)} more.</p>
  {/if}
  {#if unlisted}
    <p class="soft">{unlisted}</p>
  {/if}
  {#if steps.length > 0}
    <h2>What to do next</h2>
    <ul class="steps">
      {#each steps as step (step)}
        <li>
          {#each step.split('`') as part, index (index)}
            {#if index % 2}
              <code>{part}</code>
            {:else}
              {part}
            {/if}
          {/each}
        </li>
      {/each}
    </ul>
  {/if}
</section>
