<!-- The test of camera, microphone and speaker in the lobby. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { type DeviceKind, deviceProblem } from '../../core/problems';
  import type { Preview } from '../../state/preview.svelte';
  import { t } from '../../text';
  import BackgroundChoice from '../common/BackgroundChoice.svelte';
  import DeviceLosses from '../common/DeviceLosses.svelte';
  import DeviceSelect from '../common/DeviceSelect.svelte';
  import MicrophoneTest from '../common/MicrophoneTest.svelte';
  import SpeakerTest from '../common/SpeakerTest.svelte';
  import CameraPreview from './CameraPreview.svelte';

  let { preview, name }: { preview: Preview; name: string } = $props();
  const speaker = $derived(preview.chosen.audiooutput);
  const areBothBlocked = $derived((['camera', 'microphone'] as const).every(kind => preview.failures.get(kind) === 'NotAllowedError'));
  const failures = $derived([...preview.failures].filter(([kind]) => !areBothBlocked || kind === 'speaker'));
  const status = $derived.by(() => {
    if (preview.prompts.size > 0) return t('allowDevices');
    if (areBothBlocked) return t('joinWithoutDevices');
    return preview.camera ? '' : t(preview.wantsCamera ? 'startingCamera' : 'cameraOff');
  });

  const failed = (kind: DeviceKind, error: string): unknown => preview.failures.set(kind, error);
</script>

<section class="lobby-left" aria-label={t('cameraAndMicrophone')}>
  <CameraPreview
    {name}
    {status}
    hasAdvice={preview.prompts.size > 0 || areBothBlocked}
    track={preview.camera}
    mic={{ isOn: preview.wantsMic, set: on => preview.setMic(on) }}
    camera={{ isOn: preview.wantsCamera, set: on => preview.setCamera(on) }}
  />
  <MicrophoneTest track={preview.microphone} {speaker} {failed} />
  <div class="device-notes" aria-live="polite">
    <DeviceLosses devices={preview.devices} />
    {#if areBothBlocked}
      <p class="device-note" data-device="both"><Icon name="warning" /><span>{t('devicesBlocked')}</span></p>
    {/if}
    {#each failures as [kind, error] (kind)}
      <p class="device-note" data-device={kind}><Icon name="warning" /><span>{deviceProblem(kind, error)}</span></p>
    {/each}
  </div>
  <div class="device-grid">
    <BackgroundChoice />
    <DeviceSelect devices={preview.devices} of="audioinput" />
    <DeviceSelect devices={preview.devices} of="videoinput" />
    <SpeakerTest devices={preview.devices} {speaker} {failed} />
  </div>
</section>
