// Four pages with shared assets. `npm run dev` forwards API requests to a node on port 7880.
import { svelte } from '@sveltejs/vite-plugin-svelte';
import type { Plugin } from 'vite';
import { defineConfig } from 'vitest/config';
import { excalidraw } from './vite-excalidraw.ts';

const NODE_ORIGIN = 'http://127.0.0.1:7880';
const proxy = {
  '/rtc': { target: NODE_ORIGIN, ws: true },
  '/meet/room': { target: NODE_ORIGIN },
  '/meet/join': { target: NODE_ORIGIN },
  '/meet/links': { target: NODE_ORIGIN },
  '/meet/login': { target: NODE_ORIGIN },
  '/meet/session': { target: NODE_ORIGIN },
  '/meet/token': { target: NODE_ORIGIN },
  '/admin/api': { target: NODE_ORIGIN, ws: true },
  '/files': { target: NODE_ORIGIN },
  '/recordings': { target: NODE_ORIGIN },
  '/hls': { target: NODE_ORIGIN },
  '/debug': { target: NODE_ORIGIN },
};

/** Compresses WebAssembly and what belongs to it, Excalidraw and PDF.js, to a third. The node sends these files with `content-encoding: gzip`. */
const compressAssets: Plugin = {
  name: 'compress-assets',
  apply: (_, { mode }) => mode === 'production',
  generateBundle: {
    // Vite completes the code of dynamic imports in the same step.
    order: 'post',
    async handler(_, bundle) {
      for (const file of Object.values(bundle)) {
        const isLarge = file.type === 'asset' ? /\.(bcmap|m?js|tflite|wasm)$|\/whiteboard-.*\.css$/.test(file.fileName) : ['pdf-pages', 'whiteboard'].includes(file.name);
        if (!isLarge) continue;
        const source = file.type === 'asset' ? (file.source as Uint8Array<ArrayBuffer>) : file.code;
        const compressed = new Blob([source]).stream().pipeThrough(new CompressionStream('gzip'));
        this.emitFile({ type: 'asset', fileName: `${file.fileName}.gz`, source: new Uint8Array(await new Response(compressed).arrayBuffer()) });
        delete bundle[file.fileName];
      }
    },
  },
};

export default defineConfig({
  // Relative, because the node may be below a path. It inserts the path into the pages themselves.
  base: './',
  plugins: [excalidraw(), svelte(), compressAssets],
  appType: 'mpa',
  build: {
    outDir: 'dist',
    assetsDir: 'assets',
    // Inlined assets are data: URLs, which the content security policy 'self' forbids.
    assetsInlineLimit: 0,
    // The LiveKit client and Excalidraw are most of the size, each in one file that browsers cache.
    chunkSizeWarningLimit: 1300,
    rollupOptions: {
      input: { meet: 'meet/index.html', admin: 'admin/index.html', watch: 'watch/index.html', live: 'live/index.html' },
      // React's packages have a directive for servers.
      onwarn: (warning, warn) => void (warning.code !== 'MODULE_LEVEL_DIRECTIVE' && warn(warning)),
    },
  },
  server: { proxy },
  preview: { proxy },
  test: { include: ['test/**/*.test.ts'], environment: 'node' },
});
