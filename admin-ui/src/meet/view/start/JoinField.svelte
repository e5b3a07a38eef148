<!-- The start page's field for a link, a title or a room's name. It opens a new room only after a question. -->
<script lang="ts">
  import type { OwnMeeting } from '../../../api/routes';
  import { basePath } from '../../../shared/base-path';
  import { destinationOf, similar } from '../../core/destination';
  import { roomKey } from '../../core/params';
  import { listMeetings, roomExists } from '../../my-meetings';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { join }: { join: (room: string) => void } = $props();
  const task = new Task();
  let text = $state('');
  let question = $state.raw<{ readonly name: string; readonly meetings: readonly OwnMeeting[]; readonly exists: boolean }>();

  async function go(name: string): Promise<void> {
    const own = await listMeetings();
    const found = destinationOf(name, own, location.origin + basePath);
    if (found.kind === 'link') return location.assign(found.url);
    if (found.kind === 'other-link') {
      task.problem = t('notMeetingLink');
    } else if (found.kind === 'meetings') {
      if (found.meetings.length === 1) return location.assign(basePath + found.meetings[0]?.path);
      question = { name, meetings: found.meetings, exists: true };
    } else if (await roomExists(roomKey(name))) {
      join(name);
    } else {
      question = { name, meetings: similar(name, own), exists: false };
    }
  }

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    if (text.trim()) void task.run(() => go(text.trim()));
  }
</script>

<form class="field" {onsubmit}>
  <input type="text" name="room" dir="auto" aria-label={t('linkOrName')} placeholder={t('linkOrName')} autocomplete="off" required bind:value={text}>
  <button type="submit" class="secondary" data-control="join-by-name" aria-busy={task.busy}>{t('join')}</button>
</form>
{#if task.problem}
  <p class="error" role="alert">{task.problem}</p>
{/if}
{#if question}
  {const { name, meetings, exists } = $derived(question)}
  <Dialog title={exists ? t('whichMeeting') : t('noSuchMeeting', { name })} close={() => (question = undefined)}>
    {#each meetings as { room, title, path } (room)}
      <a class="secondary start-choice" href={basePath + path}><bdi>{title}</bdi> <small>{room}</small></a>
    {/each}
    {#if !exists}
      <p>{t('noSuchMeetingText')}</p>
      <footer><button type="button" class="secondary" data-control="new-room" onclick={() => join(name)}>{t('openNewRoom')}</button></footer>
    {/if}
  </Dialog>
{/if}
