// The flow of the meeting page: lobby, meeting, farewell.
import type { LocalTrack, Room } from 'livekit-client';
import '../style/base.css';
import '../style/lobby.css';
import '../style/meeting.css';
import '../style/polls.css';
import { basePath } from '../shared/base-path';
import { recall, remember } from '../shared/store';
import { applyTheme } from '../shared/theme';
import { type Access, type AccessResult, refusalOf, requestToken } from './access';
import type { JoinRequest } from './core/embed';
import { addressOf, inviteLink, makeIdentity, readParams, roomKey, signalUrl } from './core/params';
import { joinProblem } from './core/problems';
import { tokenProblem } from './core/token';
import { applyAppearance, Embedding } from './embed';
import { enter, type Entry, type EntryProblem, invitations, logOut, meetingPath, readEntry, takeLoginFailure } from './entry';
import { joinFailure, LiveSession } from './live';
import { type CurrentMeeting, meetingBeforeReload, storeMeeting } from './reload';
import { startLanguage, t } from './text';
import { createLobby, type Lobby, type LobbyChoice } from './view/lobby';
import { createMeeting } from './view/meeting';
import { farewellPage } from './view/farewell';
import { entryProblem, loginPage } from './view/login';
import { waitForHost } from './waiting';

declare global {
  interface Window {
    /** The LiveKit room of the page, for end-to-end tests and for debugging. */
    starling: { room: Room | undefined };
  }
}

window.starling = { room: undefined };
const app = document.querySelector<HTMLElement>('#app') as HTMLElement;
const params = readParams(location.search);
applyTheme();
applyAppearance(params);
/** The meeting in the path of the page. */
const path = meetingPath(location.pathname, basePath);
/** Access without a token, if the server has it. */
let entry: Entry | undefined;
let loginFailure = takeLoginFailure();
/** The meeting to join, or the one that was joined last. */
let meeting: CurrentMeeting = {
  room: path?.room ?? params.room,
  name: params.name || (recall('name') ?? ''),
  token: params.token,
  mic: params.mic,
  camera: params.camera,
};
/** The session of the current meeting. */
let live: LiveSession | undefined;
let unloading = false;
/** The application that controls this page. */
let embedding: Embedding | undefined;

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

/** A token for the room: the one from before a reload, or a new one. */
async function accessTo(room: string, name: string, pass: string | undefined): Promise<AccessResult> {
  if (!entry) return requestToken(room, identityFor(name), name);
  const earlier: Access | undefined = pass ? { token: pass, url: signalUrl(location.origin + basePath) } : undefined;
  if (earlier?.url && !(await refusalOf(earlier.url, earlier.token))) return earlier;
  return enter(room, name, path?.link);
}

/** Shows why the user cannot join, or the login. */
function showLogin(problem: EntryProblem | undefined): void {
  if (!entry) return;
  if (problem) embedding?.failed(entryProblem(problem));
  const back = problem ? undefined : () => void showLobby().start();
  app.replaceChildren(loginPage({ problem, entry, failure: loginFailure, loggedIn: () => void showStart(), back }));
  loginFailure = undefined;
}

/** Whether the user may join. If not, the page shows the reason. */
async function mayJoin(): Promise<boolean> {
  entry = await readEntry(path);
  if (meeting.token || !entry) return true;
  if (entry.user && !meeting.name) meeting = { ...meeting, name: entry.user };
  if (!entry.problem && !loginFailure) return true;
  showLogin(entry.problem ?? undefined);
  return false;
}

async function showStart(): Promise<void> {
  if (await mayJoin()) await showLobby().start();
}

function showLobby(): Lobby {
  let session: LiveSession | undefined;
  let cancelled = false;

  const refuse = (problem: string): void => {
    lobby.problem(problem);
    embedding?.failed(problem);
  };
  const join = async (choice: LobbyChoice): Promise<void> => {
    cancelled = false;
    lobby.problem('');
    lobby.joining(true);
    const isExact = choice.token !== undefined || path?.link !== undefined || (params.exact && choice.room === params.room);
    const pass = choice.room === meeting.room && choice.name === meeting.name ? meeting.pass : undefined;
    meeting = {
      room: isExact ? choice.room : roomKey(choice.room),
      name: choice.name || meeting.name || t('guest'),
      token: choice.token,
      mic: choice.mic,
      camera: choice.camera,
    };
    const { room, name } = meeting;
    let server: { url: string; token: string } | undefined;
    try {
      const access = choice.token ? { token: choice.token, url: undefined } : await accessTo(room, name, pass);
      if (cancelled) return;
      if (access === 'needs-token') {
        lobby.needToken();
        return refuse(t('needsToken'));
      }
      if ('problem' in access) return refuse(access.problem);
      if ('refused' in access) {
        lobby.leave();
        return showLogin(access.refused);
      }
      session = new LiveSession({ singlePeerConnection: params.singlePeerConnection, adaptiveStream: params.adaptiveStream, devices: choice.devices });
      window.starling.room = session.room;
      server = { url: access.url ?? signalUrl(location.origin + basePath), token: access.token };
      await session.join(server.url, server.token);
      if (cancelled) return await session.leave();
      lobby.close();
      enterMeeting(session, choice.tracks);
    } catch (error) {
      const refusal = server && !cancelled ? await refusalOf(server.url, server.token) : undefined;
      if (!cancelled) refuse(joinProblem(refusal ?? joinFailure(error)));
    } finally {
      lobby.joining(false);
    }
  };

  const account = entry && !meeting.token && (entry.passwords || entry.openid) ? { user: entry.user, logIn: () => leaveFor(() => showLogin(undefined)), logOut: () => leaveFor(() => void logOut().then(showStart)) } : undefined;
  const leaveFor = (next: () => void): void => {
    lobby.leave();
    next();
  };
  const lobby = createLobby({
    ...meeting,
    fixedRoom: path?.link !== undefined,
    account,
    join: (choice) => void join(choice),
    cancel: () => {
      cancelled = true;
      void session?.leave();
      lobby.joining(false);
      embedding?.failed(t('joinCancelled'));
    },
  });
  app.replaceChildren(lobby.root);
  return lobby;
}

/** Shows the meeting, or a page on which the user waits until a host lets them in. */
function enterMeeting(session: LiveSession, tracks: readonly LocalTrack[]): void {
  const admitted = (): void => showMeeting(session, tracks);
  const waiting = waitForHost(session, { name: meeting.name, tracks, admitted, ended: (reason) => showFarewell(session, reason) });
  if (!waiting) return admitted();
  meeting = { ...passed(session), room: session.roomName };
  storeMeeting(meeting);
  app.replaceChildren(waiting);
}

function showFarewell(session: LiveSession, reason: string | undefined): void {
  // A reload ends the connection too, and continues the meeting afterwards.
  if (unloading) return;
  live = undefined;
  meeting = passed(session);
  storeMeeting(undefined);
  const leave = (next: () => void) => () => {
    session.recordingLinks.close();
    next();
  };
  app.replaceChildren(farewellPage(reason, session.recordingLinks, leave(() => void rejoin()), leave(() => void showLobby().start())));
}

function showMeeting(session: LiveSession, tracks: readonly LocalTrack[]): void {
  const isHost = entry !== undefined && session.host() !== undefined;
  const view = createMeeting(session, {
    address: path?.link ? `${location.origin}${location.pathname}` : inviteLink(location.origin + basePath, session.roomName, entry !== undefined),
    links: isHost ? invitations(session.roomName, () => session.credentials) : undefined,
    ended: (reason) => showFarewell(session, reason),
    deviceChosen: (role, id) => remember(`device.${role}`, id),
  });
  live = session;
  meeting = { ...passed(session), room: session.roomName };
  storeMeeting(meeting);
  history.replaceState(null, '', addressOf(location.href, session.roomName, basePath));
  app.replaceChildren(view);
  session.publish(tracks);
  embedding?.joined(session);
}

/** The meeting with the latest token, unless the user has pasted one. */
const passed = (session: LiveSession): CurrentMeeting => (entry && !meeting.token ? { ...meeting, pass: session.credentials.token } : meeting);

for (const event of ['beforeunload', 'pagehide']) {
  addEventListener(event, () => {
    if (unloading) return;
    // Before the LiveKit client, whose listener runs later, turns the devices off.
    const me = live?.people().find((person) => person.isLocal);
    if (live && me) storeMeeting({ ...passed(live), mic: me.micOn, camera: me.cameraOn });
    unloading = true;
    // The browser stays on the page if the new address is a download.
    setTimeout(() => (unloading = false), 2000);
  });
}

async function rejoin(): Promise<void> {
  const lobby = showLobby();
  await lobby.start();
  lobby.submit();
}

/** Joins for the application around the page. */
async function joinFor({ room, name, token, mic = true, camera = true, check = false }: JoinRequest): Promise<void> {
  meeting = { room: room ?? '', name: name ?? (meeting.name || t('guest')), token, mic, camera };
  if (!(await mayJoin())) return;
  if (check) await showLobby().start();
  else await rejoin();
  // The start page shows it, and joins no meeting.
  const problem = token && tokenProblem(token, Date.now());
  if (problem) embedding?.failed(problem);
}

async function begin(): Promise<void> {
  await startLanguage(params.language);
  if (params.autojoin && !meeting.name) meeting = { ...meeting, name: t('guest') };
  if (import.meta.env.DEV || import.meta.env.MODE === 'demo') {
    if (new URLSearchParams(location.search).has('demo')) return (await import('./demo')).showDemo(app, location.search);
  }
  if (params.embed && parent !== window) {
    embedding = new Embedding({ join: (request) => void joinFor(request), session: () => live });
    return;
  }
  const earlier = meetingBeforeReload();
  if (earlier) {
    meeting = earlier;
    // The token before the reload may still be valid although the link has expired.
    entry = await readEntry(path);
    return rejoin();
  }
  if (!(await mayJoin())) return;
  if (params.autojoin) return rejoin();
  const lobby = showLobby();
  void lobby.start();
  // Requested early, so that the form shows at once whether a token must be pasted.
  if (!entry && !params.token && (await requestToken(params.room || 'lobby', 'probe', 'probe')) === 'needs-token') lobby.needToken();
}

void begin();
