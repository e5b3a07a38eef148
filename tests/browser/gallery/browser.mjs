// Opens the states of the gallery in Chromium. The pages are a demo build, whose server answers like a node.
import { existsSync, readFileSync } from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import { accessibilityProblems } from '../lib/axe.mjs';
import { Browser } from '../lib/browser.mjs';
import { SNAPSHOT } from './replies.mjs';

const PAGES = path.resolve(import.meta.dirname, '../../../admin-ui/dist-demo');
const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.mjs': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml' };
/** Time for the demo's videos and texts, milliseconds. */
const SETTLE_MS = 400;
const DESKTOP = { width: 1280, height: 720 };
const PHONE = { width: 390, height: 844 };

export const LOOKS = [
  { name: 'desktop light', viewport: DESKTOP, colorScheme: 'light' },
  { name: 'desktop dark', viewport: DESKTOP, colorScheme: 'dark' },
  { name: 'phone light', viewport: PHONE, colorScheme: 'light' },
  { name: 'phone dark', viewport: PHONE, colorScheme: 'dark' },
];

export class Gallery {
  #browser;
  #server;

  static async open() {
    if (!existsSync(PAGES)) throw new Error(`${PAGES} is missing: run npm run build:demo in admin-ui`);
    const gallery = new Gallery();
    gallery.#server = http.createServer((request, response) => answer(request.url.split('?')[0], response));
    await new Promise(resolve => gallery.#server.listen(0, '127.0.0.1', resolve));
    gallery.#browser = await Browser.open();
    return gallery;
  }

  /** Brings a page into the state and calls `look` with it, if given; returns its faults. */
  async visit({ open, replies = {}, snapshot = SNAPSHOT, init, act, turned }, { viewport: usual, colorScheme }, look) {
    const viewport = turned ? { width: usual.height, height: usual.width } : usual;
    const { context, page, lines } = await this.#browser.page('about:blank', { viewport, colorScheme, init });
    try {
      await page.route(
        url => url.pathname in replies,
        route => {
          if (route.request().isNavigationRequest()) return route.fallback();
          const reply = replies[new URL(route.request().url()).pathname];
          return Array.isArray(reply) ? route.fulfill({ status: reply[0], body: reply[1] }) : route.fulfill({ json: reply });
        },
      );
      await page.routeWebSocket(/\/admin\/api\/v1\/live/, socket => {
        socket.send(JSON.stringify(snapshot));
        setInterval(() => socket.send('{"type":"alive"}'), 1_000).unref();
      });
      await page.goto(`http://127.0.0.1:${this.#server.address().port}${open}`);
      await page.waitForTimeout(SETTLE_MS);
      await act?.(page);
      await page.waitForTimeout(SETTLE_MS);
      await look?.(page);
      const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
      return [
        ...(await accessibilityProblems(page)),
        ...(wide > 0 ? [`the page is ${wide} px wider than the screen`] : []),
        ...lines.filter(line => line.startsWith('pageerror')),
      ];
    } catch (error) {
      return [error.message.split('\n')[0]];
    } finally {
      await context.close();
    }
  }

  async close() {
    this.#server.close();
    await this.#browser.close();
  }
}

/** Serves a page or one of its files. Nodes insert the absolute address of the files too. */
function answer(url, response) {
  const isPage = /^\/(meet|m|p|r|w|admin)(\/|$)/.test(url) && !/^\/(admin\/api|meet\/(?!check).)/.test(url);
  const folder = { admin: 'admin', p: 'past', r: 'watch', w: 'live' }[url.split('/')[1]] ?? 'meet';
  const file = path.join(PAGES, isPage ? `${folder}/index.html` : path.normalize(url));
  const stored = [file, `${file}.gz`].find(existsSync);
  if (!stored || !path.extname(file)) return response.writeHead(404).end();
  const body = readFileSync(stored);
  const encoding = stored === file ? {} : { 'content-encoding': 'gzip' };
  response.writeHead(200, { 'content-type': TYPES[path.extname(file)] ?? 'application/octet-stream', ...encoding });
  response.end(isPage ? body.toString().replaceAll('"../assets/', '"/assets/') : body);
}
