// The admin page with a room on three nodes: it is one room, whose page shows the traffic of its trunks and moves its parts.
import assert from 'node:assert/strict';
import { until } from '../../lib/check.mjs';
import { getAdmin, moveRoom } from '../../lib/cluster.mjs';
import { test } from '../../lib/fixtures.mjs';
import { lookAt, withMeeting } from '../../lib/meeting.mjs';

const NODES = ['one', 'two', 'three'];
const PEOPLE = ['ada', 'bob', 'cem'];

const rows = (page, table) =>
  page
    .getByLabel(table, { exact: true })
    .locator('tbody tr')
    .evaluateAll(all => all.map(row => [...row.cells].map(cell => cell.textContent.trim())));

test.use({ mode: 'subrooms' });

test('the admin page shows the nodes and trunks of a large room', { tag: '@timed' }, ({ stage }) =>
  withMeeting(stage, NODES, [], async nodes => {
    const people = [];
    for (const [index, name] of PEOPLE.entries()) people.push(await stage.join(name, { url: nodes[index].ws }));
    const { parts } = await getAdmin(nodes[0], `rooms/${stage.room}`);
    for (const [index, part] of parts.entries()) await moveRoom(nodes[0], part.name, NODES[index]);
    for (const person of people) await person.do(me => me.publishTone(440, 0.3));
    await people[0].do(me => me.publishCamera());
    await people[2].decodes('ada', 'camera', 20);

    const { page } = await stage.open(`${nodes[1].url}/admin/rooms`);
    await page.getByRole('link', { name: stage.room }).waitFor();
    assert.doesNotMatch(await page.locator('main').innerText(), /SR_/);
    await page.getByRole('link', { name: stage.room }).click();
    await until('all six trunks have traffic', async () => {
      const trunks = await rows(page, 'Trunks');
      return trunks.filter(([, , state, traffic]) => state === 'up' && Number.parseFloat(traffic) > 0).length === 6;
    });
    assert.deepEqual((await rows(page, 'Participants')).map(([identity]) => identity).sort(), PEOPLE);
    await until('each participant has an upstream', async () => (await rows(page, 'Participants')).every(row => Number.parseFloat(row[5]) > 0));
    const problems = await lookAt(stage, page, 'admin-subrooms');
    await page.setViewportSize({ width: 1440, height: 1600 });
    await stage.screenshot(page, 'admin-subrooms-whole');

    await page.getByLabel('Move to').selectOption('one');
    await page.getByRole('button', { name: `Move ${parts[2].id}` }).click();
    await until('the subroom has moved', async () => (await rows(page, 'Root and subrooms')).map(row => row[1]).join() === 'one,two,one');
    await page.goto(`${nodes[1].url}/admin/`);
    await until('the topology has three parts', async () => (await page.locator('.cell').count()) === 3);
    problems.push(...(await lookAt(stage, page, 'admin-subrooms-topology')));
    assert.deepEqual(problems, []);
  }),
);
