// A page whose tab can be hidden, with the throttling that users have. Playwright keeps the pages of its own browsers visible.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import WebSocket from 'ws';
import { FLAGS } from './browser.mjs';
import { until } from './check.mjs';
import { Firefox } from './firefox.mjs';
import { withSoundServer } from './sound_server.mjs';

/** A tab of Chromium as a page that evaluates one function at a time. */
async function connect({ webSocketDebuggerUrl }) {
  const socket = new WebSocket(webSocketDebuggerUrl);
  await once(socket, 'open');
  return {
    async evaluate(fn, argument) {
      const params = { expression: `(${fn})(${JSON.stringify(argument)})`, returnByValue: true, userGesture: true };
      socket.send(JSON.stringify({ id: 1, method: 'Runtime.evaluate', params }));
      const { result, error } = JSON.parse(await once(socket, 'message').then(([data]) => data));
      if (error || result.exceptionDetails) throw new Error(error?.message ?? result.result.description);
      return result.result.value;
    },
  };
}

/** By browser: opens `url`, and calls `run` with the page and a function that hides it. */
export const WITH_TAB = {
  async chromium(url, run) {
    const profile = mkdtempSync(path.join(tmpdir(), 'starling-chromium-'));
    const flags = [
      ...FLAGS.filter(flag => !/throttling|backgrounding/.test(flag)),
      '--headless',
      '--window-size=1280,800',
      '--remote-debugging-port=0',
      `--user-data-dir=${profile}`,
    ];
    const child = spawn(process.env.CHROMIUM ?? '/usr/bin/chromium', [...flags, 'about:blank'], { stdio: 'ignore' });
    const exited = once(child, 'exit');
    try {
      const port = await until('Chromium listens', () => readFileSync(path.join(profile, 'DevToolsActivePort'), 'utf8').split('\n')[0]);
      const openTab = async address => (await fetch(`http://127.0.0.1:${port}/json/new?${encodeURIComponent(address)}`, { method: 'PUT' })).json();
      await run(await connect(await openTab(url)), () => openTab('about:blank'));
    } finally {
      child.kill();
      await exited;
      // Chromium's other processes may still write. Unlike rmSync, rm lists the folder again for each retry.
      await rm(profile, { recursive: true, force: true, maxRetries: 10 });
    }
  },
  firefox: (url, run) =>
    withSoundServer(async variables => {
      const firefox = await Firefox.open(
        { 'dom.min_background_timeout_value': 1000, 'dom.timeout.enable_budget_timer_throttling': true },
        { variables },
      );
      try {
        const page = await firefox.page(url);
        await run(page, () => page.hide());
      } finally {
        await firefox.close();
      }
    }),
};
