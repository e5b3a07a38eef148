// The server SDK for Node, for sdk.py.
import { createRequire } from 'node:module';
import path from 'node:path';
import { createInterface } from 'node:readline';

const require = createRequire(path.resolve(import.meta.dirname, '../../browser/package.json'));
const { AgentDispatchClient, RoomServiceClient } = require('livekit-server-sdk');

async function call({ url, method, arguments: values, key, secret }) {
  const Client = method.includes('Dispatch') ? AgentDispatchClient : RoomServiceClient;
  const bytes = value => (value?.bytes ? new TextEncoder().encode(value.bytes) : value);
  try {
    return { body: (await new Client(url, key, secret)[method](...values.map(bytes))) ?? {} };
  } catch (error) {
    return { status: error.status, code: error.code, msg: error.message };
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  console.log(JSON.stringify({ id: request.id, value: await call(request) }));
}
process.exit(0);
