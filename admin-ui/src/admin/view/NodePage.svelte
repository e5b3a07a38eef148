<!-- One node: load, rooms, actors, and operations such as a drain. -->
<script lang="ts">
  import type { Drain, LoadMinute, Role } from '../api/types';
  import { pathOf } from '../core/route';
  import { ago, counted, delayText, moment, roomCount, traffic } from '../core/text';
  import { egressKbps, isAlive, nodeAlarms, partsOf, statusOf } from '../core/cluster';
  import { lastOutage } from '../core/outage';
  import { roomLabel } from '../core/titles';
  import { connection } from '../connection.svelte';
  import { Operation } from '../operation.svelte';
  import Actors from './Actors.svelte';
  import Chart from './Chart.svelte';
  import DrainDialog from './DrainDialog.svelte';
  import Events from './Events.svelte';
  import OutageReport from './OutageReport.svelte';
  import PageHeader from './PageHeader.svelte';
  import RolesDialog from './RolesDialog.svelte';
  import Scroll from './Scroll.svelte';

  let { name }: { name: string } = $props();
  let drain = $state.raw<Drain | undefined>();
  let showsDrain = $state(false);
  let showsRoles = $state(false);
  const operation = new Operation();
  let now = $state(Date.now());

  const member = $derived(connection.cluster.nodes[name]);
  const alive = $derived(member !== undefined && isAlive(member));
  const rooms = $derived(Object.values(connection.cluster.rooms).flatMap(partsOf).filter((room) => room.host === name).sort((a, b) => b.participants - a.participants));
  const events = $derived(connection.events.filter((event) => event.from === name || event.to === name));
  const outage = $derived(lastOutage(connection.events, name));
  const operator = $derived(connection.identity?.role === 'operator');

  async function refresh(): Promise<void> {
    now = Date.now();
    if (!alive) return;
    try {
      drain = await connection.get('/nodes/{node}/drain', { node: name });
    } catch {
      // The previous data stay on screen; the status bar shows a lost connection.
    }
  }

  $effect(() => {
    void member?.state;
    void refresh();
    const timer = setInterval(() => void refresh(), 1000);
    return () => clearInterval(timer);
  });

  const isDrained = $derived(drain?.stage === 'drained' || drain?.stage === 'away');
  /** Rooms that the drain cannot move. */
  const stuck = $derived(drain && drain.stage !== 'serving' ? drain.rooms.filter((room) => room.why) : []);

  const run = (label: string, action: 'cordon' | 'uncordon' | 'undrain' | 'forget'): Promise<void> =>
    operation.run(label, () => connection.post(`/nodes/{node}/${action}`, { node: name }, {}), refresh);
  const changeRoles = (roles: Role[]): Promise<void> =>
    operation.run('Roles', () => connection.post('/nodes/{node}/roles', { node: name }, { roles }), refresh);

  const RANGES: [string, number][] = [['15 minutes', 900], ['4 hours', 14_400], ['A day', 86_400]];
  let range = $state(900);
  let minutes = $state.raw<LoadMinute[]>([]);

  $effect(() => {
    if (!alive) return;
    const load = async (): Promise<void> => {
      try {
        minutes = (await connection.get('/nodes/{node}/load', { node: name })).minutes;
      } catch {
        // Until the next try, the charts begin when the page was opened.
      }
    };
    void load();
    const timer = setInterval(() => void load(), 60_000);
    return () => clearInterval(timer);
  });

  const status = $derived(member && (isDrained ? 'drained' : statusOf(member)));
  const tone = $derived(({ serving: 'good', cordoned: 'accent', draining: 'accent', drained: 'accent', suspect: 'warn', unusable: 'bad', dead: 'bad', left: 'accent' } as const)[status ?? 'dead']);
  const message = $derived.by(() => {
    if (member && !alive) {
      const end = events.findLast((event) => event.kind === 'member' && event.action === member.state);
      return operation.message || `${end ? `Offline since ${moment(end.at_ms)}. ` : ''}The figures below are from its last report.`;
    }
    const problem = member && drain?.stage === 'serving' ? nodeAlarms(member)[0] : undefined;
    if (problem) return operation.message || `${problem.text}.${status === 'unusable' ? ' It returns by itself when it works again.' : ''}`;
    if (status === 'cordoned') return operation.message || 'Serves its rooms and accepts no new ones.';
    if (!member || !drain || drain.stage === 'serving') return operation.message;
    const late = drain.rooms_left > 0 ? 'The deadline has passed' : 'Not safe to remove';
    const stage = isDrained ? 'Drained' : drain.stage === 'late' ? late : 'Draining';
    const data = drain.data_why ? ` ${drain.data_why}.` : '';
    const streams = drain.streams_left ? ` Encoders and players that still use the node: ${drain.streams_left}.` : '';
    return `${stage}: ${roomCount(drain.rooms_left)} and ${counted(drain.entries, 'WebSocket')} left.${data}${streams}`;
  });
</script>

<section class="panel">
  <PageHeader {name} {status} {tone} {message}>
    {#if operator && alive}
      {#if drain && drain.stage !== 'serving'}
        <button class="secondary" onclick={() => run('Undrain', 'undrain')}>{isDrained ? 'Undrain' : 'Cancel drain'}</button>
      {:else}
        <button class="secondary" onclick={() => (showsRoles = true)}>Roles…</button>
        {#if member?.ready}<button class="secondary" onclick={() => run('Cordon', 'cordon')}>Cordon</button>
        {:else}<button class="secondary" onclick={() => run('Uncordon', 'uncordon')}>Uncordon</button>{/if}
        <button class="primary" onclick={() => (showsDrain = true)}>Drain…</button>
      {/if}
    {:else if operator && member}
      <button class="secondary" onclick={() => run('Forget', 'forget')}>Forget</button>
    {/if}
  </PageHeader>
  {#if stuck.length}
    <ul class="left" aria-label="Rooms that cannot move">
      {#each stuck.slice(0, 10) as room, index (room.room || index)}<li>{#if connection.seesContent}<a href={pathOf({ view: 'room', name: room.room })}>{roomLabel(room.room, connection.titles)}</a>{:else}A room{/if} cannot move: {room.why}</li>{/each}
    </ul>
  {/if}
  {#if !member}<p class="soft">No such node{outage ? ' is listed any more' : ''}.</p>{/if}
  {#if outage && outage.ended_ms === undefined}<OutageReport {outage} {isDrained} {now} />{/if}
  {#if member}
    <dl class="facts">
      <div><dt>Address</dt><dd><code>{member.address}</code></dd></div>
      <div><dt>Region</dt><dd>{member.region || '–'}</dd></div>
      {#if member.zone}<div><dt>Zone</dt><dd>{member.zone}</dd></div>{/if}
      <div><dt>Roles</dt><dd>{member.roles?.join(', ') || 'none'}</dd></div>
      <div><dt>Version</dt><dd>{member.version ?? '–'}</dd></div>
      <div><dt>Uptime</dt><dd>{alive ? ago(now - member.boot_id) : '–'}</dd></div>
      <div><dt>CPU</dt><dd>{((member.load?.cpu_millicores ?? 0) / 1000).toFixed(2)} of {((member.capacity?.cpu_millicores ?? 0) / 1000).toFixed(1)} cores</dd></div>
      <div><dt>Outgoing</dt><dd>{traffic(egressKbps(member))} of {traffic((member.capacity?.egress_mbps ?? 0) * 1000)}</dd></div>
      <div><dt>Processing delay</dt><dd>{delayText(member.load?.control_lag_ms)}, media {delayText(member.load?.media_lag_ms)}</dd></div>
    </dl>
    {#if alive}
    <div class="chips" role="group" aria-label="Time span of the charts">
      {#each RANGES as [label, seconds] (seconds)}<button aria-pressed={range === seconds} onclick={() => (range = seconds)}>{label}</button>{/each}
    </div>
    <div class="charts">
      <Chart title="CPU, cores" node={name} of="cpu" {minutes} {range} />
      <Chart title="Outgoing, Mbit/s" node={name} of="egress" {minutes} {range} />
      <Chart title="Processing delay, ms" node={name} of="lag" {minutes} {range} />
      <Chart title="Participants" node={name} of="people" {minutes} {range} />
    </div>
    {/if}
    {#if outage?.ended_ms !== undefined}<OutageReport {outage} {isDrained} {now} />{/if}
    <div class="columns">
      {#if alive || rooms.length}
      <div>
        <h2>Rooms</h2>
        {#if rooms.length}
        <Scroll label="Rooms of the node">
          <table>
            <thead><tr><th>Room</th><th class="number">Participants</th><th>Standby</th></tr></thead>
            <tbody>
              {#each rooms.slice(0, 100) as room, index (room.name)}
                <tr><td class="room-label">{#if connection.seesContent}<a href={pathOf({ view: 'room', name: room.name })} title={room.name}>{roomLabel(room.name, connection.titles)}</a>{:else}Room {index + 1}{/if}</td><td class="number">{room.participants}</td><td>{room.standby ?? '–'}</td></tr>
              {/each}
            </tbody>
          </table>
        </Scroll>
        {:else}<p class="soft">No rooms.</p>{/if}
      </div>
      {/if}
      <div>
        <h2>Events</h2>
        <Events events={events.slice(-12)} />
      </div>
    </div>
    {#if alive && connection.seesContent}
      <h2>Actors</h2>
      <Actors node={name} />
    {/if}
  {/if}
</section>
{#if showsDrain}<DrainDialog node={name} close={() => { showsDrain = false; void refresh(); }} />{/if}
{#if showsRoles}
  <RolesDialog node={name} roles={member?.roles ?? []} close={() => (showsRoles = false)} act={(roles) => { showsRoles = false; void changeRoles(roles); }} />
{/if}
