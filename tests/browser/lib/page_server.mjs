// Web server for the participants' pages, and the files that they load.
import { readFileSync } from 'node:fs';
import http from 'node:http';
import path from 'node:path';

const HERE = path.resolve(import.meta.dirname, '..');
const FILES = {
  '/': ['page/index.html', 'text/html'],
  '/client.js': ['page/client.js', 'text/javascript'],
  '/participant.js': ['page/participant.js', 'text/javascript'],
  '/e2ee.worker.js': ['node_modules/livekit-client/dist/livekit-client.e2ee.worker.js', 'text/javascript'],
  '/livekit-client.umd.js': ['node_modules/livekit-client/dist/livekit-client.umd.js', 'text/javascript'],
};

export class PageServer {
  #server;

  /** `more` are further files: URL paths with file and type. */
  static async open(more = {}) {
    const pages = new PageServer();
    const all = Object.entries({ ...FILES, ...more });
    const files = new Map(all.map(([url, [file, type]]) => [url, { body: readFileSync(path.resolve(HERE, file)), type }]));
    pages.#server = http.createServer((request, response) => {
      const file = files.get(request.url.split('?')[0]);
      if (!file) return response.writeHead(404).end();
      response.writeHead(200, { 'content-type': file.type }).end(file.body);
    });
    await new Promise(resolve => pages.#server.listen(0, '127.0.0.1', resolve));
    return pages;
  }

  get url() {
    return `http://127.0.0.1:${this.#server.address().port}/`;
  }

  close() {
    this.#server.close();
  }
}
