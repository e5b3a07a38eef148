<!-- The reactions that the user can send. -->
<script lang="ts">
  import { REACTIONS, type Reaction } from '../../core/reactions';
  import { t } from '../../text';
  import ReactionIcon from '../stage/ReactionIcon.svelte';

  let { send }: { send: (reaction: Reaction) => void } = $props();
  const opener = document.activeElement;

  function choose(event: MouseEvent, reaction: Reaction): void {
    // After a mouse click the space bar talks; with the focus on a button, it would press that.
    if (event.detail === 0 && opener instanceof HTMLElement) opener.focus();
    send(reaction);
  }
</script>

<fieldset class="reaction-menu" aria-label={t('reactions')} {@attach menu => menu.querySelector('button')?.focus()}>
  {#each REACTIONS as reaction (reaction)}
    <button type="button" class="round" aria-label={reaction} onclick={event => choose(event, reaction)}><ReactionIcon {reaction} /></button>
  {/each}
</fieldset>
