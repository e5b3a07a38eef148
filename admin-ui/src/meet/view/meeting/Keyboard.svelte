<!-- The keyboard shortcuts. Most of them press the control of the same name, so that they exist only where it does. -->
<script lang="ts">
  import { onDestroy } from 'svelte';
  import { pushToTalk } from '../../core/push-to-talk';
  import { type Action, actionOf, isTyping } from '../../core/shortcuts';
  import { isHidden } from '../../hidden-parts';
  import { keyGuard } from '../../key-guard';
  import type { Meeting } from '../../state/meeting.svelte';
  import { IS_APPLE } from '../common/shortcut-keys';

  /** Time for which the space bar is held before the microphone opens, milliseconds. A typed space is shorter. */
  const HOLD_MS = 350;
  const MOVING_FOCUS: readonly Action[] = ['react', 'chat', 'people', 'activities', 'statistics'];

  let { meeting }: { meeting: Meeting } = $props();
  let hold: ReturnType<typeof setTimeout> | undefined;
  const talk = pushToTalk(
    () => meeting.session.people().find(({ isLocal }) => isLocal)?.micOn === false,
    on => meeting.session.setMic(on),
  );

  function release(): void {
    clearTimeout(hold);
    talk.release();
  }

  function perform(action: Exclude<Action, 'talk'>): void {
    if (MOVING_FOCUS.includes(action)) keyGuard.navigated();
    if (action === 'help') meeting.dialog = 'shortcuts';
    else if (action === 'statistics') meeting.showsStatistics = !meeting.showsStatistics;
    else if (action !== 'close') document.querySelector<HTMLElement>(`[data-control="${action}"]`)?.click();
    else if (meeting.showsStatistics) meeting.showsStatistics = false;
    else meeting.show(undefined);
  }

  function onkeydown(event: KeyboardEvent): void {
    if (!event.repeat) clearTimeout(hold);
    const focused = document.activeElement;
    // Excalidraw has its own meanings for the space bar and for Ctrl+D.
    if (focused?.closest('.excalidraw')) return;
    const action = actionOf(event, isTyping(focused), IS_APPLE);
    if (!action || isHidden(action === 'talk' ? 'mic' : action)) return;
    if (document.querySelector('dialog[open]') && action !== 'mic' && action !== 'camera') return;
    if (action === 'talk' ? meeting.me?.isViewer || !keyGuard.isSpaceFree(event) : event.defaultPrevented) return;
    if (action !== 'close') event.preventDefault();
    if (event.repeat) return;
    if (action === 'talk') hold = setTimeout(talk.press, HOLD_MS);
    else perform(action);
  }

  /** On the whiteboard, the keys turn devices only off: nobody goes on air by duplicating a shape. */
  function onkeydowncapture(event: KeyboardEvent): void {
    if (!document.activeElement?.closest('.excalidraw')) return;
    const action = actionOf(event, true, IS_APPLE);
    if (!((action === 'mic' && meeting.me?.micOn) || (action === 'camera' && meeting.me?.cameraOn))) return;
    event.preventDefault();
    event.stopPropagation();
    if (!event.repeat) perform(action);
  }

  onDestroy(() => clearTimeout(hold));
</script>

<svelte:window {onkeydown} {onkeydowncapture} onkeyup={event => event.key === ' ' && release()} onblur={release} />
