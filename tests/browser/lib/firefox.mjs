// Firefox, driven by WebDriver BiDi (https://www.w3.org/TR/webdriver-bidi/). Playwright needs a Firefox of its own.
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import WebSocket from 'ws';
import { PATIENCE_MS, sleep } from './check.mjs';

const HOOKS = readFileSync(path.resolve(import.meta.dirname, '../page/hooks.js'), 'utf8');
const PREFERENCES = {
  'media.navigator.streams.fake': true,
  'media.navigator.permission.disabled': true,
  'media.peerconnection.ice.obfuscate_host_addresses': false,
  'media.autoplay.default': 0,
  'media.autoplay.blocking_policy': 0,
  'media.gmp-manager.updateEnabled': false, // would download OpenH264
};
const CONSOLE_LINES = 200; // kept for each page, for the report of a failed story
const POLL_MS = 100;

/** Firefox negotiates H264 only if the OpenH264 plugin is installed, but prefers the system's decoder. Writes the plugin's
 * description without its code, and returns the folder. */
function announceOpenH264(profile) {
  const folder = path.join(profile, 'gmp-gmpopenh264', '1.0');
  mkdirSync(folder, { recursive: true });
  const lines = ['Name: gmpopenh264', 'Description: none', 'Version: 2.6.0', 'APIs: encode-video[h264], decode-video[h264]'];
  writeFileSync(path.join(folder, 'gmpopenh264.info'), `${lines.join('\n')}\n`);
  writeFileSync(path.join(folder, 'libgmpopenh264.so'), '');
  return folder;
}

export class Firefox {
  #process;
  #profile;
  #socket;
  #requests = new Map();
  #pages = new Map();
  #next = 0;

  /** Starts Firefox; `preferences` are further ones of about:config. With `h264`, it decodes that codec with the system's FFmpeg. */
  static async open(preferences = {}, { h264 = false, variables = {} } = {}) {
    const firefox = new Firefox();
    firefox.#profile = mkdtempSync(path.join(tmpdir(), 'starling-firefox-'));
    const lines = Object.entries({ ...PREFERENCES, ...preferences }).map(([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`);
    writeFileSync(path.join(firefox.#profile, 'user.js'), lines.join(''));
    const flags = ['--headless', '--no-remote', '--profile', firefox.#profile, '--remote-debugging-port', '0', 'about:blank'];
    const env = { ...process.env, ...variables, ...(h264 && { MOZ_GMP_PATH: announceOpenH264(firefox.#profile) }) };
    firefox.#process = spawn(process.env.FIREFOX ?? 'firefox-esr', flags, { env, stdio: ['ignore', 'ignore', 'pipe'] });
    const address = await new Promise((resolve, reject) => {
      firefox.#process.on('error', reject);
      firefox.#process.on('exit', code => reject(new Error(`Firefox ended at start with ${code}`)));
      createInterface({ input: firefox.#process.stderr }).on('line', line => {
        const [, found] = /WebDriver BiDi listening on (\S+)/.exec(line) ?? [];
        if (found) resolve(found);
      });
    });
    firefox.#socket = new WebSocket(`${address}/session`);
    await new Promise((resolve, reject) => firefox.#socket.once('open', resolve).once('error', reject));
    firefox.#socket.on('message', data => firefox.#receive(JSON.parse(data)));
    firefox.#socket.on('close', () => {
      for (const { reject } of firefox.#requests.values()) reject(new Error('Firefox has ended'));
    });
    await firefox.send('session.new', { capabilities: {} });
    await firefox.send('session.subscribe', { events: ['log.entryAdded'] });
    return firefox;
  }

  #receive({ id, type, method, params, result, error, message }) {
    if (type === 'event') {
      if (method === 'log.entryAdded') this.#pages.get(params.source.context)?.log(`${params.level}: ${params.text}`);
      return;
    }
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    if (type === 'success') request?.resolve(result);
    else request?.reject(new Error(`${error}: ${message}`));
  }

  /** Sends a command; returns its result. */
  send(method, params) {
    const id = ++this.#next;
    return new Promise((resolve, reject) => {
      if (this.#socket.readyState !== WebSocket.OPEN) return reject(new Error('Firefox has ended'));
      this.#requests.set(id, { resolve, reject });
      this.#socket.send(JSON.stringify({ id, method, params }));
    });
  }

  /** Opens a page in a window and a context of its own, because Firefox slows down hidden tabs. `policy` is the candidate
   * policy of page/hooks.js; `scripts` run before those of the page. */
  async page(url, { policy, viewport = { width: 1280, height: 800 }, scripts = [] } = {}) {
    const { userContext } = await this.send('browser.createUserContext', {});
    const { context } = await this.send('browsingContext.create', { type: 'window', userContext });
    const page = new FirefoxPage(this, context, userContext);
    this.#pages.set(context, page);
    for (const source of [`window.candidatePolicy = ${JSON.stringify(policy ?? null)}`, HOOKS, ...scripts]) {
      await this.send('script.addPreloadScript', { functionDeclaration: `() => { ${source} }`, contexts: [context] });
    }
    await this.send('browsingContext.setViewport', { context, viewport });
    await this.send('browsingContext.navigate', { context, url, wait: 'complete' });
    return page;
  }

  /** This Firefox as the option `browser` of `stage.join`, with the participants' page at `url`. */
  forParticipants(url) {
    const open = async (address, options) => {
      const page = await this.page(address, options);
      return { page, context: page, lines: page.lines };
    };
    return { url, page: open };
  }

  async close() {
    const exited = new Promise(resolve => this.#process.once('exit', resolve));
    await Promise.race([this.send('browser.close', {}).then(() => exited), sleep(5_000)]).catch(() => {});
    this.#process.kill('SIGKILL');
    this.#socket.terminate();
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** One page, with the methods of Playwright's that the tests use. */
class FirefoxPage {
  #firefox;
  #context;
  #userContext;
  lines = [];

  constructor(firefox, context, userContext) {
    this.#firefox = firefox;
    this.#context = context;
    this.#userContext = userContext;
  }

  log(line) {
    this.lines.push(line.slice(0, 500));
    this.lines.splice(0, this.lines.length - CONSOLE_LINES);
  }

  /** Runs `fn(argument)` in the page, as if the user had just clicked; both and the result are transferred as JSON. */
  async evaluate(fn, argument) {
    const functionDeclaration = `async text => JSON.stringify(await (${fn})(JSON.parse(text)))`;
    const { type, result, exceptionDetails } = await this.#firefox.send('script.callFunction', {
      functionDeclaration,
      arguments: [{ type: 'string', value: JSON.stringify(argument ?? null) }],
      target: { context: this.#context },
      awaitPromise: true,
      userActivation: true,
    });
    if (type === 'exception') throw new Error(exceptionDetails.text);
    return result.type === 'string' ? JSON.parse(result.value) : undefined;
  }

  /** Opens another tab in front of the page. */
  async hide() {
    await this.#firefox.send('browsingContext.create', { type: 'tab', referenceContext: this.#context });
  }

  /** Polls `fn(argument)` until it is truthy; returns the result. */
  async until(what, fn, argument, ms = PATIENCE_MS) {
    for (const end = Date.now() + ms; ; await sleep(POLL_MS)) {
      const result = await this.evaluate(fn, argument);
      if (result) return result;
      if (Date.now() > end) throw new Error(`not within ${ms} ms: ${what}\n${this.lines.slice(-20).join('\n')}`);
    }
  }

  async close() {
    await this.#firefox.send('browser.removeUserContext', { userContext: this.#userContext });
  }
}
