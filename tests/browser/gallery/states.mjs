// The states of both pages that the gallery shows. To add one, add a line:
//   name     title in the gallery and name of the pictures
//   open     address; admin-ui/src/meet/demo.ts describes the parameters of `?demo=`
//   replies  responses of the node by path, as JSON, or as [status, text]; others are 404
//   snapshot first message of the admin page's live stream, if not that of three nodes
//   init     runs in the page before its scripts
//   act      brings the page into the state
//   turned   true: the phone is held sideways, and an upright tablet replaces the desktop
//   quick    true: part of the story `92-gallery`, in the dark theme on a phone
//   readme   name of a picture in docs/images, which the desktop's dark theme renews
import { allowDevices, pluggableDevices, unplug } from '../lib/devices.mjs';
import { BLUE, presentPdf, RED } from '../lib/pdf.mjs';
import { playVideo } from '../lib/video_file.mjs';
import { KEPT, NEXT_START, OWN_MEETINGS, PAST_MEETING } from './own_meetings.mjs';
import { admin, FAILED_MOVE, LARGE_ROOM, loggedOut, SIX_NODES, SIX_NODES_REPLIES, TROUBLED, UNEVEN } from './replies.mjs';

const press = key => page => page.keyboard.press(key);
const wait = ms => page => page.waitForTimeout(ms);
/** Waits for the camera's picture. */
const preview = page => page.locator('.preview.playing').waitFor();
const click = name => page => page.click(`[data-control=${name}]:visible`);
const button = name => page => page.getByRole('button', { name }).click();
const steps = (first, second) => page => first(page).then(() => second(page));
/** Opens a button that phones have in the menu "More". */
const clickMore = name => async page => {
  const more = page.locator('[data-control=more]');
  if (await more.isVisible()) await more.click();
  await page.click(`[data-control=${name}]`);
};

/** Opens an entry of the menu "Activities". */
const activity = name => async page => {
  await page.keyboard.press('Control+Alt+a');
  await page.click(`[data-item=${name}]`);
};

/** `GET /meet/session` of a node on which people need a link or a login. */
const entry = (problem, more) => ({ '/meet/session': { access: 'link', passwords: true, openid: false, user: null, problem, ...more } });

const LINKS = { privacy_url: 'https://example.org/privacy', imprint_url: 'https://example.org/imprint', help_url: 'https://example.org/help' };

/** The start page of a user, with the name and colour of a school. */
const MINE = {
  ...entry(null, { user: 'ada', brand: { name: 'Northfield School', logo: null, color: '#1fb58f', ...LINKS } }),
  ...OWN_MEETINGS,
};

const ofMeeting = (title, name) => steps(button(`More options for ${title}`), page => page.getByRole('menuitem', { name }).click());

const PLAYER = '/r/EG_demo/aMo5MAJOoCJRk1c8h2vXbA';
const recording = status => ({
  '/recordings/EG_demo/status': { room: 'weekly-sync', status, percent: 40, details: '', started_at: 1_790_000_000_000, bytes: 48_000_000 },
});
const TRANSCRIBED = {
  '/recordings/EG_demo/status': { ...recording('EGRESS_COMPLETE')['/recordings/EG_demo/status'], transcript: 'partial' },
  '/recordings/EG_demo/transcript.json': {
    cues: [
      { name: 'Ada Lovelace', start: 0, end: 4, text: 'Good morning! Can everybody see my screen?' },
      { name: 'Ada Lovelace', start: 5, end: 9, text: 'Before we begin, I would like to hear how far the translations are.' },
      { name: 'محمد', start: 31, end: 34, text: 'صباح الخير، الترجمة جاهزة.' },
    ],
    missing: [{ name: 'Grace Hopper', start: 10, end: 30, reason: 'timeout' }],
  },
};

export const STATES = [
  // Before the meeting
  { name: 'start', open: '/meet?name=Ada', replies: entry(null, { access: 'open' }), act: preview, quick: true },
  { name: 'start with a token', open: '/meet', act: preview },
  { name: 'devices blocked', open: '/meet', init: pluggableDevices, act: steps(preview, page => allowDevices(page, false)) },
  { name: 'device unplugged', open: '/meet', init: pluggableDevices, act: steps(preview, page => unplug(page, 'USB camera')) },
  { name: 'start with a link', open: '/m/weekly-board/abc', replies: entry(null), act: preview },
  { name: 'start, recorded', open: '/m/weekly-board/abc', replies: { ...entry(null), '/meet/live': { recording: true, live: true } }, act: preview },
  { name: 'my meetings', open: '/meet', replies: MINE, quick: true },
  { name: 'my meetings, none yet', open: '/meet', replies: { ...MINE, '/meet/meetings': { meetings: [] }, '/meet/past': { past: [] } } },
  { name: 'new meeting', open: '/meet', replies: MINE, act: click('new-meeting') },
  {
    name: 'new encrypted meeting',
    open: '/meet',
    replies: MINE,
    act: async page => {
      await click('new-meeting')(page);
      await page.getByText('More settings').click();
      await page.getByLabel('End-to-end encryption').check();
    },
  },
  {
    name: 'key missing',
    open: '/m/weekly-board/abc',
    replies: entry(null, { title: 'Weekly board', key_check: '0'.repeat(32) }),
    act: page => page.getByText('This meeting is encrypted').waitFor(),
  },
  {
    name: 'connection check',
    open: '/meet/check',
    replies: { ...MINE, '/meet/check': [404, ''] },
    act: steps(click('start-check'), page => page.getByText('Speaker:').waitFor()),
  },
  { name: 'meeting with a date', open: '/meet', replies: MINE, act: ofMeeting('Maths 7B', 'Settings') },
  { name: 'invitation to a webinar', open: '/meet', replies: MINE, act: ofMeeting('Open day', 'Invitation') },
  {
    name: 'no such meeting',
    open: '/meet',
    replies: { ...MINE, '/meet/exists': { exists: false } },
    act: steps(page => page.fill('[name=room]', 'maths'), click('join-by-name')),
  },
  {
    name: 'start of a scheduled meeting',
    open: '/m/maths/abc',
    replies: entry(null, { title: 'Maths 7B', next_start: NEXT_START, calendar: true, kept: KEPT }),
    act: preview,
  },
  {
    name: 'watch page before a webinar',
    open: '/w/day/abc',
    replies: { '/meet/meetings/day/stream': { title: 'Open day', next_start: NEXT_START } },
  },
  { name: 'past meeting', open: '/p/maths/RM_a', replies: PAST_MEETING, quick: true },
  { name: 'past meeting, shared', open: '/p/maths/RM_a', replies: PAST_MEETING, act: click('share-past') },
  { name: 'past meeting, deleted', open: '/p/maths/RM_a/abc' },
  { name: 'login', open: '/meet', replies: entry('login_required', { access: 'login', openid: true }), quick: true },
  { name: 'login of hosts', open: '/meet', replies: entry('link_required') },
  { name: 'link needed', open: '/m/weekly-board', replies: entry('link_required') },
  { name: 'link expired', open: '/m/weekly-board/abc', replies: entry('link_expired', { passwords: false }) },
  {
    name: 'room full',
    open: '/meet?room=all-hands&name=Ada',
    replies: { ...entry(null, { access: 'open' }), '/meet/join': [429, 'the room is full'] },
    act: async page => {
      await preview(page);
      await click('join')(page);
      await page.getByText('This room is full').waitFor();
    },
  },
  { name: 'waiting for a host', open: '/meet?demo=1&admission=waiting' },
  { name: 'waiting for the host to come', open: '/meet?demo=1&admission=host' },
  { name: 'waiting without a host', open: '/meet?demo=1&admission=waiting&stranded=1' },
  { name: 'meeting locked', open: '/meet?demo=1&admission=locked' },

  // In the meeting
  { name: 'alone', open: '/meet?demo=1' },
  { name: 'two', open: '/meet?demo=2' },
  { name: 'two, turned', open: '/meet?demo=2', turned: true },
  { name: 'encrypted', open: '/meet?demo=4&encrypted=1&host=1' },
  { name: 'security code', open: '/meet?demo=2&encrypted=1', act: click('encryption') },
  { name: 'cut off', open: '/meet?demo=4&link=signal&media=0', act: page => page.locator('[data-tone=danger].banner').waitFor() },
  { name: 'poor line', open: '/meet?demo=2&poor=1', act: page => page.locator('[data-card=connection]').waitFor() },
  { name: 'saving data', open: '/meet?demo=4&poor=1', act: button('Save data') },
  { name: 'guests wait without a host', open: '/meet?demo=4&stranded=2' },
  { name: 'people with guests who wait', open: '/meet?demo=5&host=1&waiting=2&namesakes=1', act: click('people') },
  { name: 'last host leaves', open: '/meet?demo=4&host=1', act: click('leave') },
  { name: 'six', open: '/meet?demo=6' },
  { name: 'many with pages', open: '/meet?demo=60' },
  {
    name: 'second page',
    open: '/meet?demo=60',
    act: async page => {
      await button('Next page')(page);
      await page.getByText(/^2 of /).waitFor();
    },
  },
  { name: 'tablet and turned phone', open: '/meet?demo=6', turned: true },
  { name: 'spotlight', open: '/meet?demo=6&spotlight=2' },
  { name: 'shared screen', open: '/meet?demo=6&screen=1' },
  { name: 'shared screen, turned', open: '/meet?demo=6&screen=1&recording=on', turned: true },
  { name: 'full screen', open: '/meet?demo=6&screen=1&recording=on', act: steps(button('Full screen'), button('Zoom in')) },
  { name: 'device picker', open: '/meet?demo=4&host=1&recording=on', act: page => page.viewportSize().width >= 600 && button('Audio devices')(page) },
  { name: 'notice above a dialog', open: '/meet?demo=2&link=signal', act: clickMore('settings') },
  { name: 'chat', open: '/meet?demo=6', act: press('Control+Alt+c'), quick: true },
  { name: 'people', open: '/meet?demo=6', act: press('Control+Alt+p') },
  { name: 'people, for a host', open: '/meet?demo=6&host=1', act: press('Control+Alt+p'), quick: true },
  { name: 'menu of a person', open: '/meet?demo=14&host=1', act: steps(press('Control+Alt+p'), button('More options for Mei Tanaka')) },
  { name: 'host controls', open: '/meet?demo=6&host=1', act: activity('locks') },
  { name: 'chat, for a host', open: '/meet?demo=6&host=1', act: press('Control+Alt+c') },
  { name: 'public chat and files are locked', open: '/meet?demo=6&locks=public_chat,files', act: press('Control+Alt+c') },
  { name: 'chat is locked', open: '/meet?demo=6&locks=chat', act: press('Control+Alt+c') },
  { name: 'activities', open: '/meet?demo=6', act: press('Control+Alt+a') },
  { name: 'a poll has started', open: '/meet?demo=6&polls=1' },
  { name: 'polls', open: '/meet?demo=6&polls=1', act: activity('polls') },
  { name: 'new poll', open: '/meet?demo=6', act: steps(activity('polls'), button('New poll')) },
  { name: 'notes', open: '/meet?demo=4', act: steps(activity('notes'), page => page.getByLabel('Shared notes').fill('1. Release\n2. Translations')) },
  { name: 'whiteboard', open: '/meet?demo=4', act: steps(activity('whiteboard'), page => page.locator('canvas.interactive').waitFor()) },
  { name: 'version history', open: '/meet?demo=4&host=1', act: steps(activity('notes'), button('Version history')) },
  { name: 'presenting a PDF', open: '/meet?demo=4', act: page => presentPdf(page, [BLUE, RED]) },
  { name: 'presenting a video', open: '/meet?demo=4', act: steps(playVideo, button('Pause')) },
  { name: 'presenting the whiteboard', open: '/meet?demo=4&host=1', act: steps(activity('whiteboard'), button('Present')) },
  { name: 'mute everyone', open: '/meet?demo=4&host=1', act: steps(press('Control+Alt+p'), button('Mute everyone')) },
  { name: 'end for everyone', open: '/meet?demo=4&host=1', act: steps(press('Control+Alt+p'), button('End for everyone')) },
  { name: 'a host leaves', open: '/meet?demo=4&host=1&recording=on', act: click('leave') },
  { name: 'guests wait', open: '/meet?demo=4&host=1&waiting=2' },
  { name: 'waiting room', open: '/meet?demo=4&host=1&waiting=2', act: activity('entry') },
  { name: 'breakout rooms', open: '/meet?demo=4&host=1', act: activity('breakouts') },
  { name: 'breakout rooms are open', open: '/meet?demo=4&host=1&breakout=0', act: activity('breakouts') },
  { name: 'in a breakout room', open: '/meet?demo=2&breakout=1' },
  {
    name: 'whiteboard of a group',
    open: '/meet?demo=2&breakout=1',
    act: steps(activity('whiteboard'), page => page.locator('canvas.interactive').waitFor()),
  },
  {
    name: 'whiteboard of a group, small turned phone',
    open: '/meet?demo=2&breakout=1',
    act: steps(
      activity('whiteboard'),
      page => page.setViewportSize({ width: 667, height: 375 }),
      page => page.locator('canvas.interactive').waitFor(),
    ),
  },
  { name: 'a breakout room closes', open: '/meet?demo=2&breakout=1&closing=1' },
  { name: 'a group asks for help', open: '/meet?demo=4&host=1&breakout=0&help=1&closing=1', act: activity('breakouts') },
  { name: 'work of the groups', open: '/meet?demo=4&host=1&work=1', act: click('save-group-work') },
  { name: 'invited on stage', open: '/meet?demo=2&stage=0' },
  { name: 'invited on stage, for a host', open: '/meet?demo=4&host=1&stage=2', act: click('people') },
  { name: 'invite', open: '/meet?demo=2&host=1', act: click('invite') },
  { name: 'more controls', open: '/meet?demo=4', act: async page => (await page.locator('[data-control=more]').isVisible()) && click('more')(page) },
  { name: 'settings', open: '/meet?demo=2', act: clickMore('settings') },
  { name: 'shortcuts', open: '/meet?demo=2', act: press('?') },
  { name: 'reactions', open: '/meet?demo=6&reactions=1', act: press('Control+Alt+r') },
  { name: 'captions', open: '/meet?demo=6&captions=1', quick: true },
  { name: 'captions without speakers', open: '/meet?demo=1', act: press('Control+Alt+k') },
  { name: 'captions of the cluster fail', open: '/meet?demo=4&transcribed=failing&recording=on', act: press('Control+Alt+k') },
  {
    name: 'statistics',
    open: '/meet?demo=4',
    act: async page => {
      await page.keyboard.press('Control+Alt+n');
      await page.locator('.statistics td', { hasText: '30/s' }).first().waitFor();
    },
  },
  { name: 'start a recording', open: '/meet?demo=4', act: clickMore('record') },
  { name: 'recording', open: '/meet?demo=4&recording=on' },
  { name: 'recording paused', open: '/meet?demo=4&recording=paused' },
  { name: 'go live', open: '/meet?demo=4&host=1', act: activity('live') },
  { name: 'live and recorded', open: '/meet?demo=4&stream=live&recording=on' },
  { name: 'live stream', open: '/meet?demo=4&stream=live', act: activity('live') },
  { name: 'stream from OBS', open: '/meet?demo=4&host=1', act: activity('obs') },
  { name: 'reconnecting', open: '/meet?demo=4&link=signal', quick: true },
  { name: 'sound blocked', open: '/meet?demo=4&sound=1' },
  { name: 'right to left', open: '/meet?demo=6&lang=ar', act: press('Control+Alt+p') },

  // After the meeting
  { name: 'left', open: '/meet?demo=2', act: click('leave') },
  { name: 'removed', open: '/meet?demo=2&ended=PARTICIPANT_REMOVED' },
  { name: 'denied', open: '/meet?demo=2&ended=DENIED' },
  { name: 'player, not ready', open: PLAYER, replies: recording('EGRESS_ENDING') },
  { name: 'player', open: PLAYER, replies: recording('EGRESS_COMPLETE') },
  { name: 'player with transcript', open: PLAYER, replies: TRANSCRIBED },
  { name: 'player, link expired', open: PLAYER },

  // The admin page
  { name: 'admin login', open: '/admin/', replies: loggedOut },
  { name: 'admin overview', open: '/admin/', replies: admin, quick: true },
  { name: 'admin placement', open: '/admin/', ...UNEVEN },
  { name: 'admin placement, moves', open: '/admin/', ...UNEVEN, act: page => page.locator('.moves').scrollIntoViewIfNeeded() },
  { name: 'admin placement, preview', open: '/admin/', ...UNEVEN, act: button('Rebalance…'), quick: true },
  { name: 'admin placement, failed move', open: '/admin/', ...FAILED_MOVE, act: steps(button('Rebalance…'), button(/^Rebalance$/)) },
  { name: 'admin dead node', open: '/admin/nodes/three', replies: admin },
  { name: 'admin unusable node, overview', open: '/admin/', replies: admin, snapshot: TROUBLED },
  { name: 'admin unusable node', open: '/admin/nodes/three', replies: admin, snapshot: TROUBLED },
  { name: 'admin rooms', open: '/admin/rooms', replies: admin },
  { name: 'admin room', open: '/admin/rooms/all%20hands', replies: admin },
  { name: 'admin large room', open: '/admin/rooms/lecture', ...LARGE_ROOM },
  { name: 'admin large room, tables', open: '/admin/rooms/lecture', ...LARGE_ROOM, act: page => page.getByLabel('Filter participants').focus() },
  { name: 'admin large room, overview', open: '/admin/', ...LARGE_ROOM },
  { name: 'admin go live', open: '/admin/rooms/all%20hands', replies: admin, act: button('Go live') },
  { name: 'admin node', open: '/admin/nodes/one', replies: admin, act: wait(1_200) },
  { name: 'admin recordings', open: '/admin/recordings', replies: admin, quick: true },
  { name: 'admin past meetings', open: '/admin/reports', replies: admin },
  { name: 'admin past call', open: '/admin/reports', replies: admin, act: page => button('standup')(page).then(() => button('Ada')(page)) },
  { name: 'admin stored meetings', open: '/admin/meetings', replies: admin },
  { name: 'admin chat files, deletion', open: '/admin/files', replies: admin, act: button('Delete') },
  { name: 'admin timeline', open: '/admin/timeline', replies: admin },

  // The pictures of the README
  {
    name: 'readme meeting',
    open: '/meet?demo=6&host=1',
    act: steps(press('Control+Alt+c'), page => page.getByText(/ joined$/).waitFor({ state: 'hidden' })),
    readme: 'meeting',
  },
  { name: 'readme admin', open: '/admin/', replies: SIX_NODES_REPLIES, snapshot: SIX_NODES, readme: 'admin' },
];
