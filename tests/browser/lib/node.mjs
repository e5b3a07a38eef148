// Starts, inspects, impairs and stops a Starling node. With STARLING_E2E_URL the stories run against a running
// server.
import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from '@playwright/test';
import { until } from './check.mjs';
import { ROOT } from './needs.mjs';

export const BINARY = process.env.STARLING_BINARY ?? path.join(ROOT, 'target/debug/starling');
const LOG_LINES = 400; // kept for the report of a failed story

/** Flags of the node that all stories rely on. The node writes its ports to a file. */
const flags = portsFile => ['--dev', '--test-switches', '--ports-file', portsFile, '--port', '0', '--udp-port', '0', '--any-tcp-port'];

/** Flags for a node that Firefox uses: it sends no media to loopback addresses. The second address is that of tests/isolate. */
export const FOR_FIREFOX = ['--bind', '127.0.0.1', '--bind', '192.0.2.2'];

export class Node {
  /** The nodes that the running story has started. */
  static started = [];

  #child;
  #directory;
  #log = [];
  name = 'node';
  ports;
  exit;

  /** Starts a node on free loopback ports, with `args` after the base flags. */
  static async start(args = [], environment = {}) {
    const node = new Node();
    Node.started.push(node);
    if (args.includes('--node-id')) node.name = args[args.indexOf('--node-id') + 1];
    node.#directory = mkdtempSync(path.join(tmpdir(), 'starling-e2e-'));
    const file = path.join(node.#directory, 'ports.json');
    node.#child = spawn(BINARY, [...flags(file), ...args], {
      cwd: node.#directory,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        ...process.env,
        RUST_BACKTRACE: '1',
        // Nodes outside development mode would refuse the secret of the stories.
        STARLING_TEST_SECRETS: '1',
        // Without a data_dir, a node stores in one of these folders.
        TMPDIR: node.#directory,
        XDG_STATE_HOME: node.#directory,
        ...environment,
      },
    });
    for (const stream of [node.#child.stdout, node.#child.stderr]) {
      stream.setEncoding('utf8').on('data', text => {
        node.#log.push(...text.split('\n').filter(Boolean));
        node.#log.splice(0, node.#log.length - LOG_LINES);
      });
    }
    node.exited = new Promise(resolve => {
      node.#child.on('error', error => resolve((node.exit = { error: error.message })));
      node.#child.on('exit', (code, signal) => resolve((node.exit = { code, signal })));
    });
    node.ports = await until('the node writes its ports file', () => {
      if (node.exit) return { gone: true };
      return JSON.parse(readFileSync(file, 'utf8'));
    });
    if (node.ports.gone) throw new Error(`the node ended at start: ${JSON.stringify(node.exit)}\n${node.log}`);
    return node;
  }

  /** Returns a list that gets all further output of the node; `log` has only its end. */
  keepLog() {
    const parts = [this.log];
    for (const stream of [this.#child.stdout, this.#child.stderr]) stream.on('data', text => parts.push(text));
    return parts;
  }

  /** A running server, Starling or another LiveKit-compatible one; stories that need Starling's test switches are skipped. */
  static external(url) {
    const node = new Node();
    node.external = true;
    node.ports = { http: [new URL(url).host] };
    return node;
  }

  static open(args) {
    const url = process.env.STARLING_E2E_URL;
    if (!url) return Node.start(args);
    test.skip(args?.length > 0, 'needs a node with flags of its own');
    return Promise.resolve(Node.external(url));
  }

  get log() {
    return this.#log.join('\n');
  }

  get pid() {
    this.#skipIfExternal('needs the process id of the node');
    return this.#child.pid;
  }

  /** Calls Playwright only for an external server, because scripts use nodes outside of tests. */
  #skipIfExternal(reason) {
    if (this.external) test.skip(true, reason);
  }

  #address(list, family) {
    const full = [list ?? []].flat().map(each => (String(each).includes(':') ? String(each) : `127.0.0.1:${each}`));
    const found = full.find(address => address.startsWith('[') === (family === 6));
    return found?.replace('0.0.0.0', '127.0.0.1').replace('[::]', '[::1]');
  }

  /** `host:port` of HTTP over IPv4 or IPv6, if the node listens there. */
  http(family = 4) {
    return this.#address(this.ports.http, family);
  }

  /** `host:port` of UDP media. */
  udp(family = 4) {
    this.#skipIfExternal('the UDP port of the server is unknown');
    return this.#address(this.ports.udp, family);
  }

  get url() {
    return `http://${this.http()}`;
  }

  get ws() {
    return `ws://${this.http()}`;
  }

  /** `GET /debug/rooms`. */
  async debug() {
    this.#skipIfExternal('needs /debug/rooms of Starling');
    const response = await fetch(`${this.url}/debug/rooms`);
    if (!response.ok) throw new Error(`/debug/rooms answered ${response.status}`);
    // Track keys have 64 bits, which a number would round.
    return JSON.parse((await response.text()).replace(/"track":\s*(\d+)/g, '"track":"$1"'));
  }

  /** Snapshots of the media workers, found by their shape anywhere in the debug document. */
  async workers() {
    const found = [];
    const walk = value => {
      if (!value || typeof value !== 'object') return;
      if (Array.isArray(value.peer_details)) return found.push(value);
      Object.values(value).forEach(walk);
    };
    walk(await this.debug());
    if (!found.length) throw new Error('/debug/rooms has no worker snapshot');
    return found;
  }

  /** Sums of the counters of all workers. */
  async totals() {
    const sum = {};
    for (const worker of await this.workers()) {
      for (const [name, value] of Object.entries(worker)) if (typeof value === 'number') sum[name] = (sum[name] ?? 0) + value;
    }
    return sum;
  }

  /** Incoming layers, ordered by layer, of all tracks with more than one: simulcast video. */
  async simulcastLayers() {
    const tracks = new Map();
    for (const worker of await this.workers()) {
      for (const peer of worker.peer_details) {
        for (const layer of peer.layers) {
          const key = JSON.stringify(layer.track);
          tracks.set(key, [...(tracks.get(key) ?? []), layer]);
        }
      }
    }
    return [...tracks.values()]
      .filter(layers => layers.length > 1)
      .flat()
      .sort((a, b) => a.layer - b.layer);
  }

  /** Drops shares (0 to 1) of the datagrams: `media_in`, `media_out`, `handshake`, `data`. Without an argument nothing is dropped. */
  async impair(shares = {}) {
    if (this.external) {
      test.skip(Object.keys(shares).length > 0, 'needs /debug/impair of Starling');
      return;
    }
    const body = { media_in: 0, media_out: 0, handshake: 0, data: 0, ...shares };
    const response = await fetch(`${this.url}/debug/impair`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`/debug/impair answered ${response.status}: ${await response.text()}`);
  }

  /** Open file descriptors and resident memory of the process, bytes. */
  resources() {
    const status = readFileSync(`/proc/${this.pid}/status`, 'utf8');
    return { fds: readdirSync(`/proc/${this.pid}/fd`).length, rss: Number(/VmRSS:\s+(\d+)/.exec(status)[1]) * 1024 };
  }

  /** Sends SIGTERM; returns the exit code and signal. */
  async stop(ms = 10_000) {
    if (!this.#child) return null;
    if (!this.exit) this.#child.kill('SIGTERM');
    const patience = setTimeout(() => this.#child.kill('SIGKILL'), ms);
    const end = await this.exited;
    clearTimeout(patience);
    rmSync(this.#directory, { recursive: true, force: true });
    return end;
  }
}
