<!-- The picture of a reaction. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { REACTION_ICON, type Reaction } from '../../core/reactions';

  let { reaction }: { reaction: Reaction } = $props();
</script>

<span class="reaction-icon" data-reaction={REACTION_ICON[reaction]}><Icon name={REACTION_ICON[reaction]} /></span>
