<!-- The open dialog of the meeting. -->
<script lang="ts">
  import type { Meeting } from '../../state/meeting.svelte';
  import GroupWorkDialog from '../breakouts/GroupWorkDialog.svelte';
  import EndDialog from '../host/EndDialog.svelte';
  import InviteDialog from '../host/InviteDialog.svelte';
  import LeaveDialog from '../host/LeaveDialog.svelte';
  import RenameDialog from '../people/RenameDialog.svelte';
  import GoLiveDialog from '../streams/GoLiveDialog.svelte';
  import ObsDialog from '../streams/ObsDialog.svelte';
  import RecordDialog from '../streams/RecordDialog.svelte';
  import EncryptionDialog from './EncryptionDialog.svelte';
  import Settings from './Settings.svelte';
  import Shortcuts from './Shortcuts.svelte';

  let { meeting }: { meeting: Meeting } = $props();
  const close = (): void => {
    meeting.dialog = undefined;
  };
</script>

{#if meeting.dialog === 'settings'}
  <Settings {meeting} {close} />
{:else if meeting.dialog === 'shortcuts'}
  <Shortcuts {close} />
{:else if meeting.dialog === 'invite' && meeting.options.links}
  <InviteDialog hasTelephone={!meeting.isEncrypted} links={meeting.options.links} notices={meeting.notices} {close} />
{:else if meeting.dialog === 'record'}
  <RecordDialog {meeting} {close} />
{:else if meeting.dialog === 'live'}
  <GoLiveDialog streams={meeting.streams} isWebinar={meeting.room.webinar.isOn} notices={meeting.notices} {close} />
{:else if meeting.dialog === 'obs'}
  <ObsDialog ingresses={meeting.session.ingresses} notices={meeting.notices} {close} />
{:else if meeting.dialog === 'group-work'}
  <GroupWorkDialog {meeting} {close} />
{:else if meeting.dialog === 'leave'}
  <LeaveDialog {meeting} {close} />
{:else if meeting.dialog === 'encryption' && meeting.session.securityCode}
  <EncryptionDialog code={meeting.session.securityCode} {close} />
{:else if meeting.dialog === 'rename'}
  <RenameDialog {meeting} {close} />
{:else if meeting.dialog === 'end'}
  <EndDialog {meeting} {close} />
{/if}
