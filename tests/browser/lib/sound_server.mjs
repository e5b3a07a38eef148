// A PulseAudio server whose speaker discards the sound. Without any speaker, Firefox never starts an AudioContext.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { until } from './check.mjs';
import { needProgram } from './needs.mjs';

/** Calls `run` with the environment variables that lead to the server. */
export async function withSoundServer(run) {
  needProgram('pulseaudio');
  const folder = mkdtempSync(path.join(tmpdir(), 'starling-sound-'));
  const socket = path.join(folder, 'socket');
  const modules = ['-L', 'module-null-sink', '-L', `module-native-protocol-unix auth-anonymous=1 socket=${socket}`];
  const env = { ...process.env, HOME: folder, XDG_RUNTIME_DIR: folder };
  const server = spawn('pulseaudio', ['-n', '--exit-idle-time=-1', ...modules], { env, stdio: 'ignore' });
  const exited = once(server, 'exit');
  try {
    await until('PulseAudio listens', () => existsSync(socket));
    await run({ PULSE_SERVER: `unix:${socket}` });
  } finally {
    server.kill();
    await exited;
    rmSync(folder, { recursive: true, force: true });
  }
}
