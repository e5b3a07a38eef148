<!-- The toasts, and the question that waits for an answer. -->
<script lang="ts">
  import AboveDialogs from '../../../shared/controls/AboveDialogs.svelte';
  import Confirm from '../../../shared/controls/Confirm.svelte';
  import { toastText } from '../../core/toasts';
  import type { Notices, Question } from '../../state/notices.svelte';
  import { t } from '../../text';

  let { notices }: { notices: Notices } = $props();

  function confirm({ act }: Question): void {
    notices.question = undefined;
    void notices.run(act());
  }
</script>

<AboveDialogs>
  <div class="toasts" role="status" aria-live="polite">
    {#each notices.toasts as toast (toast.id)}
      <div class="toast" data-kind={toast.kind}>{toastText(toast)}</div>
    {/each}
  </div>
</AboveDialogs>
{#if notices.question}
  {const question = $derived(notices.question)}
  <Confirm {...question} cancel={t('cancel')} act={() => confirm(question)} close={() => (notices.question = undefined)} />
{/if}
