<!-- The question before a host leaves, with what goes on or is lost without them. -->
<script lang="ts">
  import { keepsContent } from '../../retention.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const isLast = $derived(meeting.people.length === 1 && !meeting.breakouts.plan.open);
</script>

<Dialog title={t('leaveQuestion')} {close}>
  <p>{t(isLast ? (keepsContent() ? 'onlyWhiteboardEnds' : 'leaveLast') : 'leaveOthers')}</p>
  {#if !isLast && (meeting.isLive || meeting.recording !== 'off')}
    <p><b>{t('leaveRecorded')}</b></p>
  {/if}
  <footer>
    {#if meeting.host?.mayEnd}
      <button type="button" class="secondary danger" onclick={() => (meeting.dialog = 'end')}>{t('endForAll')}</button>
    {/if}
    <button type="button" class="primary" data-control="leave-now" data-focus onclick={() => meeting.session.leave()}>{t('leave')}</button>
  </footer>
</Dialog>
