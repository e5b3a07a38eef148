// The notice that a room is recorded or streamed. It stays until the user dismisses it, and returns with each start.
import { hasStarted, meetingSigns, NO_SIGNS, type Signs } from '../core/signs';
import { playSound } from '../sounds.svelte';

export class SignsNotice {
  signs = $state.raw(NO_SIGNS);
  isDismissed = $state(false);
  readonly text = $derived(this.isDismissed ? '' : meetingSigns(this.signs));

  update(signs: Signs): void {
    if (hasStarted(this.signs, signs)) {
      this.isDismissed = false;
      playSound('recording');
      // An element in full screen would cover the notice.
      if (document.fullscreenElement) void document.exitFullscreen();
    }
    this.signs = signs;
  }
}
