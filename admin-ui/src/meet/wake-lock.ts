// Keeps the screen on. A phone that locks stops the camera, and often the call.

/** Holds the lock until the returned function is called. Browsers release it while the page is hidden, and some need a gesture. */
export function keepScreenAwake(): () => void {
  const listening = new AbortController();
  const { signal } = listening;
  let lock: WakeLockSentinel | undefined;
  let isRequesting = false;

  async function request(): Promise<void> {
    if (document.hidden || isRequesting || lock?.released === false) return;
    isRequesting = true;
    // Refused when the battery is low, and in frames without the permission.
    lock = await navigator.wakeLock?.request('screen').catch(() => undefined);
    isRequesting = false;
    if (signal.aborted) void lock?.release();
  }

  for (const event of ['visibilitychange', 'click']) document.addEventListener(event, request, { signal });
  void request();
  return () => {
    listening.abort();
    void lock?.release();
  };
}
