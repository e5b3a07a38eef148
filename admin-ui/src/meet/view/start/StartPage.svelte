<!-- The start page of a user who has logged in: a new meeting, the user's meetings, and their recordings. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { listMeetings, type StoredMeeting } from '../../my-meetings';
  import { requestProblem } from '../../request-problem';
  import { Notices as NoticeState } from '../../state/notices.svelte';
  import type { StartScreen } from '../../state/screen.svelte';
  import { t } from '../../text';
  import BrandHeader from '../common/BrandHeader.svelte';
  import Notices from '../common/Notices.svelte';
  import MeetingForm from './MeetingForm.svelte';
  import MeetingRow from './MeetingRow.svelte';
  import Recordings from './Recordings.svelte';

  let { account, join }: StartScreen = $props();
  const notices = new NoticeState();
  let meetings = $state.raw<readonly StoredMeeting[]>();
  let problem = $state('');
  /** The meeting in the open form. */
  let edited = $state.raw<StoredMeeting | 'new'>();
  let room = $state('');

  async function load(): Promise<void> {
    try {
      meetings = await listMeetings();
      problem = '';
    } catch (error) {
      problem = requestProblem(error);
    }
  }

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    join(room.trim());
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
    <div class="start-actions">
      <button type="button" class="primary big" data-control="new-meeting" onclick={() => (edited = 'new')}>
        <Icon name="add" />{t('newMeeting')}
      </button>
      <form class="field" {onsubmit}>
        <input
          type="text"
          name="room"
          aria-label={t('roomName')}
          placeholder={t('roomName')}
          autocomplete="off"
          maxlength="128"
          required
          bind:value={room}
        >
        <button type="submit" class="secondary" data-control="join-by-name">{t('join')}</button>
      </form>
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
            <MeetingRow {meeting} {notices} edit={() => (edited = meeting)} deleted={load} />
          {/each}
        </ul>
      {/if}
    </section>
    <Recordings />
  </div>
  {#if edited}
    <MeetingForm meeting={edited === 'new' ? undefined : edited} saved={load} close={() => (edited = undefined)} />
  {/if}
  <Notices {notices} />
</main>
