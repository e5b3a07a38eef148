<!-- The latest reactions of all participants. -->
<script lang="ts">
  import type { ShownReaction } from '../../core/reactions';
  import { t } from '../../text';
  import ReactionIcon from './ReactionIcon.svelte';

  let { reactions }: { reactions: readonly ShownReaction[] } = $props();
</script>

<div class="reactions" role="log" aria-label={t('reactions')}>
  {#each reactions as { id, name, reaction } (id)}
    <p class="reaction">
      <ReactionIcon {reaction} /><bdi aria-hidden="true">{name}</bdi><span class="visually-hidden">{t('reacted', { name, reaction })}</span>
    </p>
  {/each}
</div>
