<!-- One of the user's meetings, with its link and its actions. -->
<script lang="ts">
  import { basePath } from '../../../shared/base-path';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import Menu from '../../../shared/controls/Menu.svelte';
  import type { MenuItem } from '../../../shared/controls/menu';
  import { saveText } from '../../../shared/save-file';
  import { separatorOf, spreadsheet } from '../../../shared/spreadsheet';
  import { copyInvite } from '../../copy-invite';
  import { attendanceRows } from '../../core/attendance';
  import { deleteMeeting, readAttendance, type StoredMeeting } from '../../my-meetings';
  import type { Notices } from '../../state/notices.svelte';
  import { t } from '../../text';

  let { meeting, notices, edit, deleted }: { meeting: StoredMeeting; notices: Notices; edit: () => void; deleted: () => Promise<void> } = $props();
  const title = $derived(meeting.title || meeting.room);
  const link = $derived(location.origin + basePath + meeting.path);
  const rules = $derived([meeting.entry === 'waiting' && t('waitingRoom'), meeting.wait_for_host && t('waitsForHost')].filter(Boolean).join(' · '));
  let anchor = $state<HTMLElement>();

  async function saveAttendance(): Promise<void> {
    const rows = attendanceRows(await readAttendance(meeting.room));
    const headings = [t('meetingStarted'), t('name'), t('joinTime'), t('leaveTime'), t('minutes'), t('earlierNames')];
    if (rows.length === 0) notices.inform(t('noAttendance'));
    else saveText(`${title} ${t('attendance')}.csv`, spreadsheet([headings, ...rows], separatorOf(navigator.language)), 'text/csv');
  }

  function askToDelete(): void {
    const act = (): Promise<void> => deleteMeeting(meeting.room).then(deleted);
    notices.question = { title: t('deleteMeetingQuestion', { title }), text: t('deleteMeetingText'), verb: t('delete'), act };
  }

  const items = $derived<MenuItem[]>([
    { name: 'edit', icon: 'settings', label: t('settings'), act: edit },
    { name: 'attendance', icon: 'save', label: t('downloadAttendance'), act: () => notices.run(saveAttendance()) },
    { name: 'delete', icon: 'trash', label: t('delete'), isDangerous: true, act: askToDelete },
  ]);
</script>

<li data-meeting={meeting.room}>
  <div class="start-facts">
    <h2><bdi>{title}</bdi></h2>
    <p class="start-link" dir="ltr">{link}</p>
    {#if rules}
      <p>{rules}</p>
    {/if}
  </div>
  <div class="start-buttons">
    <a class="primary slim" href={link}>{t('startMeeting')}</a>
    <button type="button" class="secondary slim" onclick={() => copyInvite(link, notices.inform)}><Icon name="link" />{t('copyInvite')}</button>
    <IconButton
      icon="more"
      label={t('moreOptionsFor', { name: title })}
      aria-haspopup="menu"
      aria-expanded={anchor !== undefined}
      onclick={event => (anchor = anchor ? undefined : event.currentTarget)}
    />
  </div>
  {#if anchor}
    <Menu label={title} {anchor} {items} close={() => (anchor = undefined)} />
  {/if}
</li>
