<!-- The open dialog about a recording, a live stream or OBS. -->
<script lang="ts">
  import type { Meeting } from '../../state/meeting.svelte';
  import GoLiveDialog from './GoLiveDialog.svelte';
  import ObsDialog from './ObsDialog.svelte';
  import RecordDialog from './RecordDialog.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
</script>

{#if meeting.dialog === 'record'}
  <RecordDialog {meeting} {close} />
{:else if meeting.dialog === 'live'}
  <GoLiveDialog streams={meeting.streams} isWebinar={meeting.room.webinar.isOn} notices={meeting.notices} {close} />
{:else if meeting.dialog === 'obs'}
  <ObsDialog ingresses={meeting.session.ingresses} notices={meeting.notices} {close} />
{/if}
