<!-- A dialog with a close button in the page's language. -->
<script lang="ts">
  import type { ComponentProps } from 'svelte';
  import Dialog from '../../../shared/controls/Dialog.svelte';
  import { t } from '../../text';

  let props: ComponentProps<typeof Dialog> = $props();
</script>

<Dialog closeLabel={t('close')} {...props} />
