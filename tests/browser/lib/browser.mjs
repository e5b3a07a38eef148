// Chromium, which the stories of a worker share, and its participants. Each is a page with a context of its own that runs
// page/participant.js.
import path from 'node:path';
import { chromium } from 'playwright-core';
import { PATIENCE_MS } from './check.mjs';
import { PageServer } from './page_server.mjs';

const HOOKS = path.resolve(import.meta.dirname, '../page/hooks.js');
export const FLAGS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-default-apps',
  '--disable-sync',
  '--disable-background-timer-throttling',
  '--disable-backgrounding-occluded-windows',
  '--disable-renderer-backgrounding',
  '--use-fake-device-for-media-stream',
  '--use-fake-ui-for-media-stream',
  '--auto-select-desktop-capture-source=Entire screen',
  '--auto-accept-this-tab-capture',
  '--autoplay-policy=no-user-gesture-required',
  '--allow-loopback-in-peer-connection',
  // Each context has a window, which would load the popups of its address bar: almost 2 s of CPU time.
  '--disable-features=WebRtcHideLocalIpsWithMdns,WebUIOmniboxPopup,WebUIOmniboxAimPopup',
];
/** Further flags, with which Chromium emulates WebGL. */
export const WEBGL = ['--enable-unsafe-swiftshader', '--use-angle=swiftshader'];
/** Participants use UDP, as with a node on another machine. Within loopback, Chromium prefers TCP and changes to it when it is busy. */
const POLICY = { only: 'udp' };
const CONSOLE_LINES = 200; // kept for each participant, for the report of a failed story

/** Chromium and the web server for the participants' page. */
export class Browser {
  #chromium;
  #pages;
  version;

  /** `flags` are further ones of Chromium. */
  static async open(flags = []) {
    const browser = new Browser();
    browser.#pages = await PageServer.open();
    browser.#chromium = await chromium.launch({
      executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
      headless: true,
      args: [...FLAGS, ...flags],
    });
    browser.version = browser.#chromium.version();
    return browser;
  }

  get url() {
    return this.#pages.url;
  }

  /** Opens a page in a new context; `policy` is the candidate policy of page/hooks.js, and `init` runs before the page's scripts. */
  async page(url, { policy, init, viewport = { width: 1280, height: 800 }, colorScheme, ignoreHTTPSErrors } = {}) {
    const context = await this.#chromium.newContext({ viewport, colorScheme, ignoreHTTPSErrors });
    context.setDefaultTimeout(PATIENCE_MS);
    if (policy)
      await context.addInitScript(value => {
        window.candidatePolicy = value;
      }, policy);
    await context.addInitScript({ path: HOOKS });
    if (init) await context.addInitScript(init);
    const page = await context.newPage();
    const lines = [];
    const keep = text => {
      lines.push(text.slice(0, 500));
      lines.splice(0, lines.length - CONSOLE_LINES);
    };
    page.on('console', message => keep(`${message.type()}: ${message.text()}`));
    page.on('pageerror', error => keep(`pageerror: ${error.message}`));
    await page.goto(url);
    return { context, page, lines };
  }

  async close() {
    this.#pages.close();
    await this.#chromium.close();
  }
}

/** Remote control of one participant's page. */
export class Participant {
  #context;
  #lines;
  page;
  label;

  static async open(browser, label, { policy = POLICY, ...options } = {}) {
    const participant = new Participant();
    const { context, page, lines } = await browser.page(browser.url, { policy, ...options });
    participant.label = label;
    participant.page = page;
    participant.#context = context;
    participant.#lines = lines;
    return participant;
  }

  get console() {
    return this.#lines.join('\n');
  }

  /** Runs `fn(participant, argument)` in the page; the function cannot use variables of the story. */
  do(fn, argument) {
    return this.page.evaluate(([source, value]) => (0, eval)(`(${source})`)(window.participant, value), [fn.toString(), argument]);
  }

  /** Polls `fn(participant, argument)` in the page until it is truthy; returns the result. */
  async until(what, fn, argument, ms = PATIENCE_MS) {
    const poll = async ([source, value, patience]) => {
      const probe = (0, eval)(`(${source})`);
      const end = performance.now() + patience;
      for (;;) {
        const last = await probe(window.participant, value);
        if (last) return { last };
        if (performance.now() > end)
          return {
            timeout: true,
            last,
            events: window.participant.events
              ?.slice(-25)
              .map(event => `${Math.round(event.at)} ${event.name} ${JSON.stringify(event.args).slice(0, 120)}`),
          };
        await new Promise(resolve => setTimeout(resolve, 100));
      }
    };
    const result = await this.page.evaluate(poll, [fn.toString(), argument, ms]);
    if (result.timeout)
      throw new Error(
        `${this.label}: not within ${ms} ms: ${what}\n  last: ${JSON.stringify(result.last)}\n  events:\n    ${(result.events ?? []).join('\n    ')}`,
      );
    return result.last;
  }

  join(url, token, options) {
    return this.page.evaluate(([a, b, c]) => window.participant.join(a, b, c), [url, token, options]);
  }

  /** Waits for a room event whose arguments (names, see participant.js) pass `test`; events before the join do not count. */
  event(name, test = () => true, ms = PATIENCE_MS) {
    const source = `(participant) => participant.events.find((event) => event.name === ${JSON.stringify(name)} && (${test.toString()})(...event.args))`;
    return this.until(`event ${name}`, { toString: () => source }, undefined, ms);
  }

  forget() {
    return this.do(participant => {
      participant.events = [];
      participant.received = [];
    });
  }

  inbound(identity, source) {
    return this.do((participant, [who, what]) => participant.inbound(who, what), [identity, source]);
  }

  /** Waits until `frames` more frames of a participant's video are decoded; returns the stream's statistics. */
  async decodes(identity, source = 'camera', frames = 10, ms = PATIENCE_MS) {
    const before = (await this.inbound(identity, source))?.framesDecoded ?? 0;
    return this.until(
      `${frames} more frames of ${identity}'s ${source} decoded`,
      async (participant, [who, what, wanted]) => {
        const stream = await participant.inbound(who, what);
        return stream && stream.framesDecoded >= wanted ? stream : false;
      },
      [identity, source, before + frames],
      ms,
    );
  }

  /** Waits until a participant's microphone is audible: the energy grows and the level is above zero. */
  async hears(identity, ms = PATIENCE_MS) {
    const before = (await this.inbound(identity, 'microphone'))?.totalAudioEnergy ?? 0;
    return this.until(
      `${identity} is audible`,
      async (participant, [who, energy]) => {
        const stream = await participant.inbound(who, 'microphone');
        if (!stream) return false;
        participant.loudest = Math.max(participant.loudest ?? 0, stream.audioLevel ?? 0);
        return participant.loudest > 0 && stream.totalAudioEnergy > energy ? stream : false;
      },
      [identity, before],
      ms,
    );
  }

  async close() {
    await Promise.race([
      this.page.evaluate(() => window.participant?.room?.disconnect()).catch(() => {}),
      new Promise(resolve => setTimeout(resolve, 2_000)),
    ]);
    await this.#context.close().catch(() => {});
  }
}
