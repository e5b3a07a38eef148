<!-- Table of recordings with their progress, files and operations. -->
<script lang="ts">
  import { duration, size } from '../../meet/core/format';
  import { pathOf } from '../core/route';
  import { isPaused, recordingTone, workers, type Recording } from '../core/recording';
  import { moment } from '../core/text';
  import { connection } from '../connection.svelte';
  import { Operation } from '../operation.svelte';
  import Confirm from '../../shared/controls/Confirm.svelte';
  import PageHeader from './PageHeader.svelte';
  import Scroll from './Scroll.svelte';

  const REFRESH_MS = 2000;
  let recordings = $state<Recording[] | undefined>();
  let toDelete = $state<Recording | undefined>();
  const operation = new Operation();
  const mayAct = $derived(connection.identity?.role === 'operator');

  async function refresh(): Promise<void> {
    try {
      recordings = ((await connection.get('/recordings')) as { recordings: Recording[] }).recordings;
    } catch {
      // The node does not respond; the next request may use another one.
    }
  }

  const run = (label: string, path: string) => () => void operation.run(label, () => connection.post(path), refresh);

  $effect(() => {
    void refresh();
    const timer = setInterval(() => void refresh(), REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<section class="panel">
  <PageHeader name="Recordings" message={operation.message} />
  {#if recordings?.length}
    <Scroll label="Recordings">
      <table>
        <thead>
          <tr><th>Room</th><th>Started</th><th class="number">Duration</th><th>State</th><th>File</th><th class="acts"><span class="visually-hidden">Actions</span></th></tr>
        </thead>
        <tbody>
          {#each recordings as recording (recording.id)}
            <tr title={recording.id}>
              <td><a href={pathOf({ view: 'room', name: recording.room })}>{recording.room}</a></td>
              <td>{recording.started_ms ? moment(recording.started_ms) : '–'}</td>
              <td class="number">{recording.started_ms ? duration((recording.ended_ms || Date.now()) - recording.started_ms) : '–'}</td>
              <td><span class="state" data-tone={recordingTone(recording)}>{isPaused(recording) ? 'paused' : recording.status}</span> <small>{recording.error || [isPaused(recording) ? '' : recording.details, workers(recording)].filter(Boolean).join(' ')}</small>
                {#if recording.composed_percent != null}<progress max="100" value={recording.composed_percent} aria-label="Progress of the composition"></progress>{/if}</td>
              <td>{#if recording.file}<a href={connection.origin + recording.file.location} target="_blank" rel="noopener">{recording.file.name}</a> <small title={recording.file.uploads?.join('\n')}>{size(recording.file.bytes)}{recording.file.uploads?.length ? ', uploaded' : ''}</small>{:else if !recording.streams?.length}–{/if}
                {#each recording.streams ?? [] as stream}<div>{stream.url} <small>{[stream.state, stream.error].filter(Boolean).join(': ')}</small></div>{/each}</td>
              <td class="acts">
                {#if mayAct && recording.status === 'active' && !recording.streams?.length}
                  {@const verb = isPaused(recording) ? 'Resume' : 'Pause'}
                  <button class="plain" onclick={run(`${verb} ${recording.room}`, `/recordings/${recording.id}/${verb.toLowerCase()}`)}>{verb}</button>
                {/if}
                {#if mayAct && (recording.status === 'active' || recording.status === 'starting')}
                  <button class="plain" onclick={run(`Stop ${recording.room}`, `/recordings/${recording.id}/stop`)}>Stop</button>
                {:else if mayAct && recording.status === 'failed' && (recording.file || !recording.streams?.length)}
                  <button class="plain" onclick={run(`Retry ${recording.room}`, `/recordings/${recording.id}/retry`)}>Retry</button>
                {/if}
                {#if mayAct && recording.ended_ms && recording.status !== 'ending'}
                  <button class="plain" onclick={() => (toDelete = recording)}>Delete</button>
                {/if}
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  {:else if recordings}
    <p class="soft">No recordings. Record a room on its page, on the meeting page, or with LiveKit's egress API.</p>
  {:else}
    <p class="soft">Loading…</p>
  {/if}
</section>

{#if toDelete}
  <Confirm title={`Delete the recording of ${toDelete.room}?`} text="This permanently deletes the file from every node." verb="Delete" close={() => (toDelete = undefined)}
    act={() => { const { id, room } = toDelete!; toDelete = undefined; run(`Delete the recording of ${room}`, `/recordings/${id}/delete`)(); }} />
{/if}
