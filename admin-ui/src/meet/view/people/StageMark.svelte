<!-- The mark of a participant whom a host has invited on stage. -->
<script lang="ts">
  import { t } from '../../text';

  let { isPublishing = false }: { isPublishing?: boolean } = $props();
</script>

<span class="stage-mark">{t(isPublishing ? 'onStage' : 'invitedMark')}</span>
