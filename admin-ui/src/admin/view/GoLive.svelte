<!-- The dialog in which an operator starts a live stream of a room. -->
<script lang="ts">
  import type { StreamRequest } from '../api/types';
  import { streamUrl } from '../../meet/core/streams';
  import Dialog from '../../shared/controls/Dialog.svelte';
  let { room, start, close }: { room: string; start: (request: StreamRequest) => void; close: () => void } = $props();
  let server = $state('');
  let key = $state('');
  let layout = $state('grid');
  let hls = $state(false);

  function submit(event: SubmitEvent): void {
    event.preventDefault();
    start({ urls: server.trim() ? [streamUrl('custom', server, key)] : [], layout, hls });
  }
</script>

<Dialog wide title={`Go live in ${room}`} {close}>
  <form onsubmit={submit}>
    <label class="field"><span>Server URL (RTMP, RTMPS or SRT)</span><input bind:value={server} required={!hls} placeholder="rtmps://example.org/live" autocomplete="off" spellcheck="false" /></label>
    <label class="field"><span>Stream key</span><input type="password" bind:value={key} autocomplete="one-time-code" /></label>
    <label class="field"><span>Layout</span>
      <select bind:value={layout}><option>grid</option><option>speaker</option><option>single-speaker</option></select>
    </label>
    <label class="inline"><input type="checkbox" bind:checked={hls} /> Serve a watch page from this cluster (HLS)</label>
    <footer>
      <button type="button" class="secondary" onclick={close}>Cancel</button>
      <button class="primary">Go live</button>
    </footer>
  </form>
</Dialog>
