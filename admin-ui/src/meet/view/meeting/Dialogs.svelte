<!-- The open dialog of the meeting. -->
<script lang="ts">
  import type { Meeting } from '../../state/meeting.svelte';
  import LeaveDialog from '../host/LeaveDialog.svelte';

  let { meeting, later }: { meeting: Meeting; later: typeof import('./later') | undefined } = $props();
  const close = (): void => {
    meeting.dialog = undefined;
  };
</script>

{#if meeting.dialog === 'settings' && later}
  <later.Settings {meeting} {close} />
{:else if meeting.dialog === 'shortcuts' && later}
  <later.Shortcuts {close} />
{:else if meeting.dialog === 'invite' && meeting.options.links && later}
  <later.InviteDialog hasTelephone={!meeting.isEncrypted} links={meeting.options.links} notices={meeting.notices} {close} />
{:else if meeting.dialog === 'group-work' && later}
  <later.GroupWorkDialog {meeting} {close} />
{:else if meeting.dialog === 'leave'}
  <LeaveDialog {meeting} {close} />
{:else if meeting.dialog === 'encryption' && meeting.session.securityCode && later}
  <later.EncryptionDialog code={meeting.session.securityCode} {close} />
{:else if meeting.dialog === 'rename' && later}
  <later.RenameDialog {meeting} {close} />
{:else if meeting.dialog === 'end' && later}
  <later.EndDialog {meeting} {close} />
{:else if later}
  <later.StreamDialogs {meeting} {close} />
{/if}
