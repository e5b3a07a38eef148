<!-- The page on which the user waits until a host lets them in. -->
<script lang="ts">
  import { type LocalTrack, Track } from 'livekit-client';
  import type { WaitingScreen } from '../../state/screen.svelte';
  import { t } from '../../text';
  import { waitingSigns } from '../../waiting';
  import Brand from '../common/Brand.svelte';
  import CameraPreview from './CameraPreview.svelte';
  import JoinNotice from './JoinNotice.svelte';

  const TEXTS = { waiting: ['waitingTitle', 'waitingText'], locked: ['lockedTitle', 'lockedText'], host: ['noHostTitle', 'noHostText'] } as const;

  let { admission, name, title, tracks, leave }: WaitingScreen = $props();
  const [heading, text] = $derived(TEXTS[admission]);
  const camera = $derived(tracks.find(({ kind }) => kind === Track.Kind.Video));
  const microphone = $derived(tracks.find(({ kind }) => kind === Track.Kind.Audio));
  let muted = $derived(tracks.filter(({ isMuted }) => isMuted));

  function device(track: LocalTrack): { isOn: boolean; set: (on: boolean) => Promise<void> } {
    const set = async (on: boolean): Promise<void> => {
      await (on ? track.unmute() : track.mute());
      muted = tracks.filter(({ isMuted }) => isMuted);
    };
    return { isOn: !muted.includes(track), set };
  }
</script>

<main class="farewell waiting" data-admission={admission}>
  <div class="card">
    <Brand />
    <p class="fixed-room"><bdi>{title}</bdi></p>
    <div role="status">
      <h1>{t(heading)}</h1>
      <p>{t(text)}</p>
    </div>
    <JoinNotice read={waitingSigns()} />
    <CameraPreview {name} track={camera} mic={microphone && device(microphone)} camera={camera && device(camera)} />
    <p class="waiting-name"><bdi>{name}</bdi></p>
    <button type="button" class="secondary big" data-control="leave-waiting" onclick={leave}>{t('leave')}</button>
  </div>
</main>
