<!-- The keyboard shortcuts. Most of them press the control of the same name, so that they exist only where it does. -->
<script lang="ts">
  import { pushToTalk } from '../../core/push-to-talk';
  import { type Action, actionOf, isTyping } from '../../core/shortcuts';
  import { isHidden } from '../../hidden-parts';
  import type { Meeting } from '../../state/meeting.svelte';

  let { meeting }: { meeting: Meeting } = $props();
  const talk = pushToTalk(
    () => meeting.session.people().find(({ isLocal }) => isLocal)?.micOn === false,
    on => meeting.session.setMic(on),
  );

  /**
   * The user moves the focus with the keyboard, so the space bar operates the focused control. `:focus-visible` cannot tell: the key itself
   * turns it on.
   */
  let isNavigating = false;

  function perform(action: Exclude<Action, 'talk'>): void {
    if (action === 'help') meeting.dialog = 'shortcuts';
    else if (action === 'statistics') meeting.showsStatistics = !meeting.showsStatistics;
    else if (action !== 'close') document.querySelector<HTMLElement>(`[data-control="${action}"]`)?.click();
    else if (meeting.showsStatistics) meeting.showsStatistics = false;
    else meeting.show(undefined);
  }

  function onkeydown(event: KeyboardEvent): void {
    isNavigating ||= event.key === 'Tab';
    if (event.defaultPrevented || document.querySelector('dialog[open]')) return;
    const focused = document.activeElement as HTMLInputElement | null;
    // The letters that select Excalidraw's tools are shortcuts of the page, too.
    if (focused?.closest('.whiteboard-canvas')) return;
    const { key, ctrlKey, metaKey, altKey, repeat } = event;
    const action = actionOf({ key, ctrlKey, metaKey, altKey, repeat, typing: isTyping(focused) });
    if (action && isHidden(action === 'talk' ? 'mic' : action)) return;
    if (action === 'talk') {
      if (meeting.me?.isViewer) return;
      if ((isNavigating && focused?.matches('button, a, input')) || focused?.closest('.menu, .reaction-menu')) return;
      focused?.blur();
      talk.press();
    } else if (action) perform(action);
    if (action ? action !== 'close' : talk.talking) event.preventDefault();
  }
</script>

<svelte:window
  {onkeydown}
  onpointerdown={() => (isNavigating = false)}
  onkeyup={event => event.key === ' ' && talk.release()}
  onblur={() => talk.release()}
/>
