// Applications that use the interfaces of BigBlueButton and Jitsi.
import assert from 'node:assert/strict';
import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';

export const SECRET = 'shared-secret-of-the-school';
const JITSI_SECRET = 'secret-of-the-chat';
export const INTEGRATIONS = ['--set', `integrations.bigbluebutton={school: ${SECRET}}`, '--set', `integrations.jitsi={chat: ${JITSI_SECRET}}`];
const AVATAR =
  '<svg xmlns="http://www.w3.org/2000/svg" width="64" height="64"><path d="M0 0h64v64H0" fill="teal"/><circle cx="32" cy="32" r="14" fill="gold"/></svg>';

export function signedUrl(node, call, parameters) {
  const query = new URLSearchParams(parameters);
  return `${node.url}/bigbluebutton/api/${call}?${query}&checksum=${createHash('sha256').update(`${call}${query}${SECRET}`).digest('hex')}`;
}

export async function callApi(node, call, parameters, body) {
  const answer = await (await fetch(signedUrl(node, call, parameters), body && { method: 'POST', body })).text();
  assert.match(answer, /SUCCESS/);
  return answer;
}

export function jitsiToken(claims) {
  const parts = [{ alg: 'HS256' }, { iss: 'chat', aud: ['chat'], sub: '*', exp: Math.floor(Date.now() / 1000) + 1800, ...claims }];
  const text = parts.map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${createHmac('sha256', JITSI_SECRET).update(text).digest('base64url')}`;
}

/** Runs `use` with the URL of a site that has `/avatar.svg`, and an empty page at every other path. */
export async function withSite(use) {
  const server = http.createServer(({ url }, response) => {
    const [type, body] =
      url === '/avatar.svg' ? ['image/svg+xml', AVATAR] : ['text/html', '<!doctype html><div id="meeting" style="height: 95vh"></div>'];
    response.writeHead(200, { 'content-type': type }).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return use(`http://127.0.0.1:${server.address().port}`).finally(() => server.close());
}
