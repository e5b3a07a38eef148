<!-- The top of the meeting: title, time, the signs of a recording and a stream, and the buttons for the view. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { duration } from '../../core/format';
  import { tileId } from '../../core/model';
  import { largeTile } from '../../core/stage';
  import { type PictureInPicture, pictureInPicture } from '../../picture-in-picture';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import { ariaKeys, shownKeys } from '../common/shortcut-keys';
  import { spokenName } from '../common/spoken-name';
  import ThemeButton from '../common/ThemeButton.svelte';
  import TranscribedSign from './TranscribedSign.svelte';

  let { meeting }: { meeting: Meeting } = $props();
  const toGrid = $derived(meeting.stage.view === 'speaker');
  const viewLabel = $derived(t(toGrid ? 'showGrid' : 'showSpeaker'));
  const large = $derived(largeTile(meeting.stage.state));
  let picture = $state.raw<PictureInPicture>();

  function usePicture(video: HTMLVideoElement): () => void {
    const created = pictureInPicture(video);
    picture = created;
    return created.close;
  }

  $effect(() => picture?.follow(meeting.people.find(({ identity }) => large === tileId('camera', identity) || large === tileId('screen', identity))));
</script>

<header class="top">
  <h1 class="room-name" title={meeting.title} dir="auto">{meeting.title}</h1>
  <span class="top-facts">
    <span class="clock" role="timer" aria-label={t('timeInMeeting')}>{duration(meeting.now - meeting.startedAt)}</span>
    <span class="count">{t('people', { count: meeting.room.audience.headcount })}</span>
  </span>
  <TranscribedSign {meeting} />
  <span class="live-sign" role="status" title={t('meetingIsLive')} hidden={!meeting.isLive}>{t('live')}</span>
  <span class="recorded" role="status" data-recording={meeting.recording} hidden={meeting.recording === 'off'}>
    <span>{t(meeting.recording === 'paused' ? 'recordingPaused' : 'recording')}</span>
  </span>
  <!-- On a phone, an open panel covers the card of the breakout room. -->
  {#if meeting.isInBreakout && meeting.breakouts.countdown}
    <span class="countdown" role="timer">{t('roomsCloseIn', { time: meeting.breakouts.countdown })}</span>
  {/if}
  <span class="spacer"></span>
  {#if meeting.stage.savesData}
    <button type="button" class="secondary compact" data-control="saving" aria-label={t('savingData')} onclick={() => (meeting.dialog = 'settings')}>
      <Icon name="cameraOff" /><span>{t('savingData')}</span>
    </button>
  {/if}
  {#if meeting.isEncrypted}
    <button
      type="button"
      class="secondary compact"
      data-control="encryption"
      aria-label={t('encrypted')}
      onclick={() => (meeting.dialog = 'encryption')}
    >
      <Icon name="lock" /><span>{t('encrypted')}</span>
    </button>
  {/if}
  {#if !meeting.isInBreakout}
    <button
      type="button"
      class="secondary compact"
      data-control="invite"
      aria-label={spokenName(t('invite'), t('copyInvite'))}
      onclick={() => meeting.invite()}
    >
      <Icon name="link" /><span>{t('invite')}</span>
    </button>
  {/if}
  {#if document.pictureInPictureEnabled}
    <IconButton
      icon="picture"
      label={t('pictureInPicture')}
      data-control="picture"
      aria-keyshortcuts={ariaKeys('picture')}
      onclick={() => picture?.toggle()}
    />
  {/if}
  <IconButton
    icon={toGrid ? 'grid' : 'speaker'}
    label={viewLabel}
    title="{viewLabel} ({shownKeys('view')})"
    data-control="view"
    aria-keyshortcuts={ariaKeys('view')}
    onclick={() => meeting.stage.apply({ type: 'toggle-view' })}
  />
  <ThemeButton />
</header>
<video class="picture-in-picture" playsinline autoplay muted aria-hidden="true" tabindex="-1" {@attach usePicture}></video>
