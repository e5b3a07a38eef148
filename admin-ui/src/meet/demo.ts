// A demo meeting with drawn videos and without a server, for the gallery. In development and demo builds only:
// `?demo=6`            number of people
// `&screen=1`          somebody shares a screen
// `&cameras=0`         nobody has a camera
// `&link=signal|full`  the connection is interrupted
// `&panel=chat`        presses this control
// `&sound=1`           the browser blocks sound
// `&host=1`            the user is a host
// `&polls=1`           the room has polls
// `&locks=chat,notes`  these locks apply to the user
// `&recording=on|paused`, `&reactions=1`, `&captions=1`, `&transcribed=1|failing`
// `&stream=live|failed` the room is live with a watch page, or its stream fails
// `&waiting=2`         number of guests who wait; `&admission=waiting|locked|host`: the user waits
// `&breakout=0|1`      breakout rooms are open, and the user is in this one
// `&closing=1`, `&help=1` the rooms are about to close, or one asks for help; `&work=1`: groups have left their work
// `&stage=0`           this person is invited on the stage of a webinar
// `&encrypted=1`       the meeting is end-to-end encrypted; `&media=0`: sound and video have no way; `&poor=1`: the user's line is poor
// `&stranded=2`        number of guests who wait while no host is there; `&namesakes=1`: two people have one name
// `&ended=REASON`      the meeting has ended
import type { GroupWork, Poll } from '../api/room';
import { remember } from '../shared/store';
import type { ChatMessage } from './core/chat';
import type { Link } from './core/connection';
import { locksOf } from './core/locks';
import type { Person, Picture, Quality } from './core/model';
import { REACTIONS } from './core/reactions';
import type { TrackSample } from './core/statistics';
import { demoIngresses, demoStreams } from './demo-streams';
import type { Invitations } from './entry';
import type { Host } from './host';
import { roomChannel } from './room-channel';
import type { RoomMethod, RoomReply } from './room-requests';
import type { Admission, Recording, Session, SessionListener } from './session';
import type { SharedState } from './shared-state';
import { Meeting } from './state/meeting.svelte';
import { showScreen } from './state/screen.svelte';

const NAMES = ['Ana López', 'Jonas Weber', 'Mei Tanaka', 'Samuel Okafor', 'Priya Raman', 'Lukas', 'Zoë van der Berg-Achternaamsma', 'Ivan Petrov', 'Fatima Zahra', 'Ole Hansen', 'Chloé Martin', 'Kofi Mensah'];
const QUALITIES: Quality[] = ['excellent', 'good', 'excellent', 'poor', 'excellent', 'lost'];

function demoPoll({ results, ...poll }: Partial<Omit<Poll, 'results'>> & { results?: number[] }): Poll {
  const empty = { id: '', created_at_ms: 0, author: 'Jonas Weber', question: '', options: [], anonymous: false, multiple: false, secret: false, closed: false, manages: false, choices: null, voters: 0 };
  return { ...empty, ...poll, results: results?.map((votes) => ({ votes, names: NAMES.slice(0, votes) })) ?? null };
}

const POLLS = [
  demoPoll({ id: 'a', question: 'Which day suits you for the next workshop?', options: ['Tuesday', 'Wednesday afternoon', 'Friday'], choices: [1], voters: 7, results: [2, 4, 1] }),
  demoPoll({ id: 'b', question: 'Shall we record the meetings?', options: ['Yes', 'No'], anonymous: true }),
];

const WORK: GroupWork[] = [
  { id: 'a', name: 'Room 1', opened_at_ms: 1_790_000_000_000, parts: ['notes', 'whiteboard', 'chat'], dropped: [] },
  { id: 'b', name: 'Room 2', opened_at_ms: 1_790_000_000_000, parts: ['notes'], dropped: ['whiteboard'] },
];

/** Notes with the text "1. Release", as Yjs encodes them. */
const NOTES = 'AQEBAAQBBHRleHQKMS4gUmVsZWFzZQA=';

function demoSharedState(query: URLSearchParams): SharedState {
  const open = query.has('breakout');
  const people = NAMES.map((name, i) => ({ identity: `demo-${i}`, name, room: open ? i % 3 : 0 }));
  const waiting = people.slice(7, 7 + Number(query.get('waiting'))).map((guest) => ({ ...guest, since: 0 }));
  const responses: { [Method in RoomMethod]?: Partial<RoomReply<Method>> } = {
    'polls/list': { polls: query.has('polls') ? POLLS : [] },
    'documents/sync': { update: NOTES, vector: 'AQEK' },
    'documents/update': { complete: true },
    'documents/versions': { versions: [1, 2, 3].map((age) => ({ id: String(age), at: Date.now() - age * 300_000, names: NAMES.slice(age, 2 * age) })) },
    'documents/version': { update: NOTES },
    'locks/state': { everybody: ['private_chat', 'screen'], may_unmute: true },
    'entry/state': { mode: waiting.length > 0 ? 'waiting' : 'open', waiting },
    'breakouts/state': { open, rooms: ['Room 1', 'Room 2'], room: Number(query.get('breakout')), remaining_ms: query.has('closing') ? 30_000 : 540_000, help: query.has('help') ? [2] : [], work: query.has('work') ? WORK : [], people: people.slice(0, 4) },
    'hosts/state': { stranded: Number(query.get('stranded')) },
    'live/preview': { recording: query.has('closing'), live: false },
    'webinar/state': query.has('stage') ? { on: true, stage: [`demo-${query.get('stage')}`] } : {},
  };
  return {
    request: async <Method extends RoomMethod>(method: Method) => (responses[method] ?? {}) as RoomReply<Method>,
    on: () => () => undefined,
    broadcast: () => undefined,
    onBroadcast: () => () => undefined,
    onConnected(listener) {
      queueMicrotask(listener);
      return () => undefined;
    },
  };
}

/** Shows the state that the address describes. */
export function showDemo(search: string): void {
  const again = (): void => location.reload();
  const admission = new URLSearchParams(search).get('admission') as Admission | null;
  const title = 'Weekly sync';
  const watchHosts = (report: (isStranded: boolean) => void): (() => void) => {
    report(search.includes('stranded'));
    return () => undefined;
  };
  if (admission) return showScreen({ kind: 'waiting', admission, name: NAMES[0] ?? '', title, tracks: [], leave: again, logIn: again, watchHosts });
  const session = demoSession(search);
  const ended = (reason: string | undefined): void => showScreen({ kind: 'farewell', reason, recordings: undefined, rejoin: again, back: again });
  showScreen({ kind: 'meeting', meeting: new Meeting(session, { title, address: location.href, links: session.host() && demoInvitations, isNameFree: true, logIn: again, ended }) });
}

function demoSession(search: string): Session {
  const query = new URLSearchParams(search);
  remember('captions', query.get('captions') === '1' ? 'on' : 'off');
  const count = Math.min(60, Math.max(1, Number(query.get('demo'))));
  const shared = query.get('screen') === '1';
  const cameras = query.get('cameras') !== '0';
  const link = (query.get('link') ?? 'up') as Link;
  const own = { mic: !query.has('stage'), camera: !query.has('stage'), screen: false };
  let speaking = Math.min(1, count - 1);
  let listener: SessionListener | undefined;
  let recording = (query.get('recording') ?? 'off') as Recording;
  let hand = 0;
  const hostAt = query.get('host') === '1' ? 0 : 1;
  const state = demoSharedState(query);
  const spotlight = Number(query.get('spotlight') ?? -1);
  const pictures = Array.from({ length: count }, (_, i) => drawnPicture(i));
  const shareScreen = drawnScreen();

  const person = (i: number): Person => {
    const cameraOn = i === 0 ? own.camera : cameras && i % 4 !== 3;
    return {
      identity: `demo-${i}`,
      name: (NAMES[i === 3 && query.has('namesakes') ? 1 : i % NAMES.length] ?? '') + (i < NAMES.length ? '' : ` ${i}`),
      isLocal: i === 0,
      isHost: i === hostAt,
      locks: i === 0 ? locksOf(query.get('locks') ?? '') : [],
      joinedAt: i,
      micOn: i === 0 ? own.mic : i % 3 !== 2,
      mayUnmute: i !== 5,
      cameraOn,
      screenOn: i === 0 ? own.screen : shared && i === 1,
      speaking: i === speaking && i !== 0,
      lastSpokeAt: i === speaking ? Date.now() : 0,
      handAt: i === 0 ? hand : i === 2 ? 1 : 0,
      spotlightAt: i === spotlight ? 1 : 0,
      quality: i === 0 && query.has('poor') ? 'poor' : QUALITIES[i % QUALITIES.length] ?? 'unknown',
      camera: cameraOn ? pictures[i] : undefined,
      screen: (i === 0 ? own.screen : shared && i === 1) ? shareScreen : undefined,
    };
  };
  const say = (i: number, text: string, ago: number, more: Partial<ChatMessage> = {}): void =>
    listener?.message({ id: `m${ago}`, identity: `demo-${i}`, name: NAMES[i] ?? '', own: i === 0, isHost: i === hostAt, text, at: Date.now() - ago, state: 'sent', ...more });

  return {
    roomName: 'weekly-sync',
    fullRoomName: query.get('breakout') === '1' ? 'weekly-sync/breakout-1' : 'weekly-sync',
    shared: state,
    channel: () => roomChannel(state, state.request, () => true),
    streams: demoStreams(query.get('stream')),
    ingresses: demoIngresses,
    securityCode: query.has('encrypted') ? '4821 0937 5610 2274' : undefined,
    hasMedia: () => query.get('media') !== '0',
    isLive: () => query.get('stream') === 'live',
    captions: {
      listen(show, changed) {
        if (query.has('transcribed')) changed({ available: true, active: true, failing: query.get('transcribed') === 'failing', language: 'en' });
        const say = (id: number, text: string, final: boolean): void => show({ id: String(id), identity: `demo-${id}`, name: NAMES[id] ?? '', text, final });
        if (query.get('captions') !== '1') return;
        setTimeout(() => {
          say(1, 'Good morning! Can everybody see my screen?', true);
          say(6, 'नमस्ते, मुझे सब कुछ दिख रहा है।', true);
          say(2, 'Yes. Before we begin with the release, I would like to hear how far the translations are, and who', false);
        }, 100);
      },
      read: () => undefined,
    },
    listen(next) {
      listener = next;
      next.link('up');
      next.link(link);
      next.soundBlocked(query.get('sound') === '1');
      if (count > 1) {
        say(1, 'Good morning! The agenda is at https://example.org/agenda.', 400_000);
        say(1, 'Three points today.', 390_000);
        say(Math.min(2, count - 1), 'Can we begin with the release? I have to leave at a quarter past.', 60_000);
        say(0, 'Of course.', 50_000, { replyTo: 'm60000' });
        say(1, 'Do you have the numbers?', 40_000, { to: [{ identity: 'demo-0', name: NAMES[0] ?? '' }] });
        next.joined(NAMES[Math.min(2, count - 1)] ?? '');
      }
      if (query.get('reactions') === '1') for (const i of [1, 2, 5]) next.reacted(NAMES[i] ?? '', REACTIONS[i] ?? '👍');
      const reason = query.get('ended');
      if (reason) setTimeout(() => next.ended(reason), 50);
      const panel = query.get('panel');
      if (panel) setTimeout(() => document.querySelector<HTMLElement>(`[data-control="${panel}"]`)?.click(), 50);
      setInterval(() => {
        if (count > 2) speaking = 1 + ((speaking + 1) % (count - 1));
        next.changed();
      }, 3000);
      next.changed();
    },
    people: () => Array.from({ length: count }, (_, i) => person(i)),
    countedPeople: () => count,
    canShareScreen: () => true,
    canChat: () => true,
    canRecord: () => !query.has('encrypted'),
    recording: () => recording,
    continueRecording: async () => void (recording = 'on'),
    startRecording: async () => void (recording = 'on'),
    stopRecording: async () => void (recording = 'off'),
    recordings: () => [],
    encryptedPeople: () => [],
    setRecordingPaused: async (paused) => void (recording = paused ? 'paused' : 'on'),
    canRename: () => true,
    rename: done,
    volume: () => 0.6,
    setVolume: () => undefined,
    microphone: () => undefined,
    setMic: async (on) => void (own.mic = on),
    setCamera: async (on) => void (own.camera = on),
    setScreen: async (on) => void (own.screen = on),
    replaceWithScreen: async (chosen) => chosen(),
    present: async () => void (own.screen = true),
    mayRaiseHand: () => true,
    raiseHand: async (raised) => void (hand = raised ? Date.now() : 0),
    mayReact: () => true,
    react: async (reaction) => listener?.reacted(NAMES[0] ?? '', reaction),
    host: () => (query.get('host') === '1' ? demoHost : undefined),
    statistics: async () => Array.from({ length: count }, (_, i) => sample(i)),
    sendChat: async ({ text }) => {
      if (text.includes('fail')) throw new Error('demo');
    },
    fileLimits: async () => ({ bytes_max: 50_000_000, types: [] }),
    convertFile: () => Promise.reject(new Error('demo')),
    sendFile: async (file, progress) => {
      progress(0.5);
      if (file.name.includes('fail')) throw new Error('demo');
      return { id: 'FI_demodemodemo', name: file.name, bytes: file.size };
    },
    fileAddress: () => '#',
    saveFile: async () => {},
    readFile: async () => new Blob(),
    enableSound: async () => listener?.soundBlocked(false),
    device: () => 'default',
    releaseDevice: async () => undefined,
    setDevice: async () => undefined,
    leave: async () => listener?.ended('CLIENT_INITIATED'),
  };
}

const done = async (): Promise<void> => undefined;
const demoHost: Host = { mayEnd: true, spotlight: done, mute: done, muteEveryone: done, allowUnmute: done, askToUnmute: done, lowerHand: done, makeHost: done, demote: done, remove: done, ban: done, endForAll: done };
const demoInvitations: Invitations = {
  create: async (role) => `https://meet.example.org/m/weekly-sync/${role}-aMo5MAJOoCJRk1c8h2vXbA`,
  mayInviteHosts: () => true,
  withdraw: done,
  telephone: async () => ({ dial_in: { numbers: ['+1 202 555 0100'], pin: '48210937561' }, dial_prefixes: ['+1'] }),
  callGuest: done,
};

/** Counters that grow with the time. */
function sample(i: number): TrackSample {
  const at = Date.now();
  const grown = (perSecond: number): number => Math.round((at / 1000) * perSecond);
  return { id: String(i), name: NAMES[i % NAMES.length] ?? '', kind: 'camera', sent: i === 0, at, bytes: grown(180_000 - i * 9000), packets: grown(150), lost: grown(i), frames: grown(30), width: 1280, height: 720, codec: 'VP9', delayMs: 20 + 7 * i };
}

function drawnPicture(i: number): Picture {
  return drawn(`camera${i}`, 640, 360, (g) => {
    const light = g.createLinearGradient(0, 0, 640, 360);
    light.addColorStop(0, `hsl(${(i * 67 + 20) % 360} 30% 62%)`);
    light.addColorStop(1, `hsl(${(i * 67 + 60) % 360} 25% 34%)`);
    g.fillStyle = light;
    g.fillRect(0, 0, 640, 360);
    g.fillStyle = `hsl(${(i * 91) % 360} 35% 28%)`;
    g.beginPath();
    g.ellipse(320, 380, 150, 140, 0, 0, 7);
    g.fill();
    g.fillStyle = `hsl(25 ${35 + (i % 3) * 8}% ${40 + (i % 5) * 9}%)`;
    g.beginPath();
    g.ellipse(320, 175, 66, 84, 0, 0, 7);
    g.fill();
  });
}

function drawnScreen(): Picture {
  return drawn('screen', 1280, 720, (g) => {
    g.fillStyle = '#fbfbfd';
    g.fillRect(0, 0, 1280, 720);
    g.fillStyle = '#25304a';
    g.font = '600 44px sans-serif';
    g.fillText('Release plan', 80, 110);
    g.fillStyle = '#c8cede';
    for (let line = 0; line < 9; line += 1) g.fillRect(80, 170 + line * 54, 560 - ((line * 97) % 240), 18);
    [180, 320, 260, 420].forEach((height, bar) => {
      g.fillStyle = `hsl(${220 + bar * 25} 60% 60%)`;
      g.fillRect(760 + bar * 110, 640 - height, 70, height);
    });
  });
}

function drawn(key: string, width: number, height: number, draw: (g: CanvasRenderingContext2D) => void): Picture {
  let stream: MediaStream | undefined;
  return {
    key,
    attach(element) {
      if (!stream) {
        const canvas = document.createElement('canvas');
        canvas.width = width;
        canvas.height = height;
        const g = canvas.getContext('2d');
        if (!g) return;
        stream = canvas.captureStream(5);
        draw(g);
        setInterval(() => draw(g), 400);
      }
      element.srcObject = stream;
    },
    detach(element) {
      element.srcObject = null;
    },
  };
}
