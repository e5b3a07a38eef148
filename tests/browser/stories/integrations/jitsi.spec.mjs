// Jitsi's React SDK, and applications with their own copy of Jitsi's script, control a meeting that another person joins by a link.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { INTEGRATIONS, jitsiToken, withSite } from '../../lib/applications.mjs';
import { until } from '../../lib/check.mjs';
import { withCluster } from '../../lib/cluster.mjs';
import { forEachMode, test } from '../../lib/fixtures.mjs';
import { inMeeting } from '../../lib/meeting.mjs';
import { needBuilt, needVariable } from '../../lib/needs.mjs';
import { Certificate } from '../../lib/tls.mjs';

const EVENTS = `videoConferenceJoined videoConferenceLeft readyToClose participantJoined participantLeft participantRoleChanged errorOccurred
  audioMuteStatusChanged tileViewChanged filmstripDisplayChanged recordingStatusChanged toolbarButtonClicked`.split(/\s+/);

/** Runs in the application's page. */
function embed([domain, options, events]) {
  window.seen = [];
  const ready = api => {
    window.api = api;
    for (const name of events) api.on(name, detail => window.seen.push({ ...detail, name }));
    api.executeCommand('subject', 'Weekly <sync>');
  };
  if (window.mountReact) window.mountReact(domain, options, ready);
  else ready(new window.JitsiMeetExternalAPI(domain, { ...options, parentNode: document.querySelector('#meeting') }));
}

async function control(stage, node, site, script, roomName) {
  const { page } = await stage.open(site, { ignoreHTTPSErrors: true });
  await page.addScriptTag({ content: script });
  const jwt = jitsiToken({ room: roomName, context: { user: { name: 'Ada', id: '', avatar: '' } } });
  const configOverwrite = { prejoinPageEnabled: false, startWithVideoMuted: true, buttonsWithNotifyClick: ['chat'] };
  await page.evaluate(embed, [`localhost:${node.ports.https[0].split(':').at(-1)}`, { roomName, jwt, configOverwrite }, EVENTS]);
  const matches = wanted => event => Object.entries(wanted).every(([key, value]) => event[key] === value);
  const event = (name, detail) => until(name, async () => (await page.evaluate(() => window.seen)).find(matches({ name, ...detail })));
  const command = (...words) => page.evaluate(all => ((window.seen = []), window.api.executeCommand(...all)), words);
  const frame = page.frameLocator('iframe');
  const { id } = await event('videoConferenceJoined', { displayName: 'Ada', roomName });
  await event('participantRoleChanged', { id, role: 'moderator' });
  await event('audioMuteStatusChanged', { muted: false });
  await frame.getByRole('heading', { name: 'Weekly <sync>' }).waitFor();

  const fragment = '#config.startWithVideoMuted=true&userInfo.displayName="Bob"';
  const { page: bob } = await stage.open(`${node.url}/${roomName}?jwt=${jitsiToken({ room: 'another' })}${fragment}`);
  await bob.click('[data-control=join]');
  await bob.locator('.error', { hasText: 'link' }).waitFor();
  await bob.goto(`${node.url}/${roomName.toUpperCase()}/?jwt=${jitsiToken({ room: '*', context: '' })}${fragment}`);
  await bob.click('[data-control=join]');
  await inMeeting(bob);
  assert.doesNotMatch(bob.url(), /jwt/);
  await bob.reload();
  await inMeeting(bob);
  const guest = await event('participantJoined', { displayName: 'Bob' });
  await until('two people are counted', () => page.evaluate(() => window.api.getNumberOfParticipants() === 2));

  await page.evaluate(() => (window.seen = []));
  await page.frames()[1].evaluate(() => location.reload());
  await event('participantRoleChanged', { id, role: 'moderator' });
  await event('audioMuteStatusChanged', { muted: false });

  await command('toggleAudio');
  await event('audioMuteStatusChanged', { muted: true });
  assert.equal(await page.evaluate(() => window.api.isAudioMuted()), true);
  await command('displayName', 'Ada L.');
  await bob.locator('.tile', { hasText: 'Ada L.' }).locator('.tile-mic').waitFor();
  await command('avatarUrl', `${site}/avatar.svg`);
  await frame.locator('.portrait').waitFor();
  await command('toggleTileView');
  await event('tileViewChanged', { enabled: false });
  await command('toggleFilmStrip');
  await event('filmstripDisplayChanged', { visible: false });
  await until('one tile is left', async () => (await frame.locator('.tile').count()) === 1);
  await command('password', 'secret');
  await frame.getByText('No password was set').waitFor();
  if (stage.mode === 'react') {
    await event('errorOccurred');
    await frame.locator('[data-control=chat]').click();
    await event('toolbarButtonClicked', { key: 'chat' });
    await command('startRecording', { mode: 'file' });
    await event('recordingStatusChanged', { on: true });
    await command('stopRecording', 'file');
    await event('recordingStatusChanged', { on: false });
    await command('kickParticipant', guest.id);
  } else await bob.click('[data-control=leave]');
  await event('participantLeft', { id: guest.id });
  await page.setViewportSize({ width: 400, height: 304 });
  await until("Mattermost's small window has the controls", async () => (await frame.locator('[data-control=leave]').boundingBox()).y < 280);
  await stage.screenshot(page, 'jitsi-small');
  await command('hangup');
  for (const name of ['videoConferenceLeft', 'readyToClose']) await event(name);
}

forEachMode(['react', 'bundled'], mode => {
  const tag = mode === 'react' ? '@gate' : ['@release', '@jitsi-scripts'];

  test("applications control a meeting through Jitsi's frame", { tag }, async ({ stage }) => {
    const files =
      mode === 'react' ? [needBuilt('target/jitsi-react.js', '`npm run build` in tests/browser')] : needVariable('JITSI_SCRIPTS').split(':');
    const scripts = files.map(file => readFileSync(file, 'utf8'));
    const certificate = new Certificate();
    const tls = [`cert_file=${certificate.file}`, `key_file=${certificate.keyFile}`, 'port=0', 'redirect_port=0'].flatMap(setting => [
      '--set',
      `tls.${setting}`,
    ]);
    await withCluster(['one'], [...INTEGRATIONS, ...tls], async ([node]) => {
      for (const [index, script] of scripts.entries()) await withSite(site => control(stage, node, site, script, `WeeklySync${index}`));
    }).finally(() => certificate.remove());
  });
});
