<!-- The controls of the meeting. Narrow screens have those in the middle behind "More". -->
<script lang="ts">
  import Menu from '../../../shared/controls/Menu.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import { activitiesOf } from './activities';
  import Control from './Control.svelte';
  import DevicePicker from './DevicePicker.svelte';
  import ReactionMenu from './ReactionMenu.svelte';

  let { meeting }: { meeting: Meeting } = $props();
  const { session, me, may, panel, recording, notices } = $derived(meeting);
  const activities = $derived(activitiesOf(meeting));
  const news = $derived(activities.reduce((sum, activity) => sum + activity.news, 0));
  const { presentation } = $derived(meeting.room);
  /** Slides have a button of their own that ends them, and make way for a screen. */
  const offersScreen = $derived(presentation.slides !== undefined && session.canShareScreen());
  const isSharing = $derived(me?.screenOn && !offersScreen);
  let bar = $state<HTMLElement>();
  let open = $state<'more' | 'activities' | 'react'>();
  let lastPanel: string | undefined;

  const toggle = (menu: typeof open) => (): void => {
    open = open === menu ? undefined : menu;
  };
  const close = (): void => {
    open = undefined;
  };
  /** For actions whose result shows in the session. */
  const change = (act: () => Promise<void>) => (): Promise<void> => act().finally(meeting.changed);
  const failed = (): void => notices.problem(t('serverSlow'));
  /** The state in `me` can be a frame old. */
  const own = () => session.people().find(({ isLocal }) => isLocal);

  function record(): void {
    if (meeting.options.hasOneRecording) void session.continueRecording().finally(meeting.changed);
    else meeting.dialog = 'record';
  }

  function onkeydown(event: KeyboardEvent): void {
    if (event.key !== 'Escape' || !open) return;
    event.preventDefault();
    bar?.querySelector<HTMLElement>(`[data-control="${open}"]`)?.focus();
    close();
  }

  function onclick({ target }: MouseEvent): void {
    if (open !== 'activities' && target instanceof Element && !target.closest(`[data-control="${open}"]`)) close();
  }

  $effect(() => {
    if (open === 'more') bar?.querySelector<HTMLElement>('.more-controls button')?.focus();
  });
  $effect(() => {
    const opener = lastPanel === 'chat' || lastPanel === 'people' || lastPanel === 'questions' ? lastPanel : 'activities';
    if (lastPanel && !panel) bar?.querySelector<HTMLElement>(`[data-control="${opener}"]`)?.focus();
    lastPanel = panel;
  });
</script>

<svelte:document {onkeydown} {onclick} />

<nav class="bar" aria-label={t('meetingControls')} bind:this={bar}>
  {#if !me?.isViewer}
    <Control
      name="mic"
      icon={me?.micOn ? 'mic' : 'micOff'}
      text={t(me?.micOn ? 'mute' : 'unmute')}
      label={t(me?.micOn ? 'muteMic' : 'unmuteMic')}
      tone={me?.micOn ? 'plain' : 'off'}
      act={change(() => session.setMic(!own()?.micOn))}
    />
    <DevicePicker {meeting} control="mic" />
    <Control
      name="camera"
      icon={me?.cameraOn ? 'camera' : 'cameraOff'}
      text={t('camera')}
      label={t(me?.cameraOn ? 'turnCameraOff' : 'turnCameraOn')}
      tone={me?.cameraOn ? 'plain' : 'off'}
      act={change(() => session.setCamera(!own()?.cameraOn))}
    />
    <DevicePicker {meeting} control="camera" />
  {/if}
  {#if may.raiseHand}
    <Control
      name="hand"
      icon="hand"
      text={t(me?.handAt ? 'lowerHand' : 'raiseHand')}
      tone={me?.handAt ? 'active' : 'plain'}
      act={change(() => session.raiseHand(!own()?.handAt).catch(failed))}
    />
  {/if}
  <Control
    name="more"
    icon="more"
    text={t('more')}
    label={t('moreControls')}
    badge={news}
    aria-controls="more-controls"
    aria-expanded={open === 'more'}
    act={toggle('more')}
  />
  <div class={['more-controls', { open: open === 'more' }]} id="more-controls">
    {#if (session.canShareScreen() && !me?.isViewer) || me?.screenOn}
      <Control
        name="screen"
        icon="screen"
        text={t(isSharing ? 'stopSharing' : 'share')}
        label={t(isSharing ? 'stopSharing' : 'shareScreen')}
        tone={isSharing ? 'active' : 'plain'}
        act={change(() => presentation.setScreen(offersScreen || !own()?.screenOn))}
      />
    {/if}
    {#if may.react}
      <Control name="react" icon="smile" text={t('react')} aria-expanded={open === 'react'} act={toggle('react')} />
    {/if}
    {#if meeting.room.webinar.isOn}
      <Control
        name="questions"
        icon="question"
        text={t('questions')}
        tone={panel === 'questions' ? 'active' : 'plain'}
        badge={meeting.host ? meeting.room.webinar.unanswered : 0}
        aria-pressed={panel === 'questions'}
        act={() => meeting.togglePanel('questions')}
      />
    {/if}
    <Control
      name="captions"
      icon="captions"
      text={t('captions')}
      label={t(meeting.showsCaptions ? 'captionsOff' : 'captionsOn')}
      tone={meeting.showsCaptions ? 'active' : 'plain'}
      act={() => meeting.toggleCaptions()}
    />
    {#if may.record}
      {const isOff = $derived(meeting.options.hasOneRecording ? recording !== 'on' : recording === 'off')}
      {const isPaused = $derived(recording === 'paused')}
      <Control
        name="record"
        icon="record"
        text={t(isOff ? 'record' : 'stopRecording')}
        label={t(isOff ? 'recordMeeting' : 'stopRecording')}
        tone={isOff ? 'plain' : 'active'}
        act={isOff ? record : change(() => session.stopRecording())}
      />
      {#if !isOff}
        <Control
          name="pause"
          icon={isPaused ? 'resume' : 'pause'}
          text={t(isPaused ? 'resume' : 'pause')}
          label={t(isPaused ? 'resumeRecording' : 'pauseRecording')}
          tone={isPaused ? 'off' : 'plain'}
          act={change(() => session.setRecordingPaused(!isPaused))}
        />
      {/if}
    {/if}
    <Control
      name="activities"
      icon="activities"
      text={t('activities')}
      badge={news}
      aria-haspopup="menu"
      aria-expanded={open === 'activities'}
      act={toggle('activities')}
    />
    <Control name="settings" icon="settings" text={t('settings')} act={() => (meeting.dialog = 'settings')} />
  </div>
  {#if open === 'react'}
    <ReactionMenu send={reaction => session.react(reaction).catch(failed)} />
  {/if}
  {#if open === 'activities' && bar}
    <Menu label={t('activities')} anchor={bar} items={activities} {close} />
  {/if}
  <Control
    name="chat"
    icon="chat"
    text={t('chat')}
    tone={panel === 'chat' ? 'active' : 'plain'}
    badge={meeting.room.chat.state.unread}
    aria-pressed={panel === 'chat'}
    act={() => meeting.togglePanel('chat')}
  />
  <Control
    name="people"
    icon="people"
    text={t('peopleTitle')}
    tone={panel === 'people' ? 'active' : 'plain'}
    badge={meeting.host ? meeting.room.rules.entry.waiting.length : 0}
    aria-pressed={panel === 'people'}
    act={() => meeting.togglePanel('people')}
  />
  <Control
    name="leave"
    icon="leave"
    text={t('leave')}
    label={t('leaveMeeting')}
    tone="danger"
    act={() => (meeting.host ? (meeting.dialog = 'leave') : session.leave())}
  />
</nav>
