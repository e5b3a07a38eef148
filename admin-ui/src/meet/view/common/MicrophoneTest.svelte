<!-- The level of the microphone, and a test that plays it back. The sound stays in the browser. -->
<script lang="ts">
  import type { LocalAudioTrack } from 'livekit-client';
  import Icon from '../../../shared/controls/Icon.svelte';
  import type { DeviceKind } from '../../core/problems';
  import { playEcho, watchLevel } from '../../devices';
  import { t } from '../../text';

  interface Props {
    /** The microphone, if it is open anyway. */
    track?: LocalAudioTrack | undefined;
    /** Opens the microphone for the time of the test. */
    open?: () => Promise<LocalAudioTrack>;
    speaker: string | undefined;
    failed: (kind: DeviceKind, errorName: string) => unknown;
  }

  let { track, open, speaker, failed }: Props = $props();
  let opened = $state.raw<LocalAudioTrack>();
  const microphone = $derived(track ?? opened);
  let level = $state(0);
  let echo = $state<'speakNow' | 'listenNow'>();

  async function test(): Promise<void> {
    if (echo) return;
    echo = 'speakNow';
    try {
      opened = track ? undefined : await open?.();
      const recorded = track ?? opened;
      if (recorded) await playEcho(recorded, speaker, () => (echo = 'listenNow')).catch(() => failed('speaker', 'NotReadableError'));
    } catch (error) {
      failed('microphone', error instanceof Error ? error.name : '');
    } finally {
      opened?.stop();
      opened = undefined;
      echo = undefined;
    }
  }

  $effect(() => {
    level = 0;
    return microphone && watchLevel(microphone, value => (level = value));
  });
</script>

<div class={['level-row', { off: !track && !open }]}>
  <Icon name="mic" />
  <!-- biome-ignore lint/a11y/useSemanticElements: browsers do not animate a meter element. -->
  <div class="level" role="meter" aria-label={t('micLevel')} aria-valuemin={0} aria-valuemax={100} aria-valuenow={Math.round(level * 100)}>
    <span style:transform="scaleX({level.toFixed(2)})"></span>
  </div>
  {#if 'MediaRecorder' in globalThis}
    <button type="button" class="secondary" data-control="test-microphone" disabled={!track && !open} onclick={test}>
      <span aria-live="polite">{t(echo ?? 'testMic')}</span>
    </button>
  {/if}
</div>
