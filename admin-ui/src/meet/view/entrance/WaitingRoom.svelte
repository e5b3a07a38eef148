<!-- The page on which the user waits until a host lets them in. -->
<script lang="ts">
  import { Track } from 'livekit-client';
  import type { DeviceRole } from '../../core/devices';
  import { DeviceWatch } from '../../state/device-watch.svelte';
  import type { WaitingScreen } from '../../state/screen.svelte';
  import { t } from '../../text';
  import { waitingSigns } from '../../waiting';
  import { keepScreenAwake } from '../../wake-lock';
  import Brand from '../common/Brand.svelte';
  import DeviceLosses from '../common/DeviceLosses.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';
  import CameraPreview from './CameraPreview.svelte';
  import JoinNotice from './JoinNotice.svelte';

  const TEXTS = {
    waiting: ['waitingTitle', 'waitingText'],
    locked: ['lockedTitle', 'lockedText'],
    host: ['noHostTitle', 'noHostText'],
    stranded: ['hostAwayTitle', 'hostAwayText'],
  } as const;

  let { admission, name, title, tracks, leave, logIn, user, watchHosts }: WaitingScreen = $props();
  let isStranded = $state(false);
  const reason = $derived(isStranded && admission !== 'host' ? 'stranded' : admission);
  const [heading, text] = $derived(TEXTS[reason]);
  const camera = $derived(tracks.find(({ kind }) => kind === Track.Kind.Video));
  const microphone = $derived(tracks.find(({ kind }) => kind === Track.Kind.Audio));
  let muted = $derived(tracks.filter(({ isMuted }) => isMuted));

  const trackOf = (role: DeviceRole) => ({ audioinput: microphone, videoinput: camera, audiooutput: undefined })[role];
  const devices = new DeviceWatch({
    inUse: role => trackOf(role)?.getSourceTrackSettings().deviceId,
    isOn: role => trackOf(role)?.isMuted === false,
    // Otherwise the track would insist on the lost device when it is turned on again.
    release: role => void set(role, false).then(() => trackOf(role)?.setDeviceId('default')),
    select: async (role, id) => trackOf(role)?.setDeviceId({ exact: id }),
    turnOn: role => set(role, true),
  });

  async function set(role: DeviceRole, on: boolean): Promise<void> {
    const track = trackOf(role);
    if (on) devices.losses.delete(role);
    await (on ? track?.unmute().catch(() => devices.ended(role)) : track?.mute());
    muted = tracks.filter(({ isMuted }) => isMuted);
  }

  function device(role: DeviceRole) {
    const track = trackOf(role);
    return track && { isOn: !muted.includes(track), set: (on: boolean) => set(role, on) };
  }

  $effect(() => watchHosts?.(stranded => (isStranded = stranded)));
  $effect(keepScreenAwake);
  for (const role of ['audioinput', 'videoinput'] as const) {
    $effect(() => {
      const ended = (): void => devices.ended(role);
      const track = trackOf(role)?.on('ended', ended);
      return () => track?.off('ended', ended);
    });
  }
</script>

<main class="farewell waiting" data-admission={reason}>
  <div class="card">
    <Brand />
    <p class="fixed-room"><bdi>{title}</bdi></p>
    <div role="status">
      <h1>{t(heading)}</h1>
      <p>{t(text)}</p>
    </div>
    {#if logIn}
      <p class="waiting-login">
        {t('logInAsHost')} <button type="button" class="secondary slim" data-control="account" onclick={logIn}>{t('logIn')}</button>
      </p>
    {:else if user}
      <p>{t('notAHost', { name: user })}</p>
    {/if}
    <JoinNotice read={waitingSigns()} />
    <CameraPreview {name} track={camera} mic={device('audioinput')} camera={device('videoinput')} />
    <DeviceLosses {devices} />
    <p class="waiting-name"><bdi>{name}</bdi></p>
    <button type="button" class="secondary big" data-control="leave-waiting" onclick={leave}>{t('leave')}</button>
    <OperatorLinks />
  </div>
</main>
