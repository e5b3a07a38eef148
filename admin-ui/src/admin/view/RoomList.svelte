<!-- The table of all rooms. -->
<script lang="ts">
  import type { Room } from '../api/types';
  import { pathOf } from '../core/route';
  import { health, partsOf } from '../core/cluster';
  import Scroll from './Scroll.svelte';
  import { connection } from '../connection.svelte';

  const SHOWN_MAX = 500;
  type Column = 'name' | 'host' | 'participants' | 'subscriptions';
  let sortedBy = $state<Column>('name');
  let filter = $state('');

  const COLUMNS: [string, Column][] = [['Room', 'name'], ['Host', 'host'], ['Participants', 'participants'], ['Subscriptions', 'subscriptions']];
  const sortText = (room: Room): string => (sortedBy === 'host' ? room.host : (room.title ?? room.name)).toLowerCase();
  const rooms = $derived(
    Object.values(connection.cluster.rooms)
      .filter((room) => `${room.name} ${room.title ?? ''}`.toLowerCase().includes(filter.toLowerCase()) || partsOf(room).some(({ host }) => host === filter))
      .sort((a, b) => (sortedBy === 'name' || sortedBy === 'host' ? (sortText(a) < sortText(b) ? -1 : 1) : b[sortedBy] - a[sortedBy])),
  );
</script>

<section class="panel">
  <header class="head">
    <h1>Rooms</h1>
    <input type="search" aria-label="Filter rooms" placeholder="Filter by room or node" bind:value={filter} />
  </header>
  <Scroll label="Rooms">
    <table>
      <thead>
        <tr>
          {#each COLUMNS as [name, key] (key)}
            <th aria-sort={sortedBy === key ? 'ascending' : undefined} class={{ number: key === 'participants' || key === 'subscriptions' }}>
              <button class="plain" onclick={() => (sortedBy = key)}>{name}{sortedBy === key ? ' ▾' : ''}</button>
            </th>
          {/each}
          <th>Standby</th>
          <th class="number">Epoch</th>
        </tr>
      </thead>
      <tbody>
        {#each rooms.slice(0, SHOWN_MAX) as room (`${room.name}@${room.host}`)}
          {const others = $derived(new Set(partsOf(room).map(({ host }) => host)).size - 1)}
          <tr>
            <td class="room-label"><span class="dot" data-health={health(connection.cluster, room)}></span><a href={pathOf({ view: 'room', name: room.name })}>{room.title ?? room.name}</a>{#if room.title}<small>{room.name}</small>{/if}</td>
            <td><a href={pathOf({ view: 'node', name: room.host })}>{room.host}</a>{#if others}<small>and {others} more</small>{/if}</td>
            <td class="number">{room.participants}</td>
            <td class="number">{room.subscriptions}</td>
            <td>{room.standby ?? '–'}</td>
            <td class="number">{room.epoch}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  </Scroll>
  {#if rooms.length === 0}<p class="soft">No rooms.</p>{/if}
  {#if rooms.length > SHOWN_MAX}<p class="soft">and {rooms.length - SHOWN_MAX} more: filter by title or name.</p>{/if}
</section>
