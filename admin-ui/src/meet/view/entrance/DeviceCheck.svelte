<!-- The test of camera, microphone and speaker in the lobby. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { deviceProblem } from '../../core/problems';
  import { canChooseSpeaker, playEcho, playTestTone, watchLevel } from '../../devices';
  import type { Preview } from '../../state/preview.svelte';
  import { t } from '../../text';
  import BackgroundChoice from '../common/BackgroundChoice.svelte';
  import DeviceLosses from '../common/DeviceLosses.svelte';
  import DeviceSelect from '../common/DeviceSelect.svelte';
  import CameraPreview from './CameraPreview.svelte';

  let { preview, name }: { preview: Preview; name: string } = $props();
  let level = $state(0);
  let echo = $state<'speakNow' | 'listenNow'>();

  const speakerFailed = (): unknown => preview.failures.set('speaker', 'NotReadableError');

  async function testMicrophone(): Promise<void> {
    if (!preview.microphone || echo) return;
    echo = 'speakNow';
    await playEcho(preview.microphone, preview.chosen.audiooutput, () => (echo = 'listenNow')).catch(speakerFailed);
    echo = undefined;
  }

  $effect(() => {
    level = 0;
    return preview.microphone && watchLevel(preview.microphone, value => (level = value));
  });
</script>

<section class="lobby-left" aria-label={t('cameraAndMicrophone')}>
  <CameraPreview
    {name}
    track={preview.camera}
    status={preview.camera ? '' : t(preview.wantsCamera ? 'startingCamera' : 'cameraOff')}
    mic={{ isOn: preview.wantsMic, set: on => preview.setMic(on) }}
    camera={{ isOn: preview.wantsCamera, set: on => preview.setCamera(on) }}
  />
  <div class={['level-row', { off: !preview.microphone }]}>
    <Icon name="mic" />
    <!-- biome-ignore lint/a11y/useSemanticElements: browsers do not animate a meter element. -->
    <div class="level" role="meter" aria-label={t('micLevel')} aria-valuemin={0} aria-valuemax={100} aria-valuenow={Math.round(level * 100)}>
      <span style:transform="scaleX({level.toFixed(2)})"></span>
    </div>
    {#if 'MediaRecorder' in globalThis}
      <button type="button" class="secondary" disabled={!preview.microphone} aria-busy={echo && true} onclick={testMicrophone}>
        {t(echo ?? 'testMic')}
      </button>
    {/if}
  </div>
  <div class="device-notes" aria-live="polite">
    <DeviceLosses devices={preview.devices} />
    {#each preview.failures as [kind, error] (kind)}
      <p class="device-note" data-device={kind}><Icon name="warning" /><span>{deviceProblem(kind, error)}</span></p>
    {/each}
  </div>
  <div class="device-grid">
    <BackgroundChoice />
    <DeviceSelect devices={preview.devices} of="audioinput" />
    <DeviceSelect devices={preview.devices} of="videoinput" />
    {#if canChooseSpeaker()}
      <div class="speaker-row">
        <DeviceSelect devices={preview.devices} of="audiooutput" />
        <button
          type="button"
          class="secondary"
          disabled={preview.devices.found.audiooutput.length === 0}
          onclick={() => playTestTone(preview.chosen.audiooutput).catch(speakerFailed)}
        >
          <Icon name="sound" />{t('testSpeaker')}
        </button>
      </div>
    {/if}
  </div>
</section>
