<!-- Table of recordings with their progress, files and operations. -->
<script lang="ts">
  import { duration, size } from '../../meet/core/format';
  import { connection } from '../connection.svelte';
  import { isPaused, recordingTone, waitingTime, workers } from '../core/recording';
  import { pathOf } from '../core/route';
  import { moment } from '../core/text';
  import { Operation } from '../operation.svelte';
  import { PagedList } from '../paged-list.svelte';
  import DeleteButton from './DeleteButton.svelte';
  import PagedTable from './PagedTable.svelte';
  import PageHeader from './PageHeader.svelte';

  const list = new PagedList('recordings', 2000);
  const operation = new Operation();
  const mayAct = $derived(connection.identity?.role === 'operator');

  const run = (label: string, id: string, action: 'pause' | 'resume' | 'stop' | 'retry') => () =>
    void operation.run(label, () => connection.post(`/recordings/{id}/${action}`, { id }, {}), list.refresh);
</script>

<section class="panel">
  <PageHeader name="Recordings" message={operation.message} />
  <PagedTable {list} name="Recordings" search="Title or room" person="Identity or whole name" empty="No recordings. Record a room on its page, on the meeting page, or with LiveKit's egress API.">
    <thead>
      <tr><th>Room</th><th>Started</th><th class="number">Duration</th><th>State</th><th>File</th><th class="acts"><span class="visually-hidden">Actions</span></th></tr>
    </thead>
    <tbody>
      {#each list.items ?? [] as recording (recording.id)}
        <tr title={recording.id}>
          <td><a href={pathOf({ view: 'room', name: recording.room })}>{recording.room}</a> <small>{recording.title}</small></td>
          <td>{recording.started_ms ? moment(recording.started_ms) : '–'}</td>
          <td class="number">{recording.started_ms ? duration((recording.ended_ms || Date.now()) - recording.started_ms) : '–'}</td>
          <td><span class="state" data-tone={recordingTone(recording)}>{isPaused(recording) ? 'paused' : recording.status}</span> <small>{recording.error || [isPaused(recording) ? '' : recording.details, waitingTime(recording), workers(recording)].filter(Boolean).join(' ')}</small>
            {#if recording.composed_percent != null}<progress max="100" value={recording.composed_percent} aria-label="Progress of the composition"></progress>{/if}</td>
          <td>{#if recording.file}<a href={connection.origin + recording.file.location} target="_blank" rel="noopener">{recording.file.name}</a> <small title={recording.file.uploads?.join('\n')}>{size(recording.file.bytes)}{recording.file.uploads?.length ? ', uploaded' : ''}</small>{:else if !recording.streams?.length}–{/if}
            {#each recording.streams ?? [] as stream}<div>{stream.url} <small>{[stream.state, stream.error].filter(Boolean).join(': ')}</small></div>{/each}</td>
          <td class="acts">
            {#if mayAct && recording.status === 'active' && !recording.streams?.length}
              {const verb = $derived(isPaused(recording) ? 'Resume' : 'Pause')}
              <button class="plain" onclick={run(`${verb} ${recording.room}`, recording.id, isPaused(recording) ? 'resume' : 'pause')}>{verb}</button>
            {/if}
            {#if mayAct && (recording.status === 'active' || recording.status === 'starting')}
              <button class="plain" onclick={run(`Stop ${recording.room}`, recording.id, 'stop')}>Stop</button>
            {:else if mayAct && recording.status === 'failed' && (recording.file || !recording.streams?.length)}
              <button class="plain" onclick={run(`Retry ${recording.room}`, recording.id, 'retry')}>Retry</button>
            {/if}
            {#if mayAct && recording.ended_ms && recording.status !== 'ending'}
              <DeleteButton what={`the recording of ${recording.room}`} text="This permanently deletes the recording and its transcript from every node." request={() => connection.post('/recordings/{id}/delete', { id: recording.id }, {})} {operation} after={list.refresh} />
            {/if}
          </td>
        </tr>
      {/each}
    </tbody>
  </PagedTable>
</section>
