<!-- Cards about the user's microphone and connection, each with the action that helps. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { isHidden } from '../../hidden-parts';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  /** Time for which a dismissed card about the connection stays away, milliseconds. */
  const DISMISSED_MS = 10 * 60_000;

  let { meeting }: { meeting: Meeting } = $props();
  const { microphone, poorLine } = $derived(meeting);
  let dismissedAt = $state(0);

  const unmute = (): Promise<void> => meeting.session.setMic(true);
</script>

{#if microphone.isAskedToUnmute}
  <div class="stage-card" data-card="ask-unmute">
    <Icon name="mic" />
    <p role="alert">{t('hostAsksToUnmute')}</p>
    <div class="card-buttons">
      <button type="button" class="secondary slim" onclick={() => (microphone.isAskedToUnmute = false)}>{t('stayMuted')}</button>
      <button type="button" class="primary slim" onclick={unmute}>{t('unmute')}</button>
    </div>
  </div>
{:else if microphone.warning && !isHidden('mic')}
  {const isMuted = $derived(microphone.warning === 'muted')}
  <div class="stage-card device-loss" data-card={microphone.warning}>
    <Icon name="micOff" />
    <div>
      <p>{t(isMuted ? 'speakingMuted' : 'micSilent')}</p>
      {#if !isMuted}
        <button type="button" class="primary slim" onclick={() => (meeting.dialog = 'settings')}>{t('settings')}</button>
      {:else}
        <button type="button" class="primary slim" onclick={unmute}>{t('unmute')}</button>
      {/if}
    </div>
    <IconButton icon="close" label={t('dismiss')} onclick={() => microphone.dismiss()} />
  </div>
{/if}
{#if poorLine && meeting.now - dismissedAt > DISMISSED_MS}
  <div class="stage-card device-loss" data-card="connection">
    <Icon name="warning" />
    <div>
      <p>{t(poorLine === 'own' ? 'ownConnectionPoor' : 'allConnectionsPoor')}</p>
      {#if !meeting.stage.savesData}
        <button type="button" class="primary slim" onclick={() => meeting.saveData(true)}>{t('saveData')}</button>
      {/if}
    </div>
    <IconButton icon="close" label={t('dismiss')} onclick={() => (dismissedAt = Date.now())} />
  </div>
{/if}
