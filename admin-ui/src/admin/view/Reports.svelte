<!-- Past meetings: participants with their times, devices and connection quality. -->
<script lang="ts">
  import { duration } from '../../meet/core/format';
  import type { Attendance, Report } from '../api/types';
  import { connection } from '../connection.svelte';
  import { moment } from '../core/text';
  import { Operation } from '../operation.svelte';
  import { PagedList } from '../paged-list.svelte';
  import CallQuality from './CallQuality.svelte';
  import DeleteButton from './DeleteButton.svelte';
  import PagedTable from './PagedTable.svelte';
  import PageHeader from './PageHeader.svelte';
  import Scroll from './Scroll.svelte';

  const list = new PagedList('reports', 10_000);
  const operation = new Operation();
  let selected = $state<Report | undefined>();
  let participants = $state<Attendance[]>([]);
  let plotted = $state<Attendance | undefined>();

  async function select(report: Report): Promise<void> {
    [selected, participants, plotted, operation.message] = [report, [], undefined, ''];
    try {
      const details = await connection.get('/reports/{sid}', { sid: report.sid });
      if (selected?.sid === report.sid) participants = details.participants;
    } catch (error) {
      operation.message = `The report cannot be read: ${error instanceof Error ? error.message : error}`;
    }
  }

  function afterDeletion(): Promise<void> {
    selected = undefined;
    return list.refresh();
  }

  const activeTime = (participant: Attendance, source: string): string => (participant.tracks[source] ? duration(participant.tracks[source].on_ms) : '–');
  /** Share of the time with a good connection, percent. */
  function goodShare(participant: Attendance): string {
    const all = Object.values(participant.quality_ms).reduce((sum, length) => sum + length, 0);
    const good = (participant.quality_ms['excellent'] ?? 0) + (participant.quality_ms['good'] ?? 0);
    return all > 0 ? `${Math.round((100 * good) / all)} %` : '–';
  }
</script>

<section class="panel">
  <PageHeader name="Past meetings" message={operation.message} />
  <PagedTable {list} name="Past meetings" search="Title or room" person="Identity or whole name" empty="No past meetings." short={selected !== undefined}>
    <thead><tr><th>Room</th><th>Started</th><th class="number">Duration</th><th class="number">Participants</th><th class="acts"><span class="visually-hidden">Actions</span></th></tr></thead>
    <tbody>
      {#each list.items ?? [] as report (report.sid)}
        <tr title={report.sid}>
          <td><button class="plain" aria-pressed={selected?.sid === report.sid} onclick={() => void select(report)}>{report.room}</button> <small>{report.title}</small></td>
          <td>{moment(report.started_ms)}</td>
          <td class="number">{duration(report.ended_ms - report.started_ms)}</td>
          <td class="number">{report.people}</td>
          <td class="acts"><DeleteButton what={`the report of ${report.room}`} text="This permanently deletes the attendance and call quality from every node. Recordings and any kept chat, notes and whiteboard stay." request={() => connection.post('/reports/{sid}/delete', { sid: report.sid }, {})} {operation} after={afterDeletion} /></td>
        </tr>
      {/each}
    </tbody>
  </PagedTable>
</section>

{#if selected}
  <section class="panel">
    <header class="head"><h2>{selected.room}, {moment(selected.started_ms)}</h2></header>
    <Scroll label={`Participants of ${selected.room}`}>
      <table>
        <thead>
          <tr>
            <th>Participant</th><th>Joined</th><th class="number">Connections</th><th class="number">Time in meeting</th><th class="number">Speaking</th>
            <th class="number">Microphone</th><th class="number">Camera</th><th class="number">Screen</th><th class="number">Good connection</th>
          </tr>
        </thead>
        <tbody>
          {#each participants as participant (participant.identity)}
            <tr title={participant.identity}>
              <td><button class="plain" aria-pressed={plotted === participant} onclick={() => (plotted = participant)}>{participant.name || participant.identity}</button></td>
              <td>{moment(participant.joined_ms)}</td>
              <td class="number">{participant.sessions}</td>
              <td class="number">{duration(participant.present_ms)}</td>
              <td class="number">{duration(participant.spoke_ms)}</td>
              <td class="number">{activeTime(participant, 'microphone')}</td>
              <td class="number">{activeTime(participant, 'camera')}</td>
              <td class="number">{activeTime(participant, 'screen_share')}</td>
              <td class="number">{goodShare(participant)}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  </section>
  {#if plotted}{#key plotted}<CallQuality sid={selected.sid} identity={plotted.identity} name={plotted.name || plotted.identity} />{/key}{/if}
{/if}
