// The important states of both pages, without a node, in the look that the other stories check least; `make gallery` has all.
import assert from 'node:assert/strict';
import { Gallery, LOOKS } from '../../gallery/browser.mjs';
import { STATES } from '../../gallery/states.mjs';
import { test } from '../../lib/fixtures.mjs';
import { needBuilt } from '../../lib/needs.mjs';

test('the states of both web pages are accessible', async () => {
  needBuilt('admin-ui/dist-demo', '`npm run build:demo` in admin-ui');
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
});
