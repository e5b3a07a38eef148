<!-- The page of one room: participants and their signal nodes, history, and the operations for operators. -->
<script lang="ts">
  import type { ClusterEvent, Recording, RoomDetails, StartedStream } from '../api/types';
  import { pathOf } from '../core/route';
  import { layers, addSamples, polylinePoints, type QualityHistory } from '../core/quality';
  import { isStream } from '../core/recording';
  import { publicName } from '../core/subroom';
  import { ago, kbps, participantCount } from '../core/text';
  import { mergeEvents } from '../core/cluster';
  import { connection, HttpError } from '../connection.svelte';
  import { Operation } from '../operation.svelte';
  import Confirm from '../../shared/controls/Confirm.svelte';
  import { occurrences } from '../core/occurrences';
  import Events from './Events.svelte';
  import GoLive from './GoLive.svelte';
  import PageHeader from './PageHeader.svelte';
  import RoomNodes from './RoomNodes.svelte';
  import Scroll from './Scroll.svelte';

  /** Participants in the table; the filter finds the others. */
  const SHOWN_MAX = 200;

  let { name }: { name: string } = $props();
  let room = $state.raw<RoomDetails | undefined>();
  let lines = $state.raw(new Map<string, QualityHistory>());
  let isGone = $state(false);
  const operation = new Operation();
  let target = $state('');
  let search = $state('');
  /** Number of the latest request, and of the latest one that was answered. */
  let [requested, answered] = [0, 0];
  let confirmation = $state<{ title: string; text: string; verb: string; act: () => Promise<unknown> } | undefined>();
  let now = $state(Date.now());
  /** The room's running egresses that are live streams. */
  let streams = $state.raw<Recording[]>([]);
  let isGoingLive = $state(false);
  /** Response to the latest "Go live". */
  let started = $state.raw<StartedStream | undefined>();

  const live = $derived(Object.values(connection.cluster.rooms).find((other) => other.name === name));
  /** A large room changes with every message of the live stream, so only a move of a part triggers a request. */
  const trigger = $derived(live?.parts?.map(({ host }) => host).join() ?? live);
  const count = $derived(room?.participant_count ?? room?.participants.length ?? 0);
  const targets = $derived(Object.values(connection.cluster.nodes).filter((node) => node.state === 'serving' && node.ready && (live?.parts || node.node_id !== live?.host)));
  /** Events that nodes keep beyond those with which the live stream begins. */
  let earlier = $state.raw<ClusterEvent[]>([]);
  const history = $derived(mergeEvents(earlier, connection.cluster.events.filter((event) => publicName(event.room ?? '') === name)));
  const recordings = $derived((room?.recordings ?? []).filter((id) => !streams.some((stream) => stream.id === id)));
  const failure = $derived(started?.stream.status === 'failed' ? started.stream.error : '');
  const operator = $derived(connection.identity?.role === 'operator');

  async function refresh(): Promise<void> {
    now = Date.now();
    const number = ++requested;
    try {
      const details = await connection.get('/rooms/{room}', { room: name, limit: SHOWN_MAX, search });
      const ids = details.recordings ?? [];
      const isFollowed = started?.stream.ended_ms === 0;
      const all = ids.length || isFollowed ? (await connection.get('/recordings', {})).recordings : [];
      // A late response may belong to an earlier filter.
      if (number < answered) return;
      answered = number;
      if (started) started = { ...started, stream: all.find(({ id }) => id === started?.stream.id) ?? started.stream };
      // Both at once: otherwise "Stop recording" would apply to a stream for a moment.
      streams = all.filter((egress) => ids.includes(egress.id) && isStream(egress));
      room = { ...details, recordings: ids.filter((id) => all.some((egress) => egress.id === id)) };
      isGone = false;
      const isPartial = details.participants.length < (details.participant_count ?? 0);
      const only = isPartial ? { sids: details.participants.map(({ sid }) => sid).join() } : {};
      const quality = await connection.get('/rooms/{room}/quality', { room: name, ...only });
      lines = addSamples(lines, quality.participants);
    } catch (error) {
      if (!(error instanceof HttpError && error.status === 404)) return;
      isGone = true;
      room = undefined;
      streams = [];
    }
  }

  $effect(() => {
    const response = connection.get('/events', { room: name });
    response.then(({ events }) => (earlier = events), () => {
      // The events of the live stream are shown without them.
    });
  });

  $effect(() => {
    // Requested again when the live stream changes the room, when the filter changes, and every two seconds for the participants.
    void trigger;
    void refresh();
    const timer = setInterval(() => void refresh(), 2000);
    return () => clearInterval(timer);
  });

  const run = (label: string, request: () => Promise<unknown>): Promise<void> => operation.run(label, request, refresh);
  const move = (part: string): Promise<void> => run('Move', () => connection.post('/rooms/{room}/move', { room: part }, target ? { to: target } : {}));
</script>

{#snippet graph(values: number[], least: number)}
  <svg viewBox="0 0 60 18" aria-hidden="true"><polyline points={polylinePoints(values, 60, 18, least)} /></svg>
{/snippet}

<section class="panel">
  <PageHeader name={live?.title ?? name} status={isGone ? 'closed' : undefined} tone="accent" message={operation.message}>
    {#if operator && !isGone}
      <label class="inline">Move to
        <select bind:value={target}>
          <option value="">automatic</option>
          {#each targets as node (node.node_id)}<option>{node.node_id}</option>{/each}
        </select>
      </label>
      <button class="secondary" onclick={() => move(name)}>{room?.parts ? 'Move root' : 'Move'}</button>
      {#if recordings.length}
        <button class="secondary" onclick={() => run('Stop recording', () => Promise.all(recordings.map((id) => connection.post('/recordings/{id}/stop', { id }, {}))))}>Stop recording</button>
      {:else}
        <button class="secondary" onclick={() => run('Record', () => connection.post('/rooms/{room}/record', { room: name }, {}))}>Record</button>
      {/if}
      {#if streams.length}
        <button class="secondary" onclick={() => (confirmation = { title: `Stop the stream of ${name}?`, text: 'The stream ends for all viewers.', verb: 'Stop stream', act: () => Promise.all(streams.map(({ id }) => connection.post('/recordings/{id}/stop', { id }, {}))) })}>Stop stream</button>
      {:else}
        <button class="secondary" onclick={() => (isGoingLive = true)}>Go live</button>
      {/if}
      <button class="secondary danger" onclick={() => (confirmation = { title: `Close ${name}?`, text: `${participantCount(count)} will be disconnected.`, verb: 'Close room', act: () => connection.post('/rooms/{room}/close', { room: name }, {}) })}>Close</button>
    {/if}
  </PageHeader>
  {#if room}
    <dl class="facts">
      {#if live?.title}<div><dt>Room name</dt><dd><code>{name}</code></dd></div>{/if}
      <div><dt>Host</dt><dd><a href={pathOf({ view: 'node', name: room.host })}>{room.host}</a></dd></div>
      <div><dt>Standby</dt><dd>{#if room.standby}<a href={pathOf({ view: 'node', name: room.standby })}>{room.standby}</a>{:else}<span data-tone="warn">none: a failure of the host would end the room</span>{/if}</dd></div>
      <div><dt>Epoch</dt><dd>{room.epoch}</dd></div>
      <div><dt>Participants</dt><dd>{count}</dd></div>
      {#if recordings.length}<div><dt>Recording</dt><dd><a data-tone="accent" href={pathOf({ view: 'recordings' })}>{recordings.length === 1 ? 'active' : `${recordings.length} active`}</a></dd></div>{/if}
      {#each streams.flatMap((stream) => stream.streams ?? []) as destination}
        <div><dt>Stream</dt><dd><a data-tone={destination.state === 'failed' ? 'bad' : 'accent'} href={pathOf({ view: 'recordings' })} title={[destination.url, destination.error].filter(Boolean).join(': ')}>{destination.state}</a></dd></div>
      {/each}
      {#if started?.watch_path && streams.some(({ id }) => id === started?.stream.id)}
        <div><dt>Viewers</dt><dd><a href={connection.origin + started.watch_path} target="_blank" rel="noopener">Watch page</a></dd></div>
      {/if}
      {#if failure}<div><dt>Stream</dt><dd data-tone="bad">failed: {failure}</dd></div>{/if}
      <div><dt>SID</dt><dd><code>{room.sid}</code></dd></div>
    </dl>
    {#if room.parts}<RoomNodes parts={room.parts} move={operator ? (part) => void move(part.name) : undefined} />{/if}
    <h2>Participants</h2>
    {#if count > SHOWN_MAX || search}
      <div class="head">
        <input type="search" aria-label="Filter participants" placeholder="Identity or name" bind:value={search} />
        <span class="soft">{room.participants.length} of {count} shown</span>
      </div>
    {/if}
    <Scroll label="Participants">
      <table>
        <thead><tr><th>Identity</th><th>Nodes</th><th>State</th><th>RTT</th><th>Loss</th><th>Upstream</th><th>Layers, kbit/s</th><th>Estimate</th><th>Tracks in/out</th><th>Time in meeting</th>{#if operator}<th class="acts"><span class="visually-hidden">Actions</span></th>{/if}</tr></thead>
        <tbody>
          {#each room.participants as participant (participant.sid)}
            {const line = $derived(lines.get(participant.sid))}
            {const host = $derived(participant.host ?? room.host)}
            <tr>
              <td>{participant.identity}{#if participant.name && participant.name !== participant.identity} <small>{participant.name}</small>{/if}</td>
              <td class="path"><span>{participant.entry}</span>{#if participant.entry !== host}{" → "}<span>{host}</span>{/if}</td>
              <td data-tone={participant.connected ? undefined : 'bad'}>{participant.connected ? participant.state.toLowerCase() : 'disconnected'}</td>
              <td class="graph">{#if line?.now.rtt_ms == null}–{:else}<span>{Math.round(line.now.rtt_ms)} ms</span>{@render graph(line.rtts, 100)}{/if}</td>
              <td class="graph" data-tone={(line?.loss ?? 0) > 0.02 ? 'bad' : undefined}>{#if line?.loss === undefined}–{:else}<span>{(line.loss * 100).toFixed(1)} %</span>{@render graph(line.losses, 0.05)}{/if}</td>
              <td class="graph">{#if line}<span>{kbps(line.now.received_bps)}</span>{@render graph(line.received, 1)}{/if}</td>
              <td>{line ? layers(line.now) : ''}</td>
              <td>{line?.now.estimate_bps ? kbps(line.now.estimate_bps) : '–'}</td>
              <td>{participant.tracks} / {participant.subscriptions}{#if line?.now.paused}<small>{line.now.paused} paused</small>{/if}</td>
              <td>{ago(now - participant.joined_at_ms)}</td>
              {#if operator}
                <td class="acts"><button class="plain" onclick={() => (confirmation = { title: `Remove ${participant.identity}?`, text: `${participant.identity} is disconnected from ${name} and needs a new token to join again.`, verb: 'Remove', act: () => connection.post('/rooms/{room}/participants/{identity}/remove', { room: name, identity: participant.identity }, {}) })}>Remove</button></td>
              {/if}
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  {/if}
  {#if isGone}<p class="soft">Nobody is in this room.</p>{/if}
  <h2>Events</h2>
  <Events events={occurrences(history).slice(-50)} />
</section>
{#if isGoingLive}
  <GoLive room={name} close={() => (isGoingLive = false)} start={(request) => { isGoingLive = false; void run('Go live', async () => (started = await connection.post('/rooms/{room}/stream', { room: name }, request))); }} />
{/if}
{#if confirmation}
  <Confirm title={confirmation.title} text={confirmation.text} verb={confirmation.verb} close={() => (confirmation = undefined)}
    act={() => { const { verb, act } = confirmation!; confirmation = undefined; void run(verb, act); }} />
{/if}
