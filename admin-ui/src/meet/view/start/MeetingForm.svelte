<!-- The settings of a new or stored meeting. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import { LOCK_TEXTS, LOCKS } from '../../core/locks';
  import { changeMeeting, createMeeting, type MeetingSettings, type StoredMeeting } from '../../my-meetings';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  const DEFAULTS: MeetingSettings = { title: '', entry: 'waiting', wait_for_host: true, locks: [] };

  let { meeting, saved, close }: { meeting: StoredMeeting | undefined; saved: () => Promise<void>; close: () => void } = $props();
  const first = untrack(() => meeting) ?? DEFAULTS;
  const task = new Task();
  let title = $state(first.title);
  let hasWaitingRoom = $state(first.entry === 'waiting');
  let waitsForHost = $state(first.wait_for_host);
  const choices = $state(LOCKS.map(lock => ({ lock, isAllowed: !first.locks.includes(lock) })));

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    const locks = choices.filter(({ isAllowed }) => !isAllowed).map(({ lock }) => lock);
    const settings: MeetingSettings = { title: title.trim(), entry: hasWaitingRoom ? 'waiting' : 'open', wait_for_host: waitsForHost, locks };
    void task.run(async () => {
      await (meeting ? changeMeeting(meeting.room, settings) : createMeeting(settings));
      await saved();
      close();
    });
  }
</script>

<Dialog title={t(meeting ? 'meetingSettings' : 'newMeeting')} {close}>
  <form {onsubmit}>
    <Field label={t('meetingTitle')}
      ><input type="text" name="title" dir="auto" autocomplete="off" maxlength="100" required data-focus bind:value={title}></Field
    >
    <fieldset class="choices">
      <legend>{t('whoCanJoin')}</legend>
      <Checkbox label={t('useWaitingRoom')} bind:checked={hasWaitingRoom} />
      <Checkbox label={t('waitForHost')} bind:checked={waitsForHost} />
    </fieldset>
    <fieldset class="choices">
      <legend>{t('allowEveryone')}</legend>
      {#each choices as choice (choice.lock)}
        <Checkbox label={t(LOCK_TEXTS[choice.lock].allow)} bind:checked={choice.isAllowed} />
      {/each}
    </fieldset>
    <p class="note error" role="alert">{task.problem}</p>
    <footer>
      <button type="submit" class="primary" data-control="save-meeting" aria-busy={task.busy}>{t(meeting ? 'save' : 'createMeeting')}</button>
    </footer>
  </form>
</Dialog>
