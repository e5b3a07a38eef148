// The important states of both pages, without a node, in the look that the other stories check least; `make gallery` has all.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { Gallery, LOOKS } from '../gallery/browser.mjs';
import { STATES } from '../gallery/states.mjs';

const PAGES = path.resolve(import.meta.dirname, '../../../admin-ui');

export default {
  name: 'the states of both web pages are accessible',
  modes: [null],
  async run() {
    execFileSync('npm', ['run', 'build:demo', '--silent'], { cwd: PAGES, stdio: ['ignore', 'ignore', 'pipe'] });
    const gallery = await Gallery.open();
    try {
      const look = LOOKS.find(({ name }) => name === 'phone dark');
      const faults = [];
      for (const state of STATES.filter(({ quick }) => quick))
        faults.push(...(await gallery.visit(state, look)).map(fault => `${state.name}: ${fault}`));
      assert.deepEqual(faults, []);
    } finally {
      await gallery.close();
    }
  },
};
