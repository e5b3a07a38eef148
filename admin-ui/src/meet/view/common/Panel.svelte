<!-- A panel beside the stage. When it opens, the element with `data-focus` or else the close button gets the focus. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import type { HTMLAttributes } from 'svelte/elements';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import type { Meeting, PanelName } from '../../state/meeting.svelte';
  import { t } from '../../text';

  interface Props extends HTMLAttributes<HTMLElement> {
    meeting: Meeting;
    name: PanelName;
    label: string;
    heading?: string;
    /** Buttons beside the heading. */
    actions?: Snippet;
    children: Snippet;
  }

  let { meeting, name, label, heading = label, actions, children, ...attributes }: Props = $props();
  const isOpen = $derived(meeting.panel === name);

  function focus(panel: HTMLElement): void {
    if (isOpen && meeting.focusesPanel)
      (panel.querySelector<HTMLElement>('[data-focus]:enabled') ?? panel.querySelector<HTMLElement>('[data-close]'))?.focus();
  }
</script>

<aside class="panel" aria-label={label} data-panel={name} hidden={!isOpen} {...attributes} {@attach focus}>
  <header class="panel-head">
    <h2>{heading}</h2>
    <span class="spacer"></span>
    {@render actions?.()}
    <IconButton icon="close" label={t('close')} data-close onclick={() => meeting.show(undefined)} />
  </header>
  {@render children()}
</aside>
