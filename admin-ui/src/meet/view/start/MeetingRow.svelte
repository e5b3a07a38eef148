<!-- One of the user's meetings, with its link and its actions. -->
<script lang="ts">
  import type { OwnMeeting } from '../../../api/routes';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import Menu from '../../../shared/controls/Menu.svelte';
  import type { MenuItem } from '../../../shared/controls/menu';
  import { copyInvite } from '../../copy-invite';
  import { scheduleLines } from '../../core/schedule';
  import { deleteMeeting, lacksKey, linkOf, readAttendance } from '../../my-meetings';
  import { saveAttendance } from '../../save-attendance';
  import type { Notices } from '../../state/notices.svelte';
  import { t } from '../../text';

  let {
    meeting,
    notices,
    edit,
    invite,
    deleted,
  }: { meeting: OwnMeeting; notices: Notices; edit: () => void; invite: () => void; deleted: () => Promise<void> } = $props();
  const title = $derived(meeting.title || meeting.room);
  const link = $derived(linkOf(meeting));
  const isCoOwner = $derived(meeting.is_owner === false);
  const rules = $derived(
    [
      isCoOwner && t('isCoOwner'),
      meeting.key_check && t('encrypted'),
      meeting.webinar && t('webinar'),
      meeting.entry === 'waiting' && t('waitingRoom'),
      meeting.wait_for_host && t('waitsForHost'),
    ]
      .filter(Boolean)
      .join(' · '),
  );
  let anchor = $state<HTMLElement>();

  async function downloadAttendance(): Promise<void> {
    const sessions = await readAttendance(meeting.room);
    if (sessions.some(({ people }) => people.length > 0)) saveAttendance(title, sessions);
    else notices.inform(t('noAttendance'));
  }

  function askToDelete(): void {
    const act = (): Promise<void> => deleteMeeting(meeting.room).then(deleted);
    notices.question = { title: t('deleteMeetingQuestion', { title }), text: t('deleteMeetingText'), verb: t('delete'), act };
  }

  const items = $derived<MenuItem[]>([
    { name: 'invitation', icon: 'send', label: t('invitation'), act: invite },
    { name: 'edit', icon: 'settings', label: t('settings'), act: edit },
    { name: 'attendance', icon: 'save', label: t('downloadAttendance'), act: () => notices.run(downloadAttendance()) },
    ...(isCoOwner ? [] : [{ name: 'delete', icon: 'trash', label: t('delete'), isDangerous: true, act: askToDelete } as const]),
  ]);
</script>

<li data-meeting={meeting.room}>
  <div class="start-facts">
    <h2><bdi>{title}</bdi></h2>
    {#each meeting.schedule ? scheduleLines(meeting.schedule, meeting.next_start) : [] as line}
      <p class="start-date">{line}</p>
    {/each}
    {#if lacksKey(meeting)}
      <p>{t('keyElsewhere')}</p>
    {:else}
      <p class="start-link" dir="ltr">{link}</p>
    {/if}
    {#if rules}
      <p>{rules}</p>
    {/if}
  </div>
  <div class="start-buttons">
    <a class="primary slim" href={link}>{t('startMeeting')}</a>
    <button type="button" class="secondary slim" disabled={lacksKey(meeting)} onclick={() => copyInvite(link, notices.inform)}>
      <Icon name="link" />{t('copyInvite')}
    </button>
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
