import path from 'node:path';
import { defineConfig } from '@playwright/test';
import { PATIENCE_MS } from './lib/check.mjs';

const isWorker = 'TEST_WORKER_INDEX' in process.env;
// A running server cannot be reached from another network namespace.
const sharesNetwork = 'STARLING_E2E_URL' in process.env;

// Playwright has no option for the command that starts a worker. It forks, and `fork` runs `process.execPath`.
if (!isWorker && !sharesNetwork) {
  process.env.STARLING_NODEJS ??= process.execPath;
  process.execPath = path.join(import.meta.dirname, 'isolated-node');
}

export default defineConfig({
  testDir: 'stories',
  outputDir: '../../target/e2e/browser',
  globalSetup: './lib/global_setup.mjs',
  reporter: 'list',
  // Stories tagged `@timed` need the machine for themselves. Pass `--workers` for the others.
  workers: 1,
  fullyParallel: true,
  retries: 0,
  forbidOnly: true,
  timeout: 600_000,
  // Stories send the source of functions to pages, where Babel's helpers would be missing.
  build: { external: ['**/*'] },
  use: {
    actionTimeout: PATIENCE_MS,
    navigationTimeout: PATIENCE_MS,
  },
});
