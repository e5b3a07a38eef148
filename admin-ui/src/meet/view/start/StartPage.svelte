<!-- The start page of a user who has logged in: a new meeting, the user's meetings, and the past ones. -->
<script lang="ts">
  import '../../../style/start.css';
  import type { OwnMeeting } from '../../../api/routes';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { createMeeting, DEFAULT_SETTINGS, linkOf, listMeetings } from '../../my-meetings';
  import { requestProblem } from '../../request-problem';
  import { Notices as NoticeState } from '../../state/notices.svelte';
  import type { StartScreen } from '../../state/screen.svelte';
  import { Task } from '../../state/task.svelte';
  import { currentLocale, t } from '../../text';
  import BrandHeader from '../common/BrandHeader.svelte';
  import Notices from '../common/Notices.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';
  import InvitationDialog from './InvitationDialog.svelte';
  import JoinField from './JoinField.svelte';
  import MeetingForm from './MeetingForm.svelte';
  import MeetingRow from './MeetingRow.svelte';
  import PastMeetings from './PastMeetings.svelte';

  let { account, join, isDemo }: StartScreen = $props();
  const notices = new NoticeState();
  const starting = new Task();
  let meetings = $state.raw<readonly OwnMeeting[]>();
  let problem = $state('');
  /** The meeting in the open form. */
  let edited = $state.raw<OwnMeeting | 'new'>();
  let invited = $state.raw<OwnMeeting>();
  let deletions = $state(0);

  async function load(): Promise<void> {
    try {
      const startOf = ({ next_start }: OwnMeeting): number => next_start ?? Number.MAX_SAFE_INTEGER;
      meetings = (await listMeetings()).toSorted((a, b) => startOf(a) - startOf(b));
      problem = '';
    } catch (error) {
      problem = requestProblem(error);
    }
  }

  async function saved(meeting: OwnMeeting): Promise<void> {
    const before = edited === 'new' ? undefined : edited;
    await load();
    edited = undefined;
    const hasNewDate = meeting.schedule && JSON.stringify(meeting.schedule) !== JSON.stringify(before?.schedule);
    if (hasNewDate || (meeting.webinar && !before?.webinar) || (meeting.key_check && !before)) invited = meeting;
  }

  async function startNow(): Promise<void> {
    const title = t('instantTitle', { date: new Date().toLocaleString(currentLocale(), { dateStyle: 'medium', timeStyle: 'short' }) });
    location.assign(`${linkOf(await createMeeting({ ...DEFAULT_SETTINGS, title }))}?autojoin=1`);
  }

  async function deleted(): Promise<void> {
    deletions += 1;
    await load();
  }

  void load();
  $effect(() => {
    const timer = setInterval(() => notices.expire(Date.now()), 500);
    return () => clearInterval(timer);
  });
</script>

<main class="lobby start">
  <BrandHeader {account} />
  <div class="start-body">
    {#if isDemo}
      <p class="start-demo">{t('demoHint')}</p>
    {/if}
    <div class="start-actions">
      <button type="button" class="primary big" data-control="start-now" aria-busy={starting.busy} onclick={() => starting.run(startNow)}>
        <Icon name="camera" />{t('startNow')}
      </button>
      <button type="button" class="secondary big" data-control="new-meeting" onclick={() => (edited = 'new')}>
        <Icon name="add" />{t('newMeeting')}
      </button>
      <JoinField {join} />
      {#if starting.problem}
        <p class="error" role="alert">{starting.problem}</p>
      {/if}
    </div>
    <section>
      <h1>{t('myMeetings')}</h1>
      {#if problem}
        <p class="start-empty" role="alert">{problem} <button type="button" class="secondary slim" onclick={load}>{t('tryAgain')}</button></p>
      {:else if meetings?.length === 0}
        <p class="start-empty">{t('noMeetings')}</p>
      {:else if meetings}
        <ul class="start-list">
          {#each meetings as meeting (meeting.room)}
            <MeetingRow {meeting} {notices} edit={() => (edited = meeting)} invite={() => (invited = meeting)} {deleted} />
          {/each}
        </ul>
      {/if}
    </section>
    {#key deletions}
      <PastMeetings />
    {/key}
  </div>
  <OperatorLinks />
  {#if edited}
    <MeetingForm meeting={edited === 'new' ? undefined : edited} {saved} close={() => (edited = undefined)} />
  {/if}
  {#if invited}
    <InvitationDialog meeting={invited} close={() => (invited = undefined)} />
  {/if}
  <Notices {notices} />
</main>
