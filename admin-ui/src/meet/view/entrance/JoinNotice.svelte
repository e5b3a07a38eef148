<!-- The notice in the lobby and the waiting room that the meeting is recorded or streamed, and of the data that are kept. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { meetingSigns, NO_SIGNS, type Signs } from '../../core/signs';
  import { keepsContent, keptText, retention } from '../../retention.svelte';
  import { type ReadSigns, watchSigns } from '../../signs-preview';
  import { t } from '../../text';

  let { read, mayBeRecorded = false }: { read: ReadSigns | undefined; mayBeRecorded?: boolean | undefined } = $props();
  let signs = $state.raw<Signs | undefined>(NO_SIGNS);
  const text = $derived(signs && meetingSigns(signs));

  $effect(() => read && watchSigns(read, next => (signs = next)));
</script>

<div class="join-notice" id="join-notice" aria-live="polite">
  {#if text}
    <p class="signs"><Icon name={signs?.recording ? 'record' : 'live'} />{text}</p>
  {/if}
  {#if !retention.isEncrypted && (!signs || (mayBeRecorded && !signs.recording))}
    <p class="hint">{t('mayBeRecorded')}</p>
  {/if}
  {#if retention.kept}
    <details class="hint">
      <summary>{t(keepsContent() ? 'chatIsKept' : 'whatIsKept')}</summary>
      <p>{keptText(retention.kept)}</p>
    </details>
  {/if}
</div>
