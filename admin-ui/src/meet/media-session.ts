// Offers the call's controls to the operating system: on the lock screen, on headsets and in the picture-in-picture window.

type CallAction = 'togglemicrophone' | 'togglecamera' | 'hangup';

const ignore = (): void => undefined;

function setHandler(action: string, handler: (() => void) | null): void {
  try {
    navigator.mediaSession?.setActionHandler(action as MediaSessionAction, handler);
  } catch {
    // The browser lacks this action.
  }
}

/** Offers the actions until the returned function is called. */
export function offerControls(title: string, service: string, actions: Partial<Record<CallAction, () => void>>): () => void {
  const { mediaSession } = navigator;
  if (mediaSession) mediaSession.metadata = new MediaMetadata({ title, artist: service });
  // Without a handler, the pause key of a keyboard or headset would silence the meeting for good.
  const handlers = Object.entries({ ...actions, pause: ignore, stop: ignore });
  for (const [action, handler] of handlers) setHandler(action, handler);
  return () => {
    for (const [action] of handlers) setHandler(action, null);
    if (mediaSession) mediaSession.metadata = null;
  };
}

export function reportDevices(micOn: boolean, cameraOn: boolean): void {
  // Safari returns promises, which it rejects without a gesture.
  const reports = [navigator.mediaSession?.setMicrophoneActive?.(micOn), navigator.mediaSession?.setCameraActive?.(cameraOn)];
  void Promise.allSettled(reports);
}
