// A mock of OpenAI's endpoint for transcriptions, and a microphone that speaks. Nodes send only speech, and Chromium's fake microphone beeps.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { until } from './check.mjs';
import { inMeeting, joinMeeting, withMeeting } from './meeting.mjs';

const SENTENCE = readFileSync(new URL('../../speech/sentence.opus', import.meta.url)).toString('base64');

/** A page's `init`: its microphone repeats a sentence of 3 s, with pauses of 1 s. */
export const SPEAKING = `(${speak})('${SENTENCE}')`;

function speak(base64) {
  const original = navigator.mediaDevices?.getUserMedia.bind(navigator.mediaDevices);
  if (!original) return;
  navigator.mediaDevices.getUserMedia = async ({ audio, video }) => {
    const stream = video ? await original({ video }) : new MediaStream();
    if (!audio) return stream;
    const context = new AudioContext();
    const sentence = await context.decodeAudioData(Uint8Array.from(atob(base64), letter => letter.charCodeAt(0)).buffer);
    const padded = context.createBuffer(1, sentence.length + context.sampleRate, context.sampleRate);
    padded.copyToChannel(sentence.getChannelData(0), 0);
    const source = new AudioBufferSourceNode(context, { buffer: padded, loop: true });
    stream.addTrack(source.connect(context.createMediaStreamDestination()).stream.getAudioTracks()[0]);
    source.start();
    return stream;
  };
}

/**
 * Runs a story with an endpoint on loopback. `run` gets `{ args, answer, languages }`: the flags for nodes; the next text or HTTP status,
 * which the story may change; and the language of each request so far.
 */
export async function withTranscription(run) {
  const endpoint = { args: [], answer: 'He was not an ill-disposed young man.', languages: [] };
  const server = createServer(async (request, response) => {
    // A killed node leaves its request incomplete.
    const form = await buffer(request).catch(() => '');
    endpoint.languages.push(/name="language"\r\n\r\n(\w+)/.exec(form)?.[1]);
    response.writeHead(typeof endpoint.answer === 'number' ? endpoint.answer : 200).end(JSON.stringify({ text: endpoint.answer }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  endpoint.args = ['--set', `transcription.url=http://127.0.0.1:${server.address().port}/v1`];
  try {
    return await run(endpoint);
  } finally {
    server.close().closeAllConnections();
  }
}

/** Runs a story in which Bob speaks, and the host Ada reads captions. */
export const whileAdaReads = (stage, names, tell) =>
  withTranscription(endpoint =>
    withMeeting(stage, names, endpoint.args, async nodes => {
      const ada = await joinMeeting(stage, nodes[0], 'Ada', { mic: '0', video: { roomAdmin: true, roomRecord: true } });
      await inMeeting(ada);
      const bob = await joinMeeting(stage, nodes.at(-1), 'Bob', { init: SPEAKING });
      await inMeeting(bob);
      assert.equal(await bob.locator('.transcribed').count(), 0);
      await ada.click('[data-control=captions]');
      await bob.locator('.transcribed').waitFor();
      const captioned = (page, text) => {
        endpoint.answer = text;
        return until(`the caption "${text}"`, async () => (await page.locator('.caption').allInnerTexts()).includes(`Bob\n${text}`));
      };
      await tell({ nodes, endpoint, ada, bob, captioned });
    }),
  );
