// Skips a story whose programs are missing. No story builds or installs one.
import { existsSync } from 'node:fs';
import path from 'node:path';
import { test } from '@playwright/test';

export const ROOT = path.resolve(import.meta.dirname, '../../..');

/** Skips the story unless `program` is a file, or is on the PATH. */
export function needProgram(program, debianPackage = program) {
  const isInstalled = process.env.PATH.split(path.delimiter).some(folder => existsSync(path.resolve(folder, program)));
  test.skip(!isInstalled, `needs ${program} (Debian package ${debianPackage})`);
}

export const needFirefox = () => needProgram(process.env.FIREFOX ?? 'firefox-esr', 'firefox-esr');

/** Returns the absolute path of a file that `builder` builds, or skips the story. `file` is relative to the repository. */
export function needBuilt(file, builder) {
  const absolute = path.resolve(ROOT, file);
  test.skip(!existsSync(absolute), `needs ${file}, which ${builder} builds`);
  return absolute;
}

/** Returns the path of a program of tests/go, or skips the story. */
export const needGo = name => needBuilt(`target/go-${name}`, 'Go');

/** Returns the value of an environment variable, or skips the story. */
export function needVariable(name) {
  test.skip(!process.env[name], `needs ${name}`);
  return process.env[name];
}
