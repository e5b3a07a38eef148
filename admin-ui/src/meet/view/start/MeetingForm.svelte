<!-- The settings of a new or stored meeting. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import type { OwnMeeting } from '../../../api/routes';
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import { LOCK_TEXTS, LOCKS, locksOfMeeting } from '../../core/locks';
  import { canEncrypt } from '../../encryption/key-store';
  import { changeMeeting, createEncrypted, createMeeting, DEFAULT_SETTINGS, type MeetingSettings } from '../../my-meetings';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';
  import ScheduleFields from './ScheduleFields.svelte';

  let { meeting, saved, close }: { meeting: OwnMeeting | undefined; saved: (meeting: OwnMeeting) => Promise<void>; close: () => void } = $props();
  const first = untrack(() => meeting) ?? DEFAULT_SETTINGS;
  const task = new Task();
  // The field would drop a line break, and join two words.
  const firstTitle = first.title.replaceAll('\n', ' ');
  // A co-owner cannot change the co-owners.
  const mayNameCoOwners = untrack(() => !meeting || meeting.is_owner);
  const firstCoOwners = first.co_owners ?? [];
  let coOwners = $state(firstCoOwners.map(shortName).join('\n'));
  let title = $state(firstTitle);
  let hasDate = $state(Boolean(first.schedule));
  let schedule = $state<ScheduleFields>();
  let isWebinar = $state(first.webinar);
  let keepsContent = $state(first.keep_content);
  let isEncrypted = $state(untrack(() => Boolean(meeting?.key_check)));
  let hasWaitingRoom = $state(first.entry === 'waiting');
  let waitsForHost = $state(first.wait_for_host);
  const choices = $state(LOCKS.map(lock => ({ lock, isAllowed: !first.locks.includes(lock) })));

  function shortName(name: string): string {
    return name.replace(/^(password|email):/, '');
  }

  /** The field for the request, if the co-owners have changed. */
  function changedCoOwners(): Pick<MeetingSettings, 'co_owners'> {
    const lines = coOwners.split('\n').map(line => line.trim());
    const names = lines.filter(Boolean).map(line => firstCoOwners.find(name => shortName(name) === line) ?? line);
    return names.join('\n') === firstCoOwners.join('\n') ? {} : { co_owners: names };
  }

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    const locks = choices.filter(({ isAllowed }) => !isAllowed).map(({ lock }) => lock);
    const settings: MeetingSettings = {
      title: title === firstTitle ? first.title : title.trim(),
      entry: hasWaitingRoom ? 'waiting' : 'open',
      wait_for_host: waitsForHost,
      locks,
      webinar: isWebinar,
      keep_content: keepsContent,
      schedule: schedule?.value() ?? null,
      ...changedCoOwners(),
    };
    const create = isEncrypted ? createEncrypted : createMeeting;
    void task.run(() => (meeting ? changeMeeting(meeting.room, settings) : create(settings)).then(saved));
  }
</script>

<Dialog title={t(meeting ? 'meetingSettings' : 'newMeeting')} {close}>
  <form {onsubmit}>
    <Field label={t('meetingTitle')}
      ><input type="text" name="title" dir="auto" autocomplete="off" maxlength="100" required data-focus bind:value={title}></Field
    >
    <Checkbox label={t('setDate')} bind:checked={hasDate} />
    {#if hasDate}
      <ScheduleFields schedule={first.schedule} bind:this={schedule} />
    {/if}
    <details class="more-settings" open={meeting !== undefined}>
      <summary>{t('moreSettings')}</summary>
      <div>
        {#if !meeting || isEncrypted}
          <Checkbox label={t('endToEnd')} disabled={meeting !== undefined || !canEncrypt()} bind:checked={isEncrypted} />
        {/if}
        {#if isEncrypted}
          <p class="note">{t('endToEndHint')} {t('endToEndOff')}</p>
        {:else}
          <!-- A host would have to admit the whole audience. -->
          <Checkbox
            label={t('isWebinar')}
            bind:checked={isWebinar}
            onchange={({ currentTarget }) => meeting || (hasWaitingRoom = !currentTarget.checked)}
          />
          <Checkbox label={t('keepContent')} bind:checked={keepsContent} />
        {/if}
      </div>
      {#if mayNameCoOwners}
        <div>
          <Field label={t('coOwners')}
            ><textarea
              name="co_owners"
              rows="2"
              dir="auto"
              spellcheck="false"
              autocapitalize="off"
              aria-describedby="co-owners-hint"
              bind:value={coOwners}
            ></textarea></Field
          >
          <p class="note" id="co-owners-hint">{t('coOwnersHint')}</p>
        </div>
      {/if}
      <fieldset class="choices">
        <legend>{t('whoCanJoin')}</legend>
        <Checkbox label={t('useWaitingRoom')} bind:checked={hasWaitingRoom} />
        <Checkbox label={t('waitForHost')} bind:checked={waitsForHost} />
      </fieldset>
      <fieldset class="choices">
        <legend>{t('allowEveryone')}</legend>
        {#each choices.filter(({ lock }) => locksOfMeeting(isEncrypted).includes(lock)) as choice (choice.lock)}
          <Checkbox label={t(LOCK_TEXTS[choice.lock].allow)} bind:checked={choice.isAllowed} />
        {/each}
      </fieldset>
    </details>
    <footer>
      <p class="note error" role="alert">{task.problem}</p>
      <button type="submit" class="primary" data-control="save-meeting" aria-busy={task.busy}>{t(meeting ? 'save' : 'createMeeting')}</button>
    </footer>
  </form>
</Dialog>
