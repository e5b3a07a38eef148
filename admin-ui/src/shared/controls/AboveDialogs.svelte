<!-- Notices that move into the topmost dialog while one is open. Outside it they would be covered, and hidden from screen readers. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { openDialogs } from './open-dialogs';

  let { children }: { children: Snippet } = $props();

  function follow(notices: HTMLElement): (() => void) | undefined {
    const home = notices.parentElement;
    const dialog = [...openDialogs].at(-1);
    dialog?.append(notices);
    return dialog && (() => home?.append(notices));
  }
</script>

<div class="above-dialogs"><div class="above-dialogs" {@attach follow}>{@render children()}</div></div>
