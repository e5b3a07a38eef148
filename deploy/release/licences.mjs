// Prints the licences of everything that the binary contains: node deploy/release/licences.mjs, after `make ui`.
import { execSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const PAGES = join(ROOT, 'admin-ui');
const TARGETS = ['x86_64-unknown-linux-gnu', 'aarch64-unknown-linux-gnu'];
const LICENCE_FILE = /^(licen[cs]e|unlicense|copying|copyright|notice)(?!.*\.(rs|[cm]?js|ts|py|h|c)$)/i;
/** Folders of a crate that are not compiled into its library. */
const NOT_LINKED = /(^|\/)(tests?|testdata|examples|benches|docs?)\//;
/** npm packages whose published files include their dependencies, so that the bundler never opens those. */
const PREBUNDLED = ['livekit-client', 'pica'];

const read = path => readFileSync(path, 'utf8');
const heading = title => `${title}\n${'='.repeat(title.length)}`;

function fail(message) {
  console.error(message);
  process.exit(1);
}

function cargo(words) {
  const options = { cwd: ROOT, encoding: 'utf8', maxBuffer: Infinity, stdio: ['ignore', 'pipe', 'inherit'] };
  try {
    return execSync(`${process.env.CARGO || 'cargo'} ${words} --locked`, options);
  } catch {
    fail(`cargo ${words} failed`);
  }
}

/** Other projects' crates in the binary. `cargo metadata` alone would add those of macros, tests and the other programs of the workspace. */
function crates() {
  const targets = flag => TARGETS.map(target => `${flag} ${target}`).join(' ');
  const tree = cargo(`tree --package starling --edges normal,no-proc-macro --prefix none ${targets('--target')}`);
  const linked = new Set(tree.split('\n').map(line => line.split(' ', 2).join(' ')));
  const { packages } = JSON.parse(cargo(`metadata --format-version 1 ${targets('--filter-platform')}`));

  return packages
    .filter(crate => crate.source && linked.has(`${crate.name} v${crate.version}`))
    .map(crate => {
      const folder = dirname(crate.manifest_path);
      // Subfolders have the licences of the C libraries that a crate compiles.
      const files = readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter(entry => entry.isFile() && LICENCE_FILE.test(entry.name))
        .map(entry => relative(folder, join(entry.parentPath ?? entry.path, entry.name)))
        .filter(file => !NOT_LINKED.test(file));
      return { name: `${crate.name} ${crate.version}`, licence: crate.license, authors: crate.authors, source: crate.repository, folder, files };
    });
}

/** The folder of a dependency, by the rules of Node.js. */
function installed(name, from) {
  for (let folder = from; folder.startsWith(PAGES); folder = dirname(folder)) {
    const candidate = join(folder, 'node_modules', name);
    if (existsSync(candidate)) return candidate;
  }
  fail(`${name} is not installed: make ui`);
}

/** The npm packages of which the pages contain code, fonts or models. */
function npmPackages() {
  const list = join(PAGES, 'node_modules/.bundled.json');
  if (!existsSync(list)) fail('the web pages are not built: make ui');
  const manifest = folder => JSON.parse(read(join(folder, 'package.json')));

  const bundled = JSON.parse(read(list)).map(file => join(PAGES, file));
  const folders = new Set(bundled.map(file => file.match(/.*node_modules\/(@[^/]+\/)?[^/]+/)[0]));
  const included = new Set([...folders].filter(folder => PREBUNDLED.includes(manifest(folder).name)));
  for (const folder of included) {
    const names = Object.keys(manifest(folder).dependencies ?? {}).filter(name => !name.startsWith('@types/'));
    for (const name of names) included.add(installed(name, folder));
  }

  return [...new Set([...folders, ...included])].map(folder => {
    const { name, version, license, licenses, author, repository } = manifest(folder);
    // Fonts and WebAssembly have their licences beside them.
    const own = bundled.filter(file => file.startsWith(`${folder}/`) && !relative(folder, file).startsWith('node_modules/'));
    const files = [...new Set([folder, ...own.map(dirname)])].flatMap(place =>
      readdirSync(place)
        .filter(file => LICENCE_FILE.test(file))
        .map(file => relative(folder, join(place, file))),
    );
    const licence = license ?? licenses?.map(each => each.type).join(' OR ');
    return {
      name: `${name} ${version}`,
      licence,
      authors: author ? [author.name ?? author] : [],
      source: repository?.url ?? repository,
      folder,
      files,
    };
  });
}

/** One line for each part. It names the source, which the MPL demands, and the authors where no licence file does. */
function lines(parts) {
  const line = part => {
    if (!part.licence && part.files.length === 0) fail(`${part.name} names no licence`);
    const authors = part.files.length === 0 ? part.authors.join(', ') : '';
    return `${part.name}: ${[part.licence || 'see its text', authors, part.source].filter(Boolean).join('; ')}`;
  };
  return parts.map(line).join('\n');
}

/** Each licence text once, below the names of the files that have it. */
function texts(parts) {
  const byWords = new Map();
  for (const part of parts) {
    for (const file of part.files.toSorted()) {
      const text = read(join(part.folder, file)).replaceAll('\r', '').trimEnd();
      const words = text.trim().replace(/\s+/g, ' ');
      if (!byWords.has(words)) byWords.set(words, { text, names: [] });
      byWords.get(words).names.push(`${part.name}, ${file}`);
    }
  }
  const rule = '-'.repeat(100);
  return [...byWords.values()].map(({ text, names }) => [rule, ...names, rule, '', text].join('\n'));
}

/** In the same order on every machine, and without the copies that npm installs of one version. */
function sorted(parts) {
  const byName = new Map(parts.map(part => [part.name, part]));
  return [...byName.keys()].sort().map(name => byName.get(name));
}

const rust = sorted(crates());
const npm = sorted(npmPackages());
const starling = { name: 'Starling', folder: ROOT, files: ['LICENSE'] };
const sections = [
  'Starling is licensed under the Apache License, Version 2.0. Its binary contains the parts below.\n' +
    "A container image also has Debian's packages, whose licences are in its /usr/share/doc/*/copyright.",
  heading(`Rust crates (${rust.length})`),
  lines(rust),
  heading(`npm packages in the web pages (${npm.length})`),
  lines(npm),
  read(join(ROOT, 'deploy/release/other-parts.txt')).trimEnd(),
  heading('Licence texts'),
  ...texts([starling, ...rust, ...npm]),
];
console.log(sections.join('\n\n'));
