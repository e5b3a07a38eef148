<!-- The list of keyboard shortcuts. -->
<script lang="ts">
  import { SHORTCUTS } from '../../core/shortcuts';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';
  import { shownKeys } from '../common/shortcut-keys';

  let { close }: { close: () => void } = $props();
</script>

<Dialog title={t('shortcuts')} {close}>
  <dl class="keys">
    {#each SHORTCUTS as { key, action, does } (key)}
      <div>
        <dt><kbd>{key === ' ' ? t('space') : shownKeys(action)}</kbd></dt>
        <dd>{t(does)}</dd>
      </div>
    {/each}
  </dl>
</Dialog>
