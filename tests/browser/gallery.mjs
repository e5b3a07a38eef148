#!/usr/bin/env node
// Makes pictures of all states of both pages, on desktop and phone, light and dark, and checks each with axe.
// usage: gallery.mjs [part of a state's name]…
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { Gallery, LOOKS } from './gallery/browser.mjs';
import { indexPage } from './gallery/index_page.mjs';
import { STATES } from './gallery/states.mjs';

const OUTPUT = path.resolve(import.meta.dirname, '../../target/gallery');
const README_PICTURES = path.resolve(import.meta.dirname, '../../docs/images');
const parts = process.argv.slice(2);
const states = STATES.filter(({ name }) => !parts.length || parts.some(part => name.includes(part)));

mkdirSync(OUTPUT, { recursive: true });
const gallery = await Gallery.open();
const shown = [];
try {
  for (const state of states) {
    const pictures = [];
    for (const look of LOOKS) {
      const file = `${state.name.replaceAll(/[^a-z]+/g, '-')}-${look.name.replace(' ', '-')}.png`;
      const faults = await gallery.visit(state, look, async page => {
        await page.screenshot({ path: path.join(OUTPUT, file) });
        if (state.readme && look.name === 'desktop dark')
          await page.screenshot({ path: path.join(README_PICTURES, `${state.readme}.jpg`), quality: 88 });
      });
      pictures.push({ look: look.name, file, faults });
      for (const fault of faults) console.log(`FAIL ${state.name}, ${look.name}: ${fault}`);
    }
    shown.push({ name: state.name, pictures });
  }
} finally {
  await gallery.close();
}
if (!parts.length) writeFileSync(path.join(OUTPUT, 'index.html'), indexPage(shown));
const faults = shown.flatMap(({ pictures }) => pictures.flatMap(picture => picture.faults));
console.log(`${shown.length} states, ${faults.length} faults: ${path.relative(process.cwd(), OUTPUT)}/index.html`);
process.exit(faults.length ? 1 : 0);
