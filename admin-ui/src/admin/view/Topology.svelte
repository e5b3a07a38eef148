<!-- Every node as a box with its rooms as cells; a room that migrates moves to its new box. The latest moves follow. -->
<script lang="ts">
  import { flip } from 'svelte/animate';
  import { crossfade } from 'svelte/transition';
  import type { Member } from '../api/types';
  import { cellsByHost, cpuShare, egressShare, isAlive, lagMs, LAG_MS_GOOD, statusOf, type Cells } from '../core/cluster';
  import { moment, participantCount, roomCount } from '../core/text';
  import { latestMoves } from '../core/moves';
  import { lastOutage } from '../core/outage';
  import { summarize } from '../core/outage-text';
  import { pathOf } from '../core/route';
  import { connection } from '../connection.svelte';
  import Balance from './Balance.svelte';
  import Events from './Events.svelte';
  import LoadHour from './LoadHour.svelte';

  /** With more rooms than this there is no animation: measuring every cell takes longer than a frame. */
  const ANIMATED_MAX = 300;
  /** Cells shown in one box; a number stands for the rest. */
  const CELLS_MAX = 120;
  /** Moves in the list; the timeline has the earlier ones. */
  const MOVES_MAX = 8;

  const HEALTH_TEXT = { good: '', warn: ', no replica or a suspect host', bad: ', its host is gone' };

  const [send, receive] = crossfade({ duration: 500 });
  const previousCells: Cells = new WeakMap();
  const hosts = $derived(cellsByHost(connection.cluster, connection.titles, previousCells));
  const members = $derived(Object.values(connection.cluster.nodes).sort((a, b) => order(a) - order(b) || (a.node_id < b.node_id ? -1 : 1)));
  const regions = $derived([...new Set(members.map((member) => member.region ?? ''))].sort());
  /** Time of each node's last death or departure, milliseconds since the epoch. */
  const endedAt = $derived(new Map(connection.events.flatMap((event) => (event.kind === 'member' && ['dead', 'left'].includes(event.action ?? '') && event.to ? [[event.to, event.at_ms]] : []))));
  const moves = $derived(latestMoves(connection.events, MOVES_MAX));
  const isStatic = $derived(Object.keys(connection.cluster.rooms).length > ANIMATED_MAX || matchMedia('(prefers-reduced-motion: reduce)').matches);

  function since(member: Member): string {
    const at = isAlive(member) ? undefined : endedAt.get(member.node_id);
    return at ? ` since ${moment(at)}` : '';
  }

  /** Where the rooms of a node that has ended went. */
  function effectOf(member: Member): string {
    const outage = isAlive(member) || !connection.seesContent ? undefined : lastOutage(connection.events, member.node_id);
    return outage ? summarize(outage) : '';
  }

  function order(member: Member): number {
    return isAlive(member) ? 0 : 1;
  }
</script>

<h1 class="visually-hidden">Topology</h1>
{#if members.filter(isAlive).length > 1}<Balance />{/if}
{#each regions as region (region)}
  <section class="region" aria-label={region ? `Region ${region}` : 'Nodes'}>
    {#if region || regions.length > 1}<h2>{region || 'no region'}</h2>{/if}
    <div class="boxes">
      {#each members.filter((member) => (member.region ?? '') === region) as member (member.node_id)}
        {const rooms = $derived(hosts.get(member.node_id) ?? [])}
        {const effect = $derived(effectOf(member))}
        <article class="box" data-state={statusOf(member)} data-node={member.node_id}>
          <header>
            <h3><a href={pathOf({ view: 'node', name: member.node_id })}>{member.node_id}</a></h3>
            {#if member.zone}<span class="zone">zone {member.zone}</span>{/if}
            <span class="state">{statusOf(member)}{since(member)}</span>
          </header>
          {#if isAlive(member)}
            <div class="meters">
              <label>CPU <meter min="0" max="1" high="0.8" value={cpuShare(member)}></meter><b>{Math.round(cpuShare(member) * 100)} %</b></label>
              <label>Network <meter min="0" max="1" high="0.8" value={egressShare(member)}></meter><b>{Math.round(egressShare(member) * 100)} %</b></label>
              <label>Delay <meter min="0" max={4 * LAG_MS_GOOD} high={LAG_MS_GOOD} optimum="0" value={lagMs(member)}></meter><b>{lagMs(member)} ms</b></label>
            </div>
            <LoadHour {member} />
          {/if}
          {#if effect}
            <p class="count"><a href={pathOf({ view: 'node', name: member.node_id })}>{effect}</a></p>
          {:else}
            <p class="count">{roomCount(rooms.length)} · {participantCount(rooms.reduce((sum, room) => sum + room.participants, 0))}</p>
          {/if}
          <div class="cells" data-dense={rooms.length > 40}>
            {#if !connection.seesContent}
              {#each rooms.slice(0, CELLS_MAX) as room (room.name)}
                <span class="cell" data-health={room.health} data-weight={room.weight} title="{participantCount(room.participants)}{HEALTH_TEXT[room.health]}">{room.participants}</span>
              {/each}
            {:else if isStatic}
              {#each rooms.slice(0, CELLS_MAX) as room (room.name)}
                <a class="cell" href={pathOf({ view: 'room', name: room.name })} data-health={room.health} data-weight={room.weight} data-room={room.name}
                  title="{room.fullLabel}: {participantCount(room.participants)}{HEALTH_TEXT[room.health]}">{room.label}</a>
              {/each}
            {:else}
              {#each rooms.slice(0, CELLS_MAX) as room (room.name)}
                <a class="cell" href={pathOf({ view: 'room', name: room.name })} data-health={room.health} data-weight={room.weight} data-room={room.name}
                  title="{room.fullLabel}: {participantCount(room.participants)}{HEALTH_TEXT[room.health]}" animate:flip={{ duration: 300 }} in:receive={{ key: room.name }} out:send={{ key: room.name }}>{room.label}</a>
              {/each}
            {/if}
            {#if rooms.length > CELLS_MAX}<span class="more">and {rooms.length - CELLS_MAX} more</span>{/if}
          </div>
        </article>
      {/each}
    </div>
  </section>
{:else}
  <p class="middle" role="status">Loading the cluster…</p>
{/each}
{#if members.length}
  <p class="legend">
    <span><i class="dot"></i>room with a replica</span>
    <span><i class="dot" data-health="warn"></i>no replica, or a suspect host</span>
    <span><i class="dot" data-health="bad"></i>its host is gone</span>
    <span>Wider rooms have a higher load.</span>
  </p>
{/if}
{#if moves.length}
  <section class="moves" aria-labelledby="moves-title">
    <h2 id="moves-title">Latest moves</h2>
    <Events events={moves} />
  </section>
{/if}
