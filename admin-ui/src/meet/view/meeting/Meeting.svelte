<!-- The meeting: header, stage, panels, controls and dialogs. -->
<script lang="ts">
  import AboveDialogs from '../../../shared/controls/AboveDialogs.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { bannerOf } from '../../core/connection';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Notices from '../common/Notices.svelte';
  import Reactions from '../stage/Reactions.svelte';
  import Stage from '../stage/Stage.svelte';
  import Announcer from './Announcer.svelte';
  import ControlBar from './ControlBar.svelte';
  import Device from './Device.svelte';
  import Dialogs from './Dialogs.svelte';
  import Header from './Header.svelte';
  import Keyboard from './Keyboard.svelte';

  let { meeting }: { meeting: Meeting } = $props();
  const banner = $derived(bannerOf(meeting.connection, meeting.now));
  /** A list of one, so that the components of a room keep that room while a move removes them. */
  const rooms = $derived([meeting.room]);
  let later = $state.raw<typeof import('./later')>();
  let bannerHeight = $state(0);
  let cardsHeight = $state(0);

  const DOWNLOAD_RETRY_MS = 2000;
  let failedDownloads = $state(0);

  // The page's node may have just died. The download is repeated until another node, or the restarted one, answers.
  $effect(() => {
    const isFirst = failedDownloads === 0;
    const download = () =>
      import('./later').then(
        parts => (later = parts),
        () => {
          if (isFirst) meeting.notices.problem(t('serverUnreachable'));
          failedDownloads += 1;
        },
      );
    const timer = setTimeout(download, isFirst ? 0 : DOWNLOAD_RETRY_MS);
    return () => clearTimeout(timer);
  });
</script>

<svelte:document onclick={() => meeting.isSoundBlocked && meeting.session.enableSound()} />
<Keyboard {meeting} />
<Device {meeting} />
<div
  class={['meeting', { 'has-panel': meeting.panel }]}
  data-link={meeting.connection.link}
  style:--banner="{banner ? bannerHeight : 0}px"
  style:--cards="{cardsHeight}px"
>
  <Header {meeting} />
  <main class="middle">
    <div class="stage-wrap">
      <Stage {meeting} />
      <Reactions reactions={meeting.reactions} />
      {#if meeting.showsCaptions && later}
        <later.Captions captions={meeting.captions} service={meeting.captionService} />
      {/if}
      {#if later}
        {#each rooms as room (room)}
          {#if room.presentation.slides}
            <later.Presenter presentation={room.presentation} slides={room.presentation.slides} />
          {:else if room.presentation.shown?.kind === 'video'}
            <later.VideoPresenter {meeting} video={room.presentation.shown} stop={() => room.presentation.stop()} />
          {/if}
          <later.Whiteboard {meeting} {room} />
        {/each}
        <later.BreakoutCard {meeting} />
        <later.Prompts {meeting} bind:height={cardsHeight} />
      {/if}
      {#if meeting.showsStatistics && later}
        <later.Statistics measure={() => meeting.session.statistics()} close={() => (meeting.showsStatistics = false)} />
      {/if}
      <AboveDialogs>
        <div class="banner" role="status" data-banner data-tone={banner?.tone} bind:offsetHeight={bannerHeight}>{banner?.text}</div>
      </AboveDialogs>
      {#if meeting.isSoundBlocked}
        <button type="button" class="sound" onclick={() => meeting.session.enableSound()}><Icon name="sound" />{t('enableSound')}</button>
      {/if}
      <Announcer {meeting} />
      <Notices notices={meeting.notices} />
    </div>
    {#each rooms as room (room)}
      {#if later}
        <later.ChatPanel {meeting} chat={room.chat} />
        <later.NotesPanel {meeting} {room} />
      {/if}
      {#if meeting.panel === 'people' && later}
        <later.PeoplePanel {meeting} />
      {/if}
      {#if meeting.panel === 'polls' && later}
        <later.PollsPanel {meeting} polls={room.polls} />
      {/if}
      {#if meeting.panel === 'questions' && later}
        <later.QuestionsPanel {meeting} webinar={room.webinar} />
      {/if}
      {#if meeting.panel === 'entry' && later}
        <later.EntryPanel {meeting} rules={room.rules} />
      {/if}
      {#if meeting.panel === 'locks' && later}
        <later.LocksPanel {meeting} />
      {/if}
    {/each}
    {#if later}
      <later.BreakoutsPanel {meeting} />
    {/if}
  </main>
  <ControlBar {meeting} />
  <Dialogs {meeting} {later} />
</div>
