<!-- The text with which the owner invites people, the calendar file, and the watch link of a webinar. -->
<script lang="ts">
  import type { OwnMeeting } from '../../../api/routes';
  import { basePath } from '../../../shared/base-path';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { leftToRight, spacedPin } from '../../core/dial-in';
  import { scheduleLines } from '../../core/schedule';
  import { calendarPath, meetingPath } from '../../entry';
  import { lacksKey, linkOf } from '../../my-meetings';
  import { t } from '../../text';
  import CopyField from '../common/CopyField.svelte';
  import Dialog from '../common/Dialog.svelte';

  let { meeting, close }: { meeting: OwnMeeting; close: () => void } = $props();
  const base = location.origin + basePath;
  const text = $derived.by(() => {
    const { title, schedule, next_start, watch_path, dial_in } = meeting;
    const watch = watch_path ? [t('invitationWatch', { link: base + watch_path })] : [];
    const ltr = (digits: string): string => (document.dir === 'rtl' ? leftToRight(digits) : digits);
    const phone = dial_in ? [`${t('joinByPhone')}: ${ltr(dial_in.numbers.join(', '))}`, ltr(`PIN: ${spacedPin(dial_in.pin)}`)] : [];
    return [
      title,
      ...(schedule ? scheduleLines(schedule, next_start) : []),
      '',
      t('invitationJoin', { link: linkOf(meeting) }),
      ...phone,
      ...watch,
    ].join('\n');
  });
  let field: HTMLTextAreaElement;
  let isCopied = $state(false);

  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(field.value);
      isCopied = true;
    } catch {
      // Pages without HTTPS have no clipboard.
      field.focus();
      field.select();
    }
  }
</script>

<Dialog title={t('invitation')} wide {close}>
  <div class="field">
    <textarea name="invitation" rows="8" aria-label={t('invitation')} value={text} oninput={() => (isCopied = false)} bind:this={field}></textarea>
  </div>
  {#if meeting.key_check}
    <p class="note">{t(lacksKey(meeting) ? 'keyElsewhere' : 'keepKeyLink')}</p>
  {/if}
  {#if meeting.watch_path}
    <CopyField name="watch-link" label={t('watchLink')} value={base + meeting.watch_path} />
    <p class="note">{t('watchLinkHint', { goLive: t('goLive'), watchPage: t('watchPage') })}</p>
  {/if}
  <footer>
    {#if meeting.schedule}
      <a class="secondary" href={calendarPath({ room: meeting.room, link: meetingPath(meeting.path)?.link })} download>
        <Icon name="save" />{t('addToCalendar')}
      </a>
    {/if}
    <button type="button" class="primary" data-focus disabled={lacksKey(meeting)} onclick={copy}>
      <span aria-live="polite">{t(isCopied ? 'copied' : 'copyInvitation')}</span>
    </button>
  </footer>
</Dialog>
