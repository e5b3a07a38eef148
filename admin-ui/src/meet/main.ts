// The flow of the meeting page: start page, lobby, waiting room, meeting, farewell.
import type { LocalTrack, Room } from 'livekit-client';
import { mount } from 'svelte';
import '../style/base.css';
import '../style/lobby.css';
import '../style/notices.css';
import '../style/meeting.css';
import '../style/call.css';
import '../style/polls.css';
import '../style/documents.css';
import type { Entrance } from '../api/routes';
import { basePath } from '../shared/base-path';
import { recall } from '../shared/store';
import { applyTheme } from '../shared/theme.svelte';
import { type Access, type AccessResult, refusalOf, requestToken } from './access';
import { keepOpen, readArrival, readWelcome, rememberEnd } from './arrival';
import { unwindHistory } from './back-button';
import { cameraBackground } from './background.svelte';
import { destinationOf } from './core/destination';
import type { JoinRequest } from './core/embed';
import { isBusy, retryDelay } from './core/join-retry';
import { withKey } from './core/key-link';
import { withOptions } from './core/page-options';
import { addressOf, inviteLink, makeIdentity, readParams, roomKey, signalUrl } from './core/params';
import { farewell, type JoinFailure, joinProblem, KEY_TEXTS } from './core/problems';
import { readToken, tokenProblem } from './core/token';
import { isDemoHost, setDemoHost, tabSecret } from './demo-login';
import { applyAppearance, Embedding } from './embed';
import { findKey, rememberOwnKey, watchKey } from './encryption/key-store';
import type { MeetingKey } from './encryption/meeting-key';
import { calendarPath, ENTRY_PROBLEMS, ENTRY_TEXTS, type EntryProblem, enter, invitations, logOut, meetingPath, readEntry, takeLoginFailure } from './entry';
import type { JitsiFrame } from './jitsi/frame.svelte';
import { readFragment } from './jitsi/link';
import { joinFailure, LiveSession } from './live';
import { type CurrentMeeting, meetingBeforeReload, storeMeeting } from './reload';
import { keepsContent, keptText, retention } from './retention.svelte';
import { Lobby, type LobbyChoice } from './state/lobby.svelte';
import { Meeting } from './state/meeting.svelte';
import { type Account, currentScreen, showScreen } from './state/screen.svelte';
import { startLanguage, t } from './text';
import App from './view/App.svelte';
import { willBeViewer } from './viewer-preview';
import { waitForHost, watchHosts } from './waiting';

declare global {
  interface Window {
    /** The LiveKit room of the page, for end-to-end tests and for debugging. */
    starling: { room: Room | undefined };
  }
}

window.starling = { room: undefined };
mount(App, { target: document.querySelector('#app') as HTMLElement });
const arrival = readArrival();
const { page, jwt } = arrival;
const params = withOptions({ ...readParams(location.search), token: arrival.token }, page);
applyTheme();
watchKey();
applyAppearance(params);
if (params.hide.includes('backgrounds')) cameraBackground.skipStored();
/** The meeting in the path of the page. */
const path = arrival.jitsiRoom ? { room: roomKey(arrival.jitsiRoom), link: undefined } : meetingPath(location.pathname, basePath);
const isAtStart = !path && !params.room && !params.embed;
/** Access without a token, if the server has it. */
let entry: Entrance | undefined;
let loginFailure = takeLoginFailure();
const firstAddress = location.href;
/** The meeting to join, or the one that was joined last. */
let meeting: CurrentMeeting = {
  room: readToken(params.token ?? '')?.room ?? path?.room ?? params.room,
  title: page.title,
  name: readToken(params.token ?? '')?.name || params.name || (recall('name') ?? ''),
  token: params.token,
  mic: params.mic,
  camera: params.camera,
};
/** The session of the current meeting. */
let live: LiveSession | undefined;
/** The key of the meeting, if it is encrypted. */
let key: MeetingKey | undefined;
/** The key checks of the rooms that are known to be encrypted. */
const keyChecks = new Map<string, string>();
/** Whether the user leaves to log in, and then joins again. */
let isLoggingIn = false;
/** Whether the user joins a webinar as a viewer. */
let isViewer = false;
/** Whether the lobby has shown that the chat is kept. */
let hasSeenRetention = false;
let unloading = false;
/** The application that controls this page. */
let embedding: Embedding | undefined;
let frame: JitsiFrame | undefined;
/** Messages with which an application greets the user. */
let welcome: readonly string[] = [];

/** One identity per tab: after a reload the new connection replaces the old one. */
function identityFor(name: string): string {
  if (params.identity) return params.identity;
  const fresh = (): string => makeIdentity(name, Math.random().toString(36).slice(2, 6));
  try {
    const stored = sessionStorage.getItem('starling.identity');
    const [owner, identity] = stored ? (JSON.parse(stored) as [string, string]) : [];
    if (owner === name && identity) return identity;
    const made = fresh();
    sessionStorage.setItem('starling.identity', JSON.stringify([name, made]));
    return made;
  } catch {
    return fresh();
  }
}

/** A token for the room: the one from before a reload, the user's own, or a new one. */
async function accessTo(room: string, name: string, pass: string | undefined, token: string | undefined): Promise<AccessResult> {
  // Scripts for development mode name their identities.
  if ((!entry || (entry.demo && params.identity)) && !jwt && !token) return requestToken(room, identityFor(name), name);
  const earlier: Access | undefined = pass ? { token: pass, url: signalUrl(location.origin + basePath) } : undefined;
  if (earlier?.url && !(await refusalOf(earlier.url, earlier.token))) return earlier;
  if (token) return { token, url: undefined };
  return enter(room, name, arrival.jitsiRoom ? { jwt } : { link: path?.link, title: meeting.title, browser: entry?.demo ? tabSecret() : undefined });
}

/** Reads the access mode and the facts about the meeting in the page's address. */
async function loadEntry(): Promise<void> {
  const named = path ?? (params.room ? { room: params.exact ? params.room : roomKey(params.room), link: undefined } : undefined);
  entry = await readEntry(named);
  if (entry?.demo && isAtStart && !meeting.token && isDemoHost() === undefined) {
    setDemoHost(true);
    entry = await readEntry(named);
  }
  retention.kept = entry?.kept ?? null;
  if (named && entry?.key_check) keyChecks.set(named.room, entry.key_check);
}

/** Follows a link or the title of an own meeting in the field for the room. Returns `false` for the name of a room. */
async function followsText(text: string, refuse: (problem: string) => void): Promise<boolean> {
  const own = entry?.user ? await (await import('./my-meetings')).listMeetings() : [];
  const found = destinationOf(text, own.filter(({ room }) => room !== roomKey(text)), location.origin + basePath);
  if (found.kind === 'link') location.assign(found.url);
  if (found.kind === 'meetings') location.assign(basePath + (found.meetings.length === 1 ? found.meetings[0]?.path : '/meet'));
  if (found.kind === 'other-link') refuse(t('notMeetingLink'));
  return found.kind !== 'name';
}

/** Shows why the user cannot join, or the login. */
function showLogin(problem: EntryProblem | undefined): void {
  if (!entry) return;
  if (problem) embedding?.failed(t(ENTRY_TEXTS[problem][0]));
  const back = problem ? undefined : () => void restart();
  showScreen({ kind: 'login', problem, isAtStart, entry, failure: loginFailure, loggedIn: () => void restart(), back, isInterruption: isLoggingIn });
  loginFailure = undefined;
}

/** Finds the key for a meeting with this key check. Returns `false` if the page shows a problem instead. */
async function unlock(check: string | null | undefined): Promise<boolean> {
  const found = await findKey(check);
  key = typeof found === 'string' ? undefined : found;
  retention.isEncrypted = Boolean(key && check);
  // For the start page of the owner's other devices, and of co-owners.
  if (key && check && entry?.user) rememberOwnKey(key);
  if (typeof found !== 'string') return true;
  embedding?.failed(t(KEY_TEXTS[found][0]));
  frame?.failed(t(KEY_TEXTS[found][0]));
  showScreen({ kind: 'key', problem: found, entered: () => void restart() });
  return false;
}

/** Whether the user may join. If not, the page shows the reason. */
async function mayJoin(): Promise<boolean> {
  const preview = meeting.token ? willBeViewer(meeting.token) : undefined;
  await loadEntry();
  isViewer = (await preview) ?? entry?.viewer ?? false;
  if (meeting.token || jwt || !entry) return unlock(keyChecks.get(meeting.room));
  if (entry.title) meeting = { ...meeting, title: entry.title };
  if (entry.user && !entry.demo && !meeting.name) meeting = { ...meeting, name: entry.user };
  // Without a title, the node may not have read the stored meetings yet, and only the join shows whether this one is encrypted.
  if (!entry.problem && !loginFailure) return unlock(entry.title ? entry.key_check : undefined);
  showLogin(ENTRY_PROBLEMS.find((code) => code === entry?.problem));
  return false;
}

/** Begins again after the user has logged in or out. */
async function restart(): Promise<void> {
  const joinsAgain = isLoggingIn;
  isLoggingIn = false;
  // The token of the former role.
  meeting = { ...meeting, pass: undefined };
  if (!(await mayJoin())) return;
  if (joinsAgain) await rejoin();
  else showFirstScreen();
}

/** The action with which a guest leaves a session, logs in and returns; `undefined` if the user cannot log in. */
function logInFrom(session: LiveSession): (() => void) | undefined {
  const account = accountOf(() => undefined);
  if (!account || account.user) return undefined;
  return () => {
    isLoggingIn = true;
    void session.leave();
  };
}

/** The start page for users whose address names no meeting, otherwise the lobby. */
function showFirstScreen(): Lobby | undefined {
  const account = accountOf(() => undefined);
  if (account?.user && isAtStart) {
    const join = (room: string): void => {
      const address = new URL(firstAddress);
      address.searchParams.set('room', room);
      location.assign(address);
    };
    history.replaceState(null, '', firstAddress);
    showScreen({ kind: 'start', account, join, isDemo: entry?.demo ?? false });
    return undefined;
  }
  const lobby = showLobby();
  void lobby.preview.start();
  return lobby;
}

/** `leave` runs before the screen changes. */
function accountOf(leave: () => void): Account | undefined {
  if (!entry || meeting.token || jwt || !(entry.passwords || entry.openid || entry.demo)) return undefined;
  const logIn = (): void => {
    leave();
    if (!entry?.demo) return showLogin(undefined);
    setDemoHost(true);
    void restart();
  };
  return { user: entry.user, logIn, logOut: () => void logOut().then(leave).then(restart) };
}

function showLobby(): Lobby {
  let session: LiveSession | undefined;
  let joining = new AbortController();

  const refuse = (problem: string): void => {
    lobby.problem = problem;
    embedding?.failed(problem);
    frame?.failed(problem);
  };
  /** Returns the failure of the connection. Other problems are shown at once. */
  const attempt = async (choice: LobbyChoice, signal: AbortSignal): Promise<JoinFailure | void> => {
    const isExact = choice.token !== undefined || path?.link !== undefined || (params.exact && choice.room === params.room);
    if (!isExact && roomKey(choice.room) !== roomKey(meeting.room)) {
      const isFollowed = await followsText(choice.room, refuse).catch(() => refuse(t('serverUnreachable')));
      if (isFollowed !== false) return;
    }
    const room = isExact ? choice.room : roomKey(choice.room);
    const isSame = choice.token === meeting.token && (choice.token !== undefined || (room === meeting.room && choice.name === meeting.name));
    const pass = isSame ? meeting.pass : undefined;
    meeting = {
      room,
      title: (room === meeting.room && meeting.title) || choice.room,
      name: choice.name || meeting.name || t('guest'),
      token: choice.token,
      mic: choice.mic,
      camera: choice.camera,
    };
    const { name } = meeting;
    let server: { url: string; token: string } | undefined;
    try {
      const access: AccessResult = await accessTo(room, name, pass, choice.token);
      if (signal.aborted) return;
      if (access === 'needs-token') {
        lobby.needsToken = true;
        return refuse(t('needsToken'));
      }
      if ('problem' in access) return refuse(access.problem);
      if ('refused' in access) {
        if (jwt) return refuse(t(ENTRY_TEXTS[access.refused][0]));
        lobby.leave();
        return showLogin(access.refused);
      }
      hasSeenRetention = keepsContent() && !params.autojoin;
      if (access.kept !== undefined) retention.kept = access.kept;
      if (access.title) meeting = { ...meeting, title: access.title };
      if (!(await unlock(keyChecks.get(room) ?? access.key_check))) return lobby.leave();
      session = new LiveSession({
        singlePeerConnection: params.singlePeerConnection,
        adaptiveStream: params.adaptiveStream,
        showsOwnAvatars: frame !== undefined,
        devices: { ...lobby.preview.chosen },
        encryption: key && (await (await import('./encryption/media')).prepareEncryption(key)),
      });
      window.starling.room = session.room;
      server = { url: access.url ?? signalUrl(location.origin + basePath), token: access.token };
      await session.join(server.url, server.token);
      if (signal.aborted) return await session.leave();
      if (session.missingKeyCheck) {
        keyChecks.set(room, session.missingKeyCheck);
        await session.leave();
        return await attempt(choice, signal);
      }
      enterMeeting(session, lobby.preview.handOver());
    } catch (error) {
      const refusal = server && !signal.aborted ? await refusalOf(server.url, server.token) : undefined;
      return refusal ?? joinFailure(error);
    }
  };
  const join = async (choice: LobbyChoice): Promise<void> => {
    joining = new AbortController();
    const { signal } = joining;
    const failures: JoinFailure[] = [];
    while (!signal.aborted) {
      const failure = await attempt(choice, signal);
      if (!failure || signal.aborted) return;
      if (await hasEnded()) return lobby.leave();
      failures.push(failure);
      const delay = retryDelay(failures, Math.random());
      if (delay === undefined) return refuse(joinProblem(failure));
      if (isBusy(failure)) lobby.problem = t('waitingForSpace');
      await new Promise((resolve) => {
        setTimeout(resolve, delay);
        signal.onabort = resolve;
      });
    }
  };

  const cancel = (): void => {
    joining.abort();
    lobby.problem = '';
    void session?.leave();
    embedding?.failed(t('joinCancelled'));
  };
  const leave = (): void => {
    joining.abort();
    lobby.leave();
  };
  const isRoomFixed = page.title !== undefined || (path !== undefined && (path.link !== undefined || Boolean(entry?.title)));
  const date = { nextStart: entry?.next_start, calendar: path && entry?.calendar ? calendarPath(path) : undefined };
  const lobby = new Lobby({ ...meeting, ...date, isRoomFixed, isViewer, isEncrypted: retention.isEncrypted, page, join, cancel });
  showScreen({ kind: 'lobby', lobby, account: accountOf(leave) });
  return lobby;
}

/** Shows the meeting, or a page on which the user waits until a host lets them in. */
function enterMeeting(session: LiveSession, tracks: readonly LocalTrack[]): void {
  const noteDevices = (): void => {
    const isOn = (kind: string): boolean => tracks.some((track) => track.kind === kind && !track.isMuted);
    meeting = { ...meeting, mic: isOn('audio'), camera: isOn('video') };
  };
  // A reload joins again without the lobby, so it must find a device off that the user has turned off while waiting.
  const storeDevices = (): void => {
    if (currentScreen()?.kind !== 'waiting') return;
    noteDevices();
    storeMeeting(meeting);
  };
  for (const track of tracks) track.on('muted', storeDevices).on('unmuted', storeDevices);

  waitForHost(session, {
    waits(admission) {
      noteDevices();
      meeting = { ...passed(session), room: session.roomName };
      storeMeeting(meeting);
      showScreen({
        kind: 'waiting',
        admission,
        name: meeting.name,
        title: meeting.title ?? meeting.room,
        tracks,
        leave: () => void session.leave(),
        logIn: logInFrom(session),
        user: entry?.user ?? undefined,
        watchHosts: (report) => watchHosts(session, report),
      });
    },
    admitted: () => showMeeting(session, tracks),
    ended(reason) {
      noteDevices();
      for (const track of tracks) track.stop();
      showFarewell(session, reason);
    },
  });
}

/** Users have their start page, also if a link has led them to the meeting. */
function goHome(): void {
  if (entry?.user && !isAtStart && !params.embed) location.assign(`${basePath}/meet`);
  else showFirstScreen();
}

/** Without a session, the user has not joined on this page. */
function showFarewell(session: LiveSession | undefined, reason: string | undefined): void {
  // A reload ends the connection too, and continues the meeting afterwards.
  if (unloading) return;
  live = undefined;
  if (session) meeting = passed(session);
  storeMeeting(undefined);
  if (isLoggingIn) {
    session?.recordingLinks.close();
    return accountOf(() => undefined)?.logIn();
  }
  if (reason === 'ROOM_DELETED') session?.recordingLinks.forget();
  const isOver = !farewell(reason).rejoin;
  frame?.left(isOver || reason === 'CLIENT_INITIATED');
  const leave = (next: () => void) => () => {
    session?.recordingLinks.close();
    next();
  };
  // With the token of a meeting that is over, the start would lead into its room again.
  const back = page.title || (arrival.token && ['ROOM_DELETED', 'ROOM_CLOSED'].includes(reason ?? '')) ? undefined : leave(goHome);
  if (reason && isOver && !back) rememberEnd(reason);
  showScreen({ kind: 'farewell', reason, recordings: session?.recordingLinks, rejoin: leave(() => void rejoin()), back, returnUrl: page.returnUrl });
}

/** Whether an application's meeting has ended. If so, the page shows that. */
async function hasEnded(): Promise<boolean> {
  const state = page.managed && arrival.token ? await readWelcome(arrival.token) : undefined;
  if (state) welcome = state.records_chat ? [...state.messages, t('chatRecorded')] : state.messages;
  if (state?.open === false) showFarewell(undefined, 'ROOM_CLOSED');
  return state?.open === false;
}

function shownMeeting(): Meeting | undefined {
  const screen = currentScreen();
  return screen?.kind === 'meeting' ? screen.meeting : undefined;
}

/** Leaves the lobby or the waiting room. */
function cancelEntry(): void {
  const screen = currentScreen();
  if (screen?.kind === 'waiting') return screen.leave();
  if (screen?.kind === 'lobby') {
    screen.lobby.cancel();
    screen.lobby.leave();
  }
  showFarewell(undefined, 'CLIENT_INITIATED');
}

function showMeeting(session: LiveSession, tracks: readonly LocalTrack[]): void {
  const isHost = entry !== undefined && session.host() !== undefined;
  const title = meeting.title ?? session.roomName;
  const address = path?.link ? `${location.origin}${location.pathname}` : inviteLink(location.origin + basePath, session.roomName, entry !== undefined, title);
  const view: Meeting = new Meeting(session, {
    title,
    address: withKey(address, key?.text),
    links: isHost ? invitations(session.roomName, () => session.credentials, key?.text) : undefined,
    hasOneRecording: page.managed,
    isNameFree: !meeting.token && !page.isNameFixed,
    logIn: logInFrom(session),
    ended(reason) {
      if (unloading) return;
      // A user who joins again must not find a muted microphone open.
      const { lastMe } = view;
      if (lastMe) meeting = { ...meeting, name: lastMe.plainName ?? lastMe.name, mic: lastMe.micOn, camera: lastMe.cameraOn };
      unwindHistory(() => showFarewell(session, reason));
    },
  });
  live = session;
  meeting = { ...passed(session), room: session.roomName };
  storeMeeting(meeting);
  // Without the application's token, an invitation would lead nowhere.
  if (page.title && !entry && (jwt || meeting.token)) applyAppearance({ ...params, hide: [...params.hide, 'invite'] });
  if (!page.title) history.replaceState(history.state, '', withKey(addressOf(location.href, session.roomName, basePath), key?.text));
  showScreen({ kind: 'meeting', meeting: view });
  session.publish(tracks);
  embedding?.joined(session);
  frame?.joined({ meeting: view, session });
  if (retention.kept && keepsContent() && !hasSeenRetention) session.notify(keptText(retention.kept));
  for (const text of welcome) session.notify(text);
}

/** The meeting with the latest token, unless the user's own leads into the same room. */
function passed(session: LiveSession): CurrentMeeting {
  const needsPass = meeting.token ? session.fullRoomName !== session.roomName : entry || jwt;
  return { ...meeting, pass: needsPass ? session.credentials.token : undefined };
}

/** Stores the devices of a lobby that a reload would skip, as while the page waits for space in the meeting. */
function storeLobby(): void {
  const screen = currentScreen();
  const next = meetingBeforeReload() ?? (params.autojoin ? meeting : undefined);
  if (screen?.kind !== 'lobby' || !next) return;
  const { wantsMic, wantsCamera } = screen.lobby.preview;
  storeMeeting({ ...next, mic: wantsMic, camera: wantsCamera });
}

for (const event of ['beforeunload', 'pagehide']) {
  addEventListener(event, () => {
    if (unloading) return;
    // Before the LiveKit client, whose listener runs later, turns the devices off.
    const me = live?.people().find((person) => person.isLocal);
    if (live && me) storeMeeting({ ...passed(live), name: me.name, mic: me.micOn, camera: me.cameraOn });
    storeLobby();
    unloading = true;
    // The browser stays on the page if the new address is a download.
    setTimeout(() => (unloading = false), 2000);
  });
}

async function rejoin(): Promise<void> {
  const lobby = showLobby();
  await lobby.preview.start();
  lobby.submit();
}

/** Joins for the application around the page. */
async function joinFor({ room, name, token, mic = true, camera = true, check = false }: JoinRequest): Promise<void> {
  meeting = { room: room ?? '', name: name ?? (meeting.name || t('guest')), token, mic, camera };
  if (!(await mayJoin())) return;
  if (check) await showLobby().preview.start();
  else await rejoin();
  // The start page shows it, and joins no meeting.
  const problem = token && tokenProblem(token, Date.now());
  if (problem) embedding?.failed(problem);
}

async function begin(): Promise<void> {
  await startLanguage(params.language);
  if (location.pathname === `${basePath}/meet/check`) {
    void readEntry(undefined);
    return showScreen({ kind: 'check' });
  }
  if (import.meta.env.DEV || import.meta.env.MODE === 'demo') {
    if (new URLSearchParams(location.search).has('demo')) return (await import('./demo')).showDemo(location.search);
  }
  if (params.embed && parent !== window) {
    embedding = new Embedding({ join: (request) => void joinFor(request), session: () => live, setScreen: async (on) => shownMeeting()?.room.presentation.setScreen(on) });
    return;
  }
  const fragment = readFragment(location.hash);
  if (arrival.jitsiRoom && parent !== window && fragment.has('jitsi_meet_external_api_id')) {
    frame = new (await import('./jitsi/frame.svelte')).JitsiFrame({ roomName: arrival.jitsiRoom, fragment, hasToken: jwt !== undefined, cancel: cancelEntry });
  }
  if (arrival.ended) return showFarewell(undefined, arrival.ended);
  if (await hasEnded()) return;
  if (page.managed && arrival.token) keepOpen(arrival.token, () => ['lobby', 'waiting'].includes(currentScreen()?.kind ?? ''));
  // Any site may control a frame with a token, which therefore continues no earlier meeting of this tab.
  const earlier = arrival.isNew || frame ? undefined : meetingBeforeReload();
  if (earlier) {
    meeting = earlier;
    // The token before the reload may still be valid although the link has expired.
    await loadEntry();
    return (await unlock(keyChecks.get(meeting.room))) ? rejoin() : undefined;
  }
  if (!(await mayJoin())) return;
  if (params.autojoin) {
    meeting = { ...meeting, name: meeting.name || t('guest') };
    return rejoin();
  }
  const lobby = showFirstScreen();
  // Requested early, so that the form shows at once whether a token must be pasted.
  if (lobby && !entry && !params.token && !jwt && (await requestToken(params.room || 'lobby', 'probe', 'probe')) === 'needs-token') lobby.needsToken = true;
}

void begin();
