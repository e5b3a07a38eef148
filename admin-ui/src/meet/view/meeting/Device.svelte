<!-- Ties the meeting to the user's device: its Back button, its screen lock, and its controls for calls. -->
<script lang="ts">
  import { onDestroy, untrack } from 'svelte';
  import { openDialogs } from '../../../shared/controls/open-dialogs';
  import { guardBack } from '../../back-button';
  import { brand } from '../../brand.svelte';
  import { isHidden } from '../../hidden-parts';
  import { offerControls, reportDevices } from '../../media-session';
  import type { Meeting } from '../../state/meeting.svelte';
  import { keepScreenAwake } from '../../wake-lock';

  /** Parts that keep their state to themselves, and close with Escape. */
  const POPUPS = '.menu, .more-controls.open, .reaction-menu, .stage.full';

  let { meeting }: { meeting: Meeting } = $props();
  const sheets = $derived([meeting.panel, meeting.showsStatistics, meeting.showsWhiteboard].filter(Boolean).length);
  const press = (control: string) => (): void => document.querySelector<HTMLElement>(`[data-control="${control}"]`)?.click();

  function closeLayer(): void {
    const dialog = [...openDialogs].at(-1);
    const popup = document.querySelector(POPUPS);
    if (dialog) dialog.close();
    else if (popup) popup.dispatchEvent(new KeyboardEvent('keydown', { key: 'Escape', bubbles: true, cancelable: true }));
    else if (meeting.panel) meeting.show(undefined);
    else if (meeting.showsStatistics) meeting.showsStatistics = false;
    else meeting.toggleWhiteboard();
  }

  const back = guardBack({
    layers: () => openDialogs.size + document.querySelectorAll(POPUPS).length + sheets,
    closeLayer,
    isAsking: () => meeting.dialog === 'leave',
    ask: () => (meeting.dialog = 'leave'),
    leave: () => void meeting.session.leave(),
  });

  onDestroy(back.stop);
  // Android's Back closes a dialog without an event that has a gesture.
  $effect(() => void (openDialogs.size === 0 && untrack(back.update)));
  $effect(keepScreenAwake);
  $effect(() => reportDevices(meeting.me?.micOn ?? false, meeting.me?.cameraOn ?? false));
  $effect(() =>
    offerControls(meeting.title, brand.name, {
      ...(isHidden('mic') ? {} : { togglemicrophone: press('mic') }),
      ...(isHidden('camera') ? {} : { togglecamera: press('camera') }),
      ...(isHidden('leave') ? {} : { hangup: () => void meeting.session.leave() }),
    }),
  );
</script>
