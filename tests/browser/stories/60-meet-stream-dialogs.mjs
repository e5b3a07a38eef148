// The dialogs "Stream from OBS" and "Go live" with a watch page, against intercepted requests: what the page sends and shows.
import assert from 'node:assert/strict';
import { until } from '../lib/check.mjs';
import { inMeeting, joinMeeting, lookAt, openActivity } from '../lib/meeting.mjs';

const awaitValue = (page, name, value) => until(`${name} is ${value}`, async () => (await page.locator(`[name=${name}]`).inputValue()) === value);

async function streamFromObs(stage, page) {
  let [items, created, hasRtmp] = [[], 0, true];
  await page.route('**/twirp/livekit.Ingress/*', route => {
    const [method, request] = [route.request().url().split('/').pop(), route.request().postDataJSON()];
    if (method === 'ListIngress') return route.fulfill({ json: { items } });
    if (method === 'DeleteIngress') {
      items = items.filter(item => item.ingress_id !== request.ingress_id);
      return route.fulfill({ json: {} });
    }
    const isRtmp = request.input_type === 'RTMP_INPUT';
    if (isRtmp && !hasRtmp) return route.fulfill({ status: 412, json: { code: 'failed_precondition', msg: 'no RTMP port' } });
    created += 1;
    const url = isRtmp ? 'rtmp://meet.example.org/live' : 'https://meet.example.org/whip';
    items.push({ ...request, ingress_id: `IN_${created}`, stream_key: `key-${created}`, url, state: { status: 'ENDPOINT_INACTIVE' } });
    return route.fulfill({ json: items.at(-1) });
  });
  await openActivity(page, 'obs');
  await awaitValue(page, 'obs-key', 'key-1');
  assert.equal(items[0].room_name, stage.room);
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await page.click('[data-copy=obs-key]');
  await until('the key is copied', async () => (await page.evaluate(() => navigator.clipboard.readText())) === 'key-1');
  const problems = await lookAt(stage, page, 'obs');
  await page.keyboard.press('Escape');
  await openActivity(page, 'obs');
  items[0].state.status = 'ENDPOINT_PUBLISHING';
  await page.getByText('OBS is connected.').waitFor();
  assert.equal(created, 1, 'the ingress is reused');
  await page.getByLabel('Protocol').selectOption('WHIP_INPUT');
  await awaitValue(page, 'obs-token', 'key-2');
  await page.click('[data-control=reset-key]');
  await page.locator('dialog[open] .primary.danger').click();
  await awaitValue(page, 'obs-token', 'key-3');
  assert.equal(items.length, 1, 'both old keys are withdrawn');
  await page.keyboard.press('Escape');

  [items, hasRtmp] = [[], false];
  await openActivity(page, 'obs');
  await awaitValue(page, 'obs-token', 'key-4');
  assert.equal(await page.getByLabel('Protocol').isVisible(), false);
  await page.keyboard.press('Escape');
  return problems;
}

async function watchPage(stage, page) {
  const items = [];
  await page.route('**/twirp/livekit.Egress/*', route => {
    if (route.request().url().endsWith('ListEgress')) return route.fulfill({ json: { items } });
    items.push({ egress_id: 'EG_1', status: 'EGRESS_ACTIVE', segment_results: [{}], request: route.request().postDataJSON() });
    return route.fulfill({ json: items[0] });
  });
  await page.route('**/recordings/EG_1/links', route => route.fulfill({ json: { path: '/w/EG_1/link' } }));
  await openActivity(page, 'live');
  await page.getByLabel('Stream to').selectOption('watch');
  await page.click('[data-control=start-stream]');
  await awaitValue(page, 'watch-link', `${stage.node.url}/w/EG_1/link`);
  assert.deepEqual(items[0].request, { room_name: stage.room, layout: 'grid', segment_outputs: [{}] });
  await page.emulateMedia({ colorScheme: 'dark' });
  return lookAt(stage, page, 'watch-link');
}

export default {
  name: 'a host gets the key for OBS and the link to a watch page',
  modes: [null],
  async run(stage) {
    const page = await joinMeeting(stage, stage.node, 'Ada', { video: { roomAdmin: true, roomRecord: true }, mic: '0' });
    await inMeeting(page);
    assert.deepEqual([...(await streamFromObs(stage, page)), ...(await watchPage(stage, page))], []);
  },
};
