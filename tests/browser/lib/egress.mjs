// LiveKit's egress API.
import assert from 'node:assert/strict';
import { accessToken } from './token.mjs';

/** Request to LiveKit's egress API. */
export async function egress(node, method, request) {
  const token = accessToken({ room: '', identity: 'recorder', video: { roomRecord: true } });
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const response = await fetch(`${node.url}/twirp/livekit.Egress/${method}`, { method: 'POST', headers, body: JSON.stringify(request) });
  const answer = await response.json();
  assert.equal(response.status, 200, JSON.stringify(answer));
  return { answer, headers, token };
}
