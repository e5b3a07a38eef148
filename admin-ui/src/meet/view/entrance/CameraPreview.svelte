<!-- The user's own picture before the meeting, with the buttons for microphone and camera. -->
<script lang="ts">
  import type { LocalTrack } from 'livekit-client';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { hue, initials } from '../../core/format';
  import { t } from '../../text';

  interface Device {
    readonly isOn: boolean;
    readonly set: (on: boolean) => unknown;
  }

  interface Props {
    name: string;
    track: LocalTrack | undefined;
    status?: string;
    /** The status is a sentence, which needs the place of the initials. */
    hasAdvice?: boolean;
    mic: Device | undefined;
    camera: Device | undefined;
  }

  let { name, track, status = '', hasAdvice = false, mic, camera }: Props = $props();
  let isPlaying = $state(false);

  function show(video: HTMLVideoElement): () => void {
    const shown = track;
    shown?.attach(video);
    return () => {
      shown?.detach(video);
      isPlaying = false;
    };
  }
</script>

<div class={['preview own', { playing: isPlaying && camera?.isOn }]} style:--hue={hue(name)}>
  <div class="avatar" aria-hidden="true">{hasAdvice ? '' : initials(name)}</div>
  <video playsinline autoplay muted aria-label={t('yourCamera')} onplaying={() => (isPlaying = true)} {@attach show}></video>
  <p class="preview-state" role="status">{status}</p>
  <div class="preview-controls">
    {#if mic}
      {const { isOn, set } = $derived(mic)}
      <IconButton
        class="control"
        data-control="mic"
        data-tone={isOn ? 'plain' : 'off'}
        icon={isOn ? 'mic' : 'micOff'}
        label={t(isOn ? 'muteMic' : 'unmuteMic')}
        onclick={() => set(!isOn)}
      />
    {/if}
    {#if camera}
      {const { isOn, set } = $derived(camera)}
      <IconButton
        class="control"
        data-control="camera"
        data-tone={isOn ? 'plain' : 'off'}
        icon={isOn ? 'camera' : 'cameraOff'}
        label={t(isOn ? 'turnCameraOff' : 'turnCameraOn')}
        onclick={() => set(!isOn)}
      />
    {/if}
  </div>
</div>
