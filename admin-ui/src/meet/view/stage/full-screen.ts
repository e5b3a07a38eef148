// The browser's full screen mode. It applies to the whole page, so that notices, captions and the sign of a recording stay visible.

/** Enters the mode until the returned function is called. On iPhones, and in frames without the permission, the page keeps its window. */
export function enterFullScreen(exited: () => void): () => void {
  const listening = new AbortController();
  const { signal } = listening;
  const entered = document.documentElement.requestFullscreen?.().catch(() => undefined);
  document.addEventListener('fullscreenchange', () => document.fullscreenElement || exited(), { signal });
  document.addEventListener('keydown', ({ key }) => key === 'Escape' && exited(), { signal });
  return () => {
    listening.abort();
    void entered?.then(() => document.fullscreenElement && document.exitFullscreen());
  };
}
