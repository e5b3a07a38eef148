// A node without HTTPS serves TURN on the ports of LiveKit's section `turn`.
import assert from 'node:assert/strict';
import { Browser } from '../../lib/browser.mjs';
import { test } from '../../lib/fixtures.mjs';
import { Node } from '../../lib/node.mjs';
import { reservePorts } from '../../lib/ports.mjs';
import { Certificate } from '../../lib/tls.mjs';

test.use({ mode: 'v1' });

test('clients that use only relays meet over turn.udp_port and turn.tls_port', { tag: '@gate' }, async ({ stage }) => {
  const certificate = new Certificate();
  const port = reservePorts();
  const settings = {
    enabled: true,
    udp_port: port,
    tls_port: port,
    domain: 'localhost',
    cert_file: certificate.file,
    key_file: certificate.keyFile,
  };
  const node = await Node.start(Object.entries(settings).flatMap(([name, value]) => ['--set', `turn.${name}=${value}`]));
  const browser = await Browser.open([certificate.flag]);
  try {
    const ada = await stage.join('ada', { url: node.ws, browser, policy: { relay: 'udp' } });
    const bob = await stage.join('bob', { url: node.ws, browser, policy: { relay: 'tcp', relayPort: port } });
    for (const participant of [ada, bob]) await participant.do(me => me.publishTone(440, 0.3));
    await bob.hears('ada');
    await ada.hears('bob');
    for (const participant of [ada, bob]) {
      const { paths } = await participant.do(me => me.stats());
      assert.ok(paths.length && paths.every(path => path.localType === 'relay'), JSON.stringify(paths));
    }
  } finally {
    await browser.close();
    await node.stop();
    certificate.remove();
  }
});
