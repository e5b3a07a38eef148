// Programs with LiveKit's Go SDK, from tests/go.
import { spawn, spawnSync } from 'node:child_process';
import path from 'node:path';
import readline from 'node:readline';
import { PATIENCE_MS, skip, until } from './check.mjs';

const SOURCE = path.resolve(import.meta.dirname, '../../go');
const TARGET = path.resolve(import.meta.dirname, '../../../target');

/** Compiles a program of tests/go; returns its path. Skips the story without Go. */
export function buildGo(name) {
  if (spawnSync('go', ['version']).error) skip('needs Go');
  const binary = path.join(TARGET, `go-${name}`);
  const built = spawnSync('go', ['build', '-o', binary, `./${name}`], { cwd: SOURCE, encoding: 'utf8' });
  if (built.status !== 0) throw new Error(`go build: ${built.stderr}`);
  return binary;
}

export class GoParticipant {
  #child;
  /** Events since the start, see tests/go/participant. */
  events = [];

  /** Starts a program that joins and publishes, such as `participant`; returns when both are done. */
  static async join(binary, url, token, ...rest) {
    const participant = new GoParticipant();
    participant.#child = spawn(binary, [url, token, ...rest], { stdio: ['pipe', 'pipe', 'ignore'] });
    readline.createInterface({ input: participant.#child.stdout }).on('line', line => participant.events.push(JSON.parse(line)));
    await participant.event('joined');
    return participant;
  }

  /** Waits for an event after the first `seen` ones. */
  event(name, test = () => true, seen = 0) {
    return until(
      `the Go participant's event ${name}`,
      () => {
        const failed = this.events.find(event => event.event === 'failed');
        if (failed) throw new Error(failed.text);
        return this.events.slice(seen).find(event => event.event === name && test(event));
      },
      PATIENCE_MS,
    );
  }

  async close() {
    const gone = new Promise(resolve => this.#child.once('exit', resolve));
    this.#child.stdin.end();
    const patience = setTimeout(() => this.#child.kill('SIGKILL'), 5_000);
    await gone;
    clearTimeout(patience);
  }
}
