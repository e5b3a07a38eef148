<!-- The choice of the speaker, where the browser has one, and a test tone. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import type { DeviceKind } from '../../core/problems';
  import { canChooseSpeaker, playTestTone } from '../../devices';
  import type { DeviceWatch } from '../../state/device-watch.svelte';
  import { t } from '../../text';
  import DeviceSelect from './DeviceSelect.svelte';

  interface Props {
    devices: DeviceWatch;
    speaker: string | undefined;
    failed: (kind: DeviceKind, errorName: string) => unknown;
  }

  let { devices, speaker, failed }: Props = $props();
</script>

<div class="speaker-row">
  {#if canChooseSpeaker()}
    <DeviceSelect {devices} of="audiooutput" />
  {/if}
  <button type="button" class="secondary" onclick={() => playTestTone(speaker).catch(() => failed('speaker', 'NotReadableError'))}>
    <Icon name="sound" />{t('testSpeaker')}
  </button>
</div>
