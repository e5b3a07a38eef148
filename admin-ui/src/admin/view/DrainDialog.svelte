<!-- Plan of a drain, with its deadline and the button that starts it. -->
<script lang="ts">
  import type { DrainPreview } from '../api/types';
  import { describePlan } from '../core/text';
  import { roomLabel } from '../core/titles';
  import Scroll from './Scroll.svelte';
  import { connection } from '../connection.svelte';
  import Dialog from '../../shared/controls/Dialog.svelte';

  let { node, close }: { node: string; close: () => void } = $props();
  let preview = $state.raw<DrainPreview | undefined>();
  let seconds = $state(60);
  let problem = $state('');

  $effect(() => {
    connection.get('/nodes/{node}/drain/preview', { node }).then(
      (response) => (preview = response),
      (error: unknown) => (problem = String(error)),
    );
  });

  async function drain(): Promise<void> {
    try {
      await connection.post('/nodes/{node}/drain', { node }, { deadline_s: seconds });
      close();
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error);
    }
  }
</script>

<Dialog wide title="Drain {node}" {close}>
  <p>The rooms move to other nodes, and the node gets no new ones. No participant is disconnected, and the drain can be cancelled.</p>
  <p class="plan" data-tone={preview && !preview.fits ? 'bad' : 'good'} role="status">{preview ? describePlan(preview) : 'Planning…'}</p>
  {#if preview?.rooms.length}
    <Scroll label="Planned host of each room" short>
      <table>
        <thead><tr><th>Room</th><th class="number">Participants</th><th>New host</th></tr></thead>
        <tbody>
          {#each preview.rooms as room (room.room)}
            <tr><td class="room-label" title={room.room}>{roomLabel(room.room, connection.titles)}</td><td class="number">{room.participants}</td><td>{room.to ?? room.why}</td></tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  {/if}
  <label class="field"><span>Deadline, seconds</span><input type="number" min="1" max="86400" bind:value={seconds} /></label>
  <p class="error" role="alert">{problem}</p>
  <footer>
    <button class="secondary" onclick={close}>Cancel</button>
    <button class="primary" onclick={() => void drain()}>Drain</button>
  </footer>
</Dialog>
