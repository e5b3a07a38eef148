// Logins at a certified OpenID Connect provider, which sends names, addresses and groups only from UserInfo.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { Node } from '../../lib/node.mjs';
import { OpenIdProvider } from '../../lib/openid_provider.mjs';

const PHONE = { width: 390, height: 844 };
const SECRET = 'a-secret_with.all~kinds+of/characters:100% and a space';
const ACCOUNTS = {
  ada: { name: 'Ada Lovelace', email: 'ada@example.org', email_verified: true, groups: ['staff'] },
  eve: { name: 'Eve', email: 'eve@example.org', email_verified: false, groups: ['staff'] },
};
const CLIENTS = [
  { client_id: 'starling.example-1' },
  {
    client_id: 'signed',
    token_endpoint_auth_method: 'client_secret_post',
    id_token_signed_response_alg: 'HS256',
    userinfo_signed_response_alg: 'ES256',
  },
];

function startNode(provider, client, more) {
  const settings = { issuer: provider.issuer, client_id: client.client_id, client_secret: SECRET, scopes: '[openid, profile, email, groups]' };
  Object.assign(settings, { domains: '[example.org]', groups: '[staff]' }, more);
  const flags = Object.entries(settings).flatMap(([name, value]) => ['--set', `meetings.openid.${name}=${value}`]);
  return Node.open(['--set', 'meetings.access=login', ...flags]);
}

async function logIn(page, user) {
  await page.click('[data-control=openid]');
  await page.fill('[name=login]', user);
  await page.fill('[name=password]', 'any');
  await page.getByRole('button', { name: 'Sign-in' }).click();
  await page.getByRole('button', { name: 'Continue' }).click();
}

test('users log in at a certified OpenID Connect provider', async ({ stage }) => {
  const provider = await OpenIdProvider.listen();
  const nodes = [];
  try {
    nodes.push(await startNode(provider, CLIENTS[0]));
    const [strict] = nodes;
    const register = (client, index) => ({ ...client, client_secret: SECRET, redirect_uris: [`${nodes[index].url}/meet/login/callback`] });
    nodes.push(await startNode(provider, CLIENTS[1], { trust_email: true }));
    await provider.serve(CLIENTS.map(register), ACCOUNTS);
    const visit = async node => (await stage.open(`${node.url}/m/${stage.room}?cam=0&mic=0`, { viewport: PHONE })).page;

    // A user cancels at the provider, and then logs in with an unverified address.
    const page = await visit(strict);
    await page.click('[data-control=openid]');
    await page.getByRole('link', { name: 'Cancel' }).click();
    await page.getByRole('alert').getByText('Login failed').waitFor();
    await stage.screenshot(page, 'openid-failed');
    await logIn(page, 'eve');
    await page.getByRole('alert').getByText("Your account isn't allowed").waitFor();
    await stage.screenshot(page, 'openid-refused');
    assert.deepEqual(await accessibilityProblems(page), []);
    const colour = await page.getByRole('alert').evaluate(alert => getComputedStyle(alert).color);
    const [red, green, blue] = colour.match(/\d+/g).map(Number);
    assert.ok(red > green && red > blue, `the refusal is red, not ${colour}`);
    await until('the log has both causes', () => /access_denied.*email_verified is false/s.test(strict.log));

    // The provider still has Eve's session, and asks for an account all the same.
    await logIn(page, 'ada');
    await page.locator('[data-control=join]').waitFor();
    assert.equal(await page.getByLabel('Your name').inputValue(), 'Ada Lovelace');
    await page.click('[data-control=join]');
    await page.locator('[data-control=leave]').waitFor();
    assert.equal(await page.evaluate(() => window.starling.room.name), stage.room);

    // The other client has signed UserInfo responses, and its node trusts the provider's addresses.
    const trusted = await visit(nodes[1]);
    await logIn(trusted, 'eve');
    await trusted.locator('[data-control=join]').waitFor();
    assert.equal(await trusted.getByLabel('Your name').inputValue(), 'Eve');
    for (const node of nodes) assert.ok(!node.log.includes(SECRET), node.log);
  } catch (error) {
    error.stack += nodes.map(node => `\n--- node with a login\n${node.log}`).join('');
    throw error;
  } finally {
    provider.close();
    await Promise.all(nodes.map(node => node.stop()));
  }
});
