// Captions from a browser that recognises speech on the device, and from an agent.
import assert from 'node:assert/strict';
import { accessibilityProblems } from '../../lib/axe.mjs';
import { until } from '../../lib/check.mjs';
import { speechRecognition } from '../../lib/devices.mjs';
import { test } from '../../lib/fixtures.mjs';
import { onThreeNodes } from '../../lib/meeting.mjs';

const captions = page => page.locator('.caption').allInnerTexts();

test('captions come from the browsers of speakers and from agents', ({ stage }) =>
  onThreeNodes(stage, async ({ nodes, join }) => {
    const isListening = page => page.evaluate(() => window.isListening());
    const ada = await join('Ada');
    await ada.keyboard.press('Control+Alt+k');
    await ada.getByText('No captions yet').waitFor();

    // Bob joins later, and does not read captions.
    const bob = await join('Bob', { init: speechRecognition });
    await until("Bob's browser listens", () => isListening(bob));
    await bob.evaluate(() => window.hear('Good mor', false));
    await ada.getByText('Good mor', { exact: true }).waitFor();
    await bob.evaluate(() => window.hear('Good morning, <b>नमस्ते</b>, صباح الخير', true));
    await until(
      'the final result replaces the interim one',
      async () => (await captions(ada)).join() === 'Bob\nGood morning, <b>नमस्ते</b>, صباح الخير',
    );
    const cem = await join('Cem', { mic: '0' });
    await cem.keyboard.press('Control+Alt+k');
    await until('a late joiner gets captions too', async () => {
      await bob.evaluate(() => window.hear('Hello, Cem', false));
      return (await captions(cem)).includes('Bob\nHello, Cem');
    });
    await cem.keyboard.press('Control+Alt+k');
    assert.deepEqual(await accessibilityProblems(ada), []);
    await stage.screenshot(ada, 'meet-captions');
    await bob.keyboard.press('Control+d');
    await until("a muted participant's browser does not listen", async () => !(await isListening(bob)));
    await bob.keyboard.press('Control+d');
    await until("Bob's browser listens again", () => isListening(bob));

    const agent = await stage.python('agent', { url: nodes[2].ws, claims: { kind: 'agent' } });
    const track = await bob.evaluate(() => [...window.starling.room.localParticipant.audioTrackPublications.values()][0].trackSid);
    await agent.do('transcribe', { identity: 'bob', track, texts: ['We', 'We begin', 'We begin now.'] });
    await until(
      "the agent's text appears once",
      async () => (await captions(ada)).filter(text => text.includes('We')).join() === 'Bob\nWe begin now.',
    );
    await until("Bob's browser leaves it to the agent", async () => !(await isListening(bob)));
    await agent.do('leave');
    await until("Bob's browser continues", () => isListening(bob));

    await ada.keyboard.press('Control+Alt+k');
    await until('nobody reads captions', async () => !(await isListening(bob)));
    await ada.keyboard.press('Control+Alt+k');
    await ada.reload();
    await ada.getByText('No captions yet').waitFor();
  }));
