// Five pages with shared assets. `npm run dev` forwards API requests to a node on port 7880.
import { svelte } from '@sveltejs/vite-plugin-svelte';
import type { Plugin, Rollup } from 'vite';
import { defineConfig } from 'vitest/config';
import { excalidraw } from './vite-excalidraw.ts';
import { languageFiles } from './vite-languages.ts';

const NODE_ORIGIN = 'http://127.0.0.1:7880';
const proxy = {
  '/rtc': { target: NODE_ORIGIN, ws: true },
  '/meet/room': { target: NODE_ORIGIN },
  '/meet/join': { target: NODE_ORIGIN },
  '/meet/languages': { target: NODE_ORIGIN },
  '/meet/links': { target: NODE_ORIGIN },
  '/meet/live': { target: NODE_ORIGIN },
  '/meet/login': { target: NODE_ORIGIN },
  '/meet/logo': { target: NODE_ORIGIN },
  '/meet/meetings': { target: NODE_ORIGIN },
  '/meet/exists': { target: NODE_ORIGIN },
  '/meet/past': { target: NODE_ORIGIN },
  '/meet/recordings': { target: NODE_ORIGIN },
  '/meet/session': { target: NODE_ORIGIN },
  '/meet/token': { target: NODE_ORIGIN },
  '/meet/welcome': { target: NODE_ORIGIN },
  '/admin/api': { target: NODE_ORIGIN, ws: true },
  '/files': { target: NODE_ORIGIN },
  '/recordings': { target: NODE_ORIGIN },
  '/hls': { target: NODE_ORIGIN },
  '/debug': { target: NODE_ORIGIN },
};

/** Files that are compressed already, and the pages, which the node changes before it sends them. */
const SENT_AS_BUILT = /\.(avif|gif|html|jpe?g|mp3|ogg|opus|png|webp|woff2?)$/;
/** Files that also get a copy in Brotli. Copies of WebAssembly, models, PDF.js and Excalidraw would add megabytes to the binary. */
const WITH_BROTLI = /^assets\/(?!pdf|vision_wasm|whiteboard)[^/]*\.(css|js|svg)$/;
/** Level 11 saves 7 %, but for all files it would take longer than the rest of the build. The first screen is worth it. */
function firstScreenFiles(bundle: Rollup.OutputBundle): string[] {
  const entry = Object.values(bundle).find((file) => file.type === 'chunk' && file.isEntry && file.name === 'meet');
  const scripts = entry?.type === 'chunk' ? [entry.fileName, ...entry.imports] : [];
  const styles = Object.keys(bundle).filter((name) => name.endsWith('.css') && !name.startsWith('assets/board'));
  const languages = Object.values(bundle).filter((file) => file.type === 'chunk' && file.facadeModuleId?.includes('/src/meet/text/'));
  return [...scripts, ...styles, ...languages.map((file) => file.fileName)];
}

/** Loads a module of Node.js, whose types the pages' sources must not see. */
const nodeModule = (name: string) => import(/* @vite-ignore */ `node:${name}`);

/** Replaces the built files by `NAME.gz`, and adds `NAME.br` to some. The node selects one by `Accept-Encoding`, or decompresses. */
const compressAssets: Plugin = {
  name: 'compress-assets',
  apply: (_, { mode }) => mode === 'production',
  async writeBundle({ dir }, bundle) {
    const [fs, util, zlib] = await Promise.all(['fs/promises', 'util', 'zlib'].map(nodeModule));
    const firstScreen = firstScreenFiles(bundle);
    const compress = async (name: string): Promise<void> => {
      const brotliOptions = { params: { [zlib.constants.BROTLI_PARAM_QUALITY]: firstScreen.includes(name) ? 11 : 9 } };
      const path = `${dir}/${name}`;
      const content = await fs.readFile(path);
      await fs.writeFile(`${path}.gz`, await util.promisify(zlib.gzip)(content));
      if (WITH_BROTLI.test(name)) await fs.writeFile(`${path}.br`, await util.promisify(zlib.brotliCompress)(content, brotliOptions));
      // Applications and tests also read the embedding script from the folder.
      if (name in bundle) await fs.rm(path);
    };
    const names = [...Object.keys(bundle), 'meet/embed.js', 'meet/embed.d.ts', 'meet/external_api.js'];
    await Promise.all(names.filter((name) => !SENT_AS_BUILT.test(name)).map(compress));
  },
};

/** Writes the files of npm packages that the pages contain to `node_modules/.bundled.json`, for the list of licences of a release. */
const listBundledFiles: Plugin = {
  name: 'list-bundled-files',
  apply: (_, { mode }) => mode === 'production',
  async writeBundle(_, bundle) {
    const fs = await nodeModule('fs/promises');
    const sources = Object.values(bundle).flatMap((file) => (file.type === 'chunk' ? file.moduleIds : file.originalFileNames));
    const files = sources.flatMap((source) => source.match(/node_modules\/[^?]+/) ?? []);
    await fs.writeFile('node_modules/.bundled.json', JSON.stringify([...new Set(files)].sort()));
  },
};

export default defineConfig({
  // Relative, because the node may be below a path. It inserts the path into the pages themselves.
  base: './',
  plugins: [excalidraw(), svelte({ compilerOptions: { runes: true, discloseVersion: false } }), languageFiles, compressAssets, listBundledFiles],
  appType: 'mpa',
  build: {
    outDir: 'dist',
    assetsDir: 'assets',
    // Inlined assets are data: URLs, which the content security policy 'self' forbids.
    assetsInlineLimit: 0,
    // The LiveKit client and Excalidraw are most of the size, each in one file that browsers cache.
    chunkSizeWarningLimit: 1300,
    // The report would compress every file a second time.
    reportCompressedSize: false,
    rollupOptions: {
      input: { meet: 'meet/index.html', admin: 'admin/index.html', watch: 'watch/index.html', live: 'live/index.html', past: 'past/index.html' },
      // React's packages have a directive for servers.
      onwarn: (warning, warn) => void (warning.code !== 'MODULE_LEVEL_DIRECTIVE' && warn(warning)),
    },
  },
  server: { proxy },
  preview: { proxy },
  test: { include: ['test/**/*.test.ts'], environment: 'node' },
});
