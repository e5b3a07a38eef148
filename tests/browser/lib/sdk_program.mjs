// Participants of the SDKs for Python and Go, each in a process of its own.
// tests/python/harness/sdk_program.py describes their JSON lines.
import { spawn } from 'node:child_process';
import path from 'node:path';
import readline from 'node:readline';
import { PATIENCE_MS, until } from './check.mjs';
import { needBuilt, needGo, ROOT } from './needs.mjs';

/** Starts a module of tests/python as a program. */
function spawnPython(module) {
  const python = process.env.STARLING_E2E_PYTHON ?? needBuilt('tests/.venv/bin/python', 'tests/run');
  return spawn(python, ['-m', module], { env: { ...process.env, PYTHONPATH: path.join(ROOT, 'tests/python') } });
}

export class SdkProgram {
  #sdk;
  #child;
  #gone;
  #waiting = new Map();
  #next = 0;
  /** Events since the start: `{ event, values }`. */
  events = [];
  log = '';

  /** `sdk` is `python` (a `module` of tests/python) or `go` (tests/go/participant). */
  constructor(sdk, module = 'harness.participant') {
    this.#sdk = sdk;
    this.#child = sdk === 'go' ? spawn(needGo('participant')) : spawnPython(module);
    this.#child.stdin.on('error', () => {});
    this.#child.stderr.setEncoding('utf8').on('data', text => (this.log += text));
    readline.createInterface({ input: this.#child.stdout }).on('line', line => {
      const message = JSON.parse(line);
      if (message.event) this.events.push(message);
      else this.#waiting.get(message.id)?.(message);
    });
    this.#gone = new Promise(resolve => this.#child.on('exit', (code, signal) => resolve(signal ?? code)).on('error', resolve));
  }

  /** Sends a command and waits for the response. */
  async do(command, args = {}, ms = PATIENCE_MS) {
    const id = ++this.#next;
    let timer;
    const { error, value } = await new Promise(resolve => {
      const fail = reason => resolve({ error: `${reason}: ${this.log.slice(-2_000)}` });
      timer = setTimeout(fail, ms, 'no answer');
      this.#gone.then(how => fail(`the process ended (${how})`));
      this.#waiting.set(id, resolve);
      this.#child.stdin.write(`${JSON.stringify({ id, person: 'participant', command, ...args })}\n`);
    });
    clearTimeout(timer);
    if (error) throw new Error(`the ${this.#sdk} participant: ${command}: ${error}`);
    return value;
  }

  /** Waits for an event after the first `seen` ones, whose values pass `test`. */
  event(name, test = () => true, seen = 0) {
    const find = () => this.events.slice(seen).find(({ event, values }) => event === name && test(...(values ?? [])));
    return until(`the ${this.#sdk} participant's event ${name}`, find);
  }

  async close() {
    this.#child.stdin.end();
    const patience = setTimeout(() => this.#child.kill('SIGKILL'), 5_000);
    await this.#gone;
    clearTimeout(patience);
  }
}
