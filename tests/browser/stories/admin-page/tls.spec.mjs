// Nodes behind TLS proxies with names of their own: the admin page survives the crash of its node, and the command
// line uses HTTPS.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { until } from '../../lib/check.mjs';
import { awaitMembers, withCluster } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { BINARY } from '../../lib/node.mjs';
import { Certificate, TlsFront } from '../../lib/tls.mjs';
import { accessToken } from '../../lib/token.mjs';

const NAMES = ['one', 'two'];
const ALIVE_AGAIN_MS = 3_000;

test('the admin page continues with another node behind TLS', { tag: '@timed' }, async ({ stage }) => {
  const certificate = new Certificate();
  const fronts = Object.fromEntries(await Promise.all(NAMES.map(async name => [name, await TlsFront.open(certificate)])));
  try {
    // Without development mode, so that the page has a login to keep.
    const flags = name => [
      '--set',
      'development=false',
      '--bind',
      '127.0.0.1',
      '--keys',
      'devkey: secret',
      '--set',
      "rtc.ips.includes=['127.0.0.0/8']",
      '--set',
      'cluster.bind=127.0.0.1',
      '--set',
      `admin.url=${fronts[name].url}`,
    ];
    await withCluster(NAMES, flags, async nodes => {
      nodes.forEach((node, index) => {
        fronts[NAMES[index]].target = Number(node.http().split(':').at(-1));
      });
      await awaitMembers(nodes, accessToken({ video: { roomJoin: false }, claims: { admin: 'viewer' } }));

      const listed = await promisify(execFile)(BINARY, ['node', 'list', '--dev', '--url', fronts.two.url], {
        env: { ...process.env, SSL_CERT_FILE: certificate.file },
      });
      assert.match(listed.stdout, /one .*serving[\s\S]*two \* +serving/);

      const { page } = await stage.open(`${fronts.one.url}/admin/`, { ignoreHTTPSErrors: true });
      await page.getByRole('button', { name: 'Use a token' }).click();
      await page.getByLabel('Token').fill(accessToken({ identity: 'ada', video: { roomJoin: false }, claims: { admin: 'operator' } }));
      await page.getByRole('button', { name: 'Log in' }).click();
      await page.getByText('Live from one').waitFor();
      await until('the page has a ticket', () => page.evaluate(() => window.starlingAdmin.ticket !== ''));
      process.kill(nodes[0].pid, 'SIGKILL');
      await until(
        'the page gets data from the other node',
        () => page.evaluate(() => document.querySelector('.source[data-phase=live]')?.textContent.includes('two')),
        ALIVE_AGAIN_MS,
        20,
      );
      await page.getByRole('link', { name: 'two', exact: true }).click();
      await page.getByRole('button', { name: 'Cordon', exact: true }).click();
      await page.getByText('Cordon: done').waitFor();
    });
  } finally {
    Object.values(fronts).forEach(front => front.close());
    certificate.remove();
  }
});
