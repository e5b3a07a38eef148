<!-- One recording of a past meeting. -->
<script lang="ts">
  import type { PastRecording, RecordingStatus } from '../api/routes';
  import { filePath } from '../meet/core/recordings';
  import { call } from '../meet/my-meetings';
  import { progressText } from '../meet/recording-progress';
  import { requestProblem } from '../meet/request-problem';
  import type { Notices } from '../meet/state/notices.svelte';
  import { t } from '../meet/text';
  import { basePath } from '../shared/base-path';
  import Player from '../watch/Player.svelte';
  import Card from './Card.svelte';
  import { deleteRecording, isOwnersPage, repeatTranscript } from './past-meeting';

  let {
    recording,
    title,
    isOwner,
    notices,
    deleted,
  }: { recording: PastRecording; title: string; isOwner: boolean; notices: Notices; deleted: () => Promise<void> } = $props();
  const path = $derived(recording.path);
  const mayDelete = $derived(isOwner && (recording.status === 'ready' || recording.status === 'failed'));

  function askToDelete(): void {
    const act = (): Promise<void> => deleteRecording(recording.id).then(deleted);
    notices.question = { title: t('deleteRecording'), text: t('deleteRecordingText'), verb: t('delete'), act };
  }
</script>

<Card
  part="recording"
  breakout={recording.breakout}
  expiresAt={recording.expires_at}
  action={mayDelete ? { icon: 'trash', label: t('deleteRecording'), onclick: askToDelete } : undefined}
>
  {#if path}
    {#await call<RecordingStatus>('GET', filePath(path, '/status')) then status}
      <Player {status} {title} file={basePath + filePath(path)} onrepeat={isOwnersPage ? () => repeatTranscript(recording.id) : undefined} />
    {:catch error}
      <p role="alert">{requestProblem(error)}</p>
    {/await}
  {:else}
    <p role="status">{progressText({ state: recording.status, done: undefined })}</p>
  {/if}
</Card>
