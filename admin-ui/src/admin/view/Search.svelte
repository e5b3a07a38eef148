<!-- Finds rooms, nodes and participants by a part of their names. -->
<script lang="ts">
  import type { Route } from '../core/route';
  import { participantCount } from '../core/text';
  import { connection } from '../connection.svelte';
  import Dialog from '../../shared/controls/Dialog.svelte';

  const RESULTS_MAX = 12;
  interface Result { key: string; kind: string; name: string; more: string; route: Route }

  let { close, go }: { close: () => void; go: (route: Route) => void } = $props();
  let text = $state('');
  let selected = $state(0);
  let participants = $state.raw<Result[]>([]);

  const label = $derived(connection.seesContent ? 'Room, node or participant' : 'Node');

  $effect(() => {
    if (!connection.seesContent) return;
    connection.get('/rooms', {}).then((response) => {
      participants = response.rooms.flatMap((room) =>
        room.participants.map((participant) => ({
          key: `p ${room.name} ${participant.identity}`, kind: 'participant', name: participant.name || participant.identity,
          more: `${participant.identity} in ${room.name}`, route: { view: 'room', name: room.name } as Route,
        })));
    }, () => undefined);
  });

  const results = $derived.by(() => {
    const query = text.trim().toLowerCase();
    const nodes: Result[] = Object.values(connection.cluster.nodes).map((node) => ({
      key: `n ${node.node_id}`, kind: 'node', name: node.node_id, more: node.state, route: { view: 'node', name: node.node_id },
    }));
    const rooms: Result[] = Object.values(connection.cluster.rooms).map((room) => ({
      key: `r ${room.name} ${room.host}`, kind: 'room', name: room.title ?? room.name,
      more: `${room.title ? `${room.name} ` : ''}on ${room.host}, ${participantCount(room.participants)}`, route: { view: 'room', name: room.name },
    }));
    const all = connection.seesContent ? [...nodes, ...rooms, ...participants] : nodes;
    return all.filter((result) => `${result.name} ${result.more}`.toLowerCase().includes(query)).slice(0, RESULTS_MAX);
  });

  function onKeydown(event: KeyboardEvent): void {
    const result = results[selected];
    if (event.key === 'ArrowDown') selected = Math.min(selected + 1, results.length - 1);
    else if (event.key === 'ArrowUp') selected = Math.max(selected - 1, 0);
    else if (event.key === 'Enter' && result) open(result);
    else return;
    event.preventDefault();
  }

  function open(result: Result): void {
    close();
    go(result.route);
  }
</script>

<Dialog wide title="Search" {close}>
  <!-- svelte-ignore a11y_autofocus -->
  <input class="search" type="search" bind:value={text} onkeydown={onKeydown} oninput={() => (selected = 0)} placeholder={label} autofocus
    role="combobox" aria-expanded="true" aria-controls="found" aria-label={label} aria-activedescendant={results[selected] ? `found-${selected}` : undefined} />
  <ul id="found" class="found" role="listbox" aria-label="Results">
    {#each results as result, index (result.key)}
      <!-- svelte-ignore a11y_click_events_have_key_events -->
      <li id="found-{index}" role="option" aria-selected={index === selected} tabindex="-1" onclick={() => open(result)}>
        <small>{result.kind}</small><b>{result.name}</b><span>{result.more}</span>
      </li>
    {/each}
  </ul>
</Dialog>
