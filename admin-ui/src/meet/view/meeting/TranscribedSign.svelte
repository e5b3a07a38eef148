<!-- Shows everybody that speech goes to the operator's transcription service, for captions or for the transcript of a recording. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const isOn = $derived(meeting.captionService.active || (meeting.captionService.available && meeting.recording === 'on'));

  // Phones show only the icon, and have no tooltips.
  $effect(() => {
    if (isOn) untrack(() => meeting.notices.inform(t('transcribingHint')));
  });
</script>

{#if isOn}
  <span class="transcribed" role="img" aria-label={t('transcribingHint')} title={t('transcribingHint')}>
    <Icon name="captions" /><span>{t('transcribing')}</span>
  </span>
{/if}
