// livekit-client in Chromium, and the server SDK for Node, for sdk.py.
import { createRequire } from 'node:module';
import path from 'node:path';
import { createInterface } from 'node:readline';

const require = createRequire(path.resolve(import.meta.dirname, '../../browser/package.json'));
const emit = message => console.log(JSON.stringify(message));
let browser;
let page;

async function call({ address, method, arguments: values, key, secret }) {
  const { AgentDispatchClient, RoomServiceClient } = require('livekit-server-sdk');
  const Client = method.includes('Dispatch') ? AgentDispatchClient : RoomServiceClient;
  const bytes = value => (value?.bytes ? new TextEncoder().encode(value.bytes) : value);
  try {
    return { body: (await new Client(`http://${address}`, key, secret)[method](...values.map(bytes))) ?? {} };
  } catch (error) {
    return { status: error.status, code: error.code, msg: error.message };
  }
}

async function inPage({ command, ...values }) {
  if (!page) {
    const { Browser } = await import('../../browser/lib/browser.mjs');
    browser = await Browser.open();
    ({ page } = await browser.page(browser.url, { policy: { only: 'udp' } }));
    await page.exposeFunction('emit', emit);
    await page.addScriptTag({ path: path.resolve(import.meta.dirname, 'page.js') });
  }
  const run = ([name, given]) => window.conformance[name](given).catch(error => ({ error: `${error.name}: ${error.message}` }));
  return (await page.evaluate(run, [command, values])) ?? null;
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  emit({ reply: await (request.command === 'call' ? call(request) : inPage(request)) });
}
await browser?.close();
process.exit(0);
