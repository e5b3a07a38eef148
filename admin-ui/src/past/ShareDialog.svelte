<!-- The dialog in which the owner shares a past meeting, and stops that. -->
<script lang="ts">
  import type { PastMeeting } from '../api/routes';
  import { Task } from '../meet/state/task.svelte';
  import { t } from '../meet/text';
  import CopyField from '../meet/view/common/CopyField.svelte';
  import Dialog from '../meet/view/common/Dialog.svelte';
  import { basePath } from '../shared/base-path';
  import Checkbox from '../shared/controls/Checkbox.svelte';
  import { share, stopSharing } from './past-meeting';

  let { meeting, changed, close }: { meeting: PastMeeting; changed: () => Promise<void>; close: () => void } = $props();
  const task = new Task();
  const link = $derived(meeting.link);
  const hasRecordingLinks = $derived(meeting.recordings.some(({ links_withdrawn }) => !links_withdrawn));
  let isComplete = $derived(link?.complete ?? false);

  async function run(request: () => Promise<void>): Promise<void> {
    await task.run(() => request().finally(changed));
    if (link) isComplete = link.complete;
  }
</script>

<Dialog title={t('sharePast')} {close}>
  <p role="status">
    {t(link ? 'sharedWithLink' : 'notShared')}
    {hasRecordingLinks ? t('recordingLinksWork') : ''}
  </p>
  {#if link}
    <CopyField name="past-link" label={t('watchLink')} value={location.origin + basePath + link.path} />
  {/if}
  <Checkbox label={t('shareComplete')} bind:checked={isComplete} onchange={({ currentTarget }) => link && run(() => share(currentTarget.checked))} />
  <p class="note error" role="alert">{task.problem}</p>
  <footer>
    {#if link || hasRecordingLinks}
      <button type="button" class="secondary danger" data-control="stop-sharing" aria-busy={task.busy} onclick={() => run(stopSharing)}>
        {t('unsharePast')}
      </button>
    {/if}
    {#if !link}
      <button type="button" class="primary" data-control="create-link" aria-busy={task.busy} onclick={() => run(() => share(isComplete))}>
        {t('createLink')}
      </button>
    {/if}
  </footer>
</Dialog>
