// Waiting for events.

/** Timeout for everything that a story does not measure. A busy machine is many times slower than an idle one. */
export const PATIENCE_MS = 120_000;

export const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/** Polls `probe` until it returns something truthy; returns the result, or fails with `what` after `ms`. */
export async function until(what, probe, ms = PATIENCE_MS, every = 100) {
  const end = Date.now() + ms;
  let last;
  for (;;) {
    try {
      last = await probe();
      if (last) return last;
    } catch (error) {
      // Playwright does not export the class of the error that `test.skip` throws.
      if (error.message?.startsWith('Test is skipped')) throw error;
      last = error;
    }
    if (Date.now() > end) throw new Error(`not within ${ms} ms: ${what} (last: ${last instanceof Error ? last.message : JSON.stringify(last)})`);
    await sleep(every);
  }
}
