// baresip and Linphone dial in through Kamailio with the PIN of an invitation, and talk with the meeting page.
import assert from 'node:assert/strict';
import { Browser } from '../../lib/browser.mjs';
import { until } from '../../lib/check.mjs';
import { test } from '../../lib/fixtures.mjs';
import { download, inMeeting, logIn, newMeeting, lookAt, WITH_LOGIN } from '../../lib/meeting.mjs';
import { needProgram } from '../../lib/needs.mjs';
import { SdkProgram } from '../../lib/sdk_program.mjs';

const PAGE_HZ = 450;
const PHONES = [
  { number: '+491701111', kind: 'baresip', hz: 700 },
  { number: '+491702222', kind: 'linphone', hz: 1_100 },
];

function hum(frequency) {
  navigator.mediaDevices.getUserMedia = async () => {
    const context = new AudioContext();
    const tone = new OscillatorNode(context, { frequency });
    tone.start();
    return tone.connect(new GainNode(context, { gain: 0.25 })).connect(context.createMediaStreamDestination()).stream;
  };
}

/** The strongest frequency in a participant's sound. */
async function pitchOf(name) {
  const person = [...window.starling.room.remoteParticipants.values()].find(it => it.name === name);
  const track = person?.getTrackPublication('microphone')?.track?.mediaStreamTrack;
  if (!track) return 0;
  const context = new AudioContext();
  const analyser = context.createMediaStreamSource(new MediaStream([track])).connect(new AnalyserNode(context));
  await new Promise(resolve => setTimeout(resolve, 500));
  const bins = new Float32Array(analyser.frequencyBinCount);
  analyser.getFloatFrequencyData(bins);
  await context.close();
  return (bins.indexOf(Math.max(...bins)) * context.sampleRate) / analyser.fftSize;
}

async function invite(ada) {
  await logIn(ada);
  await newMeeting(ada, 'Board');
  await ada.getByLabel('Use a waiting room').uncheck();
  await ada.getByLabel('Set a date').check();
  await ada.getByLabel('Date and time').fill('2090-01-02T10:00');
  await ada.click('[data-control=save-meeting]');
  const [, link, spaced] = /(http\S+)\nJoin by phone: \+49 30 123456\nPIN: (.+)/.exec(await ada.inputValue('[name=invitation]'));
  const pin = spaced.replaceAll(' ', '');
  const file = String(await download(ada, () => ada.getByRole('link', { name: 'Add to calendar' }).click())).replaceAll('\r\n ', '');
  assert.ok(file.includes(`+49 30 123456\\,\\,${pin}`), file);
  return { link, pin };
}

async function tell(stage, ada, network, uri) {
  const use = (number, method, ...values) => network.do('use', { number, method, values });
  const talk = async ({ number, hz }) => {
    await use(number, 'hears', PAGE_HZ);
    await until(`the page hears ${number}`, async () => Math.abs((await ada.evaluate(pitchOf, `••• ${number.slice(-4)}`)) - hz) < 40);
  };
  const { link, pin } = await invite(ada);
  await ada.goto(`${link}?cam=0&name=Ada`);
  await ada.click('[data-control=join]');
  await inMeeting(ada);
  for (const phone of PHONES) {
    await network.do('add', phone);
    await use(phone.number, 'dial', uri);
    await use(phone.number, 'press', pin);
    await talk(phone);
  }
  await use(PHONES[0].number, 'hears', PHONES[1].hz);
  await use(PHONES[1].number, 'press', '*9');
  await ada.click('[data-control=people]');
  assert.deepEqual(await lookAt(stage, ada, 'callers'), []);

  await use(PHONES[0].number, 'command', 'hangup');
  await ada.locator('[data-control=invite]').first().click();
  for (const [number, text] of [
    ['+1900', 'start with'],
    ['+49486', '486 Busy Here'],
    [PHONES[0].number, 'was answered'],
  ]) {
    await ada.fill('[name=number]', number);
    await ada.click('[data-control=call]');
    await ada.getByText(text).waitFor();
  }
  await talk(PHONES[0]);
  assert.deepEqual(await lookAt(stage, ada, 'call-a-guest'), []);

  await ada.goto(new URL('/admin/telephone', link).href);
  await ada.request.post(new URL('/admin/api/v1/session', link).href, { data: { token: await network.do('admin_token') } });
  await ada.reload();
  for (const text of ['carrier: registered', 'the call has failed: 486 Busy Here']) await ada.getByText(text).waitFor();
  assert.deepEqual(await lookAt(stage, ada, 'admin-calls'), []);
}

test('phones dial in with the PIN of an invitation, and the host calls a guest', async ({ stage }) => {
  needProgram('kamailio');
  needProgram('baresip', 'baresip-core');
  needProgram('linphonec', 'linphone-cli');
  needProgram('nft', 'nftables');
  const network = new SdkProgram('python', 'telephony.telephone_network');
  let browser;
  try {
    const { address, number } = await network.do('join', { args: WITH_LOGIN });
    browser = await Browser.open([`--unsafely-treat-insecure-origin-as-secure=http://${address}`]);
    const { page } = await browser.page(`http://${address}/meet`, { init: `(${hum})(${PAGE_HZ})` });
    await tell(stage, page, network, number);
  } finally {
    await browser?.close();
    await network.do('close').finally(() => network.close());
  }
});
