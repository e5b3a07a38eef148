// The state of the meeting view for one session. The parts that belong to a room are in `room`, which a move replaces.
import type { Lock } from '../../api/room';
import { recall, remember } from '../../shared/store';
import { copyInvite } from '../copy-invite';
import { isBreakout } from '../core/breakouts';
import { addCaption, type Caption, expireCaptions, NO_SERVICE } from '../core/captions';
import { connection, cutOff, initialConnection, moved, observed } from '../core/connection';
import { handPlaces } from '../core/hands';
import type { Person } from '../core/model';
import { type Label, labelsFor, type Named } from '../core/namesakes';
import type { News } from '../core/page-title';
import { keepUnchanged, presented } from '../core/people';
import { type Advice, QualityAdvice } from '../core/quality-advice';
import { addReaction, expireReactions, type ShownReaction } from '../core/reactions';
import { isTyping } from '../core/shortcuts';
import type { Invitations } from '../entry';
import type { Host } from '../host';
import type { Recording, Session, SessionListener } from '../session';
import { playSound } from '../sounds.svelte';
import { t } from '../text';
import { Breakouts } from './breakouts.svelte';
import { announceChanges } from './changes';
import { announcement } from './chat.svelte';
import type { RoomContext } from './context';
import type { DeviceWatch } from './device-watch.svelte';
import { LiveStreams } from './live-streams.svelte';
import { meetingDevices } from './meeting-devices';
import { Microphone } from './microphone.svelte';
import { Notices } from './notices.svelte';
import { Room } from './room.svelte';
import { Stage } from './stage.svelte';

export type PanelName = 'chat' | 'people' | 'polls' | 'questions' | 'notes' | 'entry' | 'locks' | 'breakouts';
export type DialogName = 'settings' | 'shortcuts' | 'invite' | 'record' | 'live' | 'obs' | 'group-work' | 'leave' | 'end' | 'encryption' | 'rename';

export interface MeetingOptions {
  readonly title: string;
  /** Address for other participants. */
  readonly address: string;
  /** Links that the user may create, as a host of the meeting. */
  readonly links: Invitations | undefined;
  /** An application keeps one recording of the meeting, which hosts start and pause. */
  readonly hasOneRecording?: boolean | undefined;
  /** The user has typed the name, so that it may be changed. */
  readonly isNameFree?: boolean;
  /** Leaves the meeting to log in, for a guest who may be a host. */
  readonly logIn?: (() => void) | undefined;
  readonly ended: (reason: string | undefined) => void;
}

/** Interval for updates of time-dependent parts, milliseconds. */
const TICK_MS = 500;

export class Meeting {
  readonly notices = new Notices();
  readonly stage = new Stage();
  readonly devices: DeviceWatch;
  readonly breakouts: Breakouts;
  readonly streams: LiveStreams;
  readonly microphone: Microphone;
  readonly startedAt = Date.now();
  now = $state(Date.now());
  title: string;
  room: Room;
  people = $state.raw<readonly Person[]>([]);
  readonly me = $derived(this.people.find(({ isLocal }) => isLocal));
  readonly handPlaces = $derived(handPlaces(this.people));
  /** The user when the connection last worked. At its end, the LiveKit client turns the devices off. */
  lastMe: Person | undefined;
  /** Adds a number to a name that several people have. */
  label = $state.raw<Label>(({ name }) => name);
  /** The controls of a host; the user may become one during the meeting. */
  host = $state.raw<Host>();
  /** What the user's token allows. */
  readonly may = $state({ sendData: true, record: false, raiseHand: false, react: false, streamIn: false });
  recording = $state<Recording>('off');
  isLive = $state(false);
  isInBreakout = $state(false);
  connection = $state.raw(initialConnection);
  /** Whose lines are poor, if the user's is. */
  poorLine = $state<Advice['own']>();
  isSoundBlocked = $state(false);
  reactions = $state.raw<readonly ShownReaction[]>([]);
  captions = $state.raw<readonly Caption[]>([]);
  captionService = $state.raw(NO_SERVICE);
  showsCaptions = $state(recall('captions') === 'on');
  showsWhiteboard = $state(false);
  showsStatistics = $state(false);
  /** False after a move: the field of the new room must not receive the rest of a sentence. */
  focusesPanel = true;
  panel = $state<PanelName>();
  dialog = $state<DialogName>();
  private readonly advice = new QualityAdvice();
  /** The names from which `label` was made. */
  private labelled = '';
  private isScheduled = false;
  private hasEnded = false;
  private readonly timer = setInterval(() => this.tick(), TICK_MS);

  constructor(
    readonly session: Session,
    readonly options: MeetingOptions,
  ) {
    this.title = $state(options.title);
    this.devices = meetingDevices(session, this.notices);
    this.microphone = new Microphone(session);
    this.host = session.host();
    this.room = $state.raw(this.enterRoom());
    this.breakouts = new Breakouts(session.shared, this.notices, () => this.panel !== undefined && this.panel !== 'breakouts');
    this.streams = new LiveStreams(session.streams, () => this.dialog === 'live', this.notices.problem);
    session.captions.read(this.showsCaptions);
    session.captions.listen(
      segment => (this.captions = addCaption(this.captions, { ...segment, name: this.label(segment) }, Date.now())),
      service => (this.captionService = service),
    );
    session.listen(this.listener());
    this.refresh();
  }

  get isEncrypted(): boolean {
    return this.session.securityCode !== undefined;
  }

  /** The things that wait for the user. */
  get news(): News {
    const { chat, polls, rules } = this.room;
    const hands = this.people.filter(({ isLocal, handAt }) => !isLocal && handAt > 0).length;
    return {
      unread: chat.state.unread,
      // In a locked meeting, hosts are not asked.
      waiting: this.host && rules.entry.mode === 'waiting' ? rules.entry.waiting.length : 0,
      stranded: this.host || this.me?.isViewer ? 0 : rules.stranded,
      isAskedToUnmute: this.microphone.isAskedToUnmute,
      requests: (this.host ? hands + this.breakouts.help.length : 0) + (polls.fresh ? 1 : 0),
    };
  }

  get mayRename(): boolean {
    return Boolean(this.options.isNameFree) && this.session.canRename();
  }

  /** Stops receiving the others' cameras, and turns the user's own off. */
  async saveData(saves: boolean): Promise<void> {
    this.stage.saveData(saves);
    if (saves && this.me?.cameraOn) await this.session.setCamera(false);
    this.changed();
  }

  isLocked(lock: Lock): boolean {
    return this.me?.locks.includes(lock) ?? false;
  }

  /** Opens a panel, or closes the open one. */
  show(panel: PanelName | undefined): void {
    const before = this.panel;
    this.panel = panel;
    this.focusesPanel = true;
    if (panel !== before) this.room.chat.apply({ type: 'open', open: panel === 'chat' });
    if (panel === 'chat') this.notices.clear('chat');
    if (panel === 'notes') this.room.documents.unseen.delete('notes');
  }

  togglePanel(panel: PanelName): void {
    this.show(this.panel === panel ? undefined : panel);
  }

  toggleWhiteboard(): void {
    this.showsWhiteboard = !this.showsWhiteboard;
    if (this.showsWhiteboard) this.uncoverStage();
    this.room.documents.unseen.delete('whiteboard');
  }

  /** On narrow screens, an open panel covers the stage. */
  uncoverStage(): void {
    if (matchMedia('(max-width: 820px)').matches) this.show(undefined);
  }

  toggleCaptions(): void {
    this.showsCaptions = !this.showsCaptions;
    remember('captions', this.showsCaptions ? 'on' : 'off');
    this.session.captions.read(this.showsCaptions);
  }

  invite(): void {
    if (this.options.links && !this.isInBreakout) this.dialog = 'invite';
    else void copyInvite(this.options.address, this.notices.inform);
  }

  /** Reads the session once for events that arrive together. A hidden page gets no animation frames. */
  readonly changed = (): void => {
    if (this.isScheduled) return;
    this.isScheduled = true;
    if (document.hidden) setTimeout(() => this.refresh());
    else requestAnimationFrame(() => this.refresh());
  };

  private refresh(): void {
    const { session } = this;
    this.isScheduled = false;
    if (this.hasEnded) return;
    this.followMove();
    const { micOn, cameraOn } = this.me ?? {};
    const before = this.people;
    this.people = keepUnchanged(before, this.readPeople());
    if (this.connection.link === 'up') this.lastMe = this.me;
    this.microphone.update(
      this.me,
      this.people.some(({ isHost }) => isHost),
    );
    if (this.me?.micOn && !micOn) this.devices.opened('audioinput');
    if (this.me?.cameraOn && !cameraOn) this.devices.opened('videoinput');
    if (this.people !== before) announceChanges(before, this.people, this.notices.inform);
    this.stage.apply({ type: 'people', people: this.people.filter(({ isViewer }) => !isViewer), now: Date.now() });
    this.room.audience.update(this.people.length, session.countedPeople(), this.isLocked('people'));
    // Guests whom the lock has just hidden have not left.
    if (this.people !== before && this.isLocked('people')) this.notices.clear('leave');
    this.refreshHost();
    if (this.connection.link === 'up') this.room.presentation.update();
    const streamIn = this.host !== undefined && !this.isEncrypted && session.ingresses.isAllowed();
    Object.assign(this.may, {
      sendData: session.canChat(),
      record: session.canRecord(),
      raiseHand: session.mayRaiseHand(),
      react: session.mayReact() && !this.me?.isViewer,
      streamIn,
    });
    this.isInBreakout = isBreakout(session.fullRoomName);
    this.recording = session.recording();
    this.room.signsNotice.update({ recording: this.recording === 'on', live: session.isLive() });
    if (session.isLive() === this.isLive) return;
    this.isLive = !this.isLive;
    if (this.may.record) void this.streams.refresh();
  }

  private readPeople(): Person[] {
    const people = this.session.people();
    const named: Named[] = [...people, ...this.room.rules.entry.waiting, ...this.room.chat.authors];
    const names = named.map(({ identity, name }) => `${identity}\n${name}`).join('\n');
    if (names !== this.labelled) this.label = labelsFor(named);
    this.labelled = names;

    const isCutOff = cutOff(this.connection, Date.now()) !== undefined;
    return people.map(person => presented(person, { label: this.label, isCutOff, savesData: this.stage.savesData }));
  }

  private adviseOnQuality(): void {
    const isConnected = this.connection.link === 'up' && this.connection.cutAt === undefined;
    const { own, others } = this.advice.observe(isConnected ? this.people : [], this.now);
    this.poorLine = isConnected ? own : undefined;
    for (const { name } of others) this.notices.inform(t('otherConnectionPoor', { name }));
  }

  private refreshHost(): void {
    const host = this.session.host();
    if (host?.mayEnd === this.host?.mayEnd) return;
    if (host && !this.host) {
      this.notices.inform(t('nowHost'));
      this.room.rules.refresh();
      this.room.webinar.refreshMode();
      this.breakouts.refresh();
      this.room.presentation.refresh();
    }
    if (!host) this.closeHostControls();
    this.host = host;
  }

  private closeHostControls(): void {
    this.notices.inform(t('noLongerHost'));
    this.notices.question = undefined;
    if (this.panel && ['entry', 'locks', 'breakouts'].includes(this.panel)) this.panel = undefined;
    if (this.dialog && ['invite', 'record', 'live', 'obs', 'leave', 'end'].includes(this.dialog)) this.dialog = undefined;
    this.breakouts.refresh();
    this.room.presentation.refresh();
  }

  private tick(): void {
    this.now = Date.now();
    this.notices.expire(this.now);
    this.breakouts.tick(this.now);
    this.reactions = expireReactions(this.reactions, this.now);
    this.captions = expireCaptions(this.captions, this.now);
    this.connection = observed(this.connection, this.session.hasMedia(), !navigator.onLine, this.now);
    // The large tile can change with time alone.
    this.refresh();
    this.adviseOnQuality();
  }

  private enterRoom(): Room {
    const { session, notices } = this;
    const { title } = this.options;
    const name = session.fullRoomName;
    const context: RoomContext = {
      session,
      notices,
      title,
      channel: session.channel(),
      isCurrent: () => session.fullRoomName === name,
      me: () => this.me,
      label: person => this.label(person),
      nameOf: identity => this.people.find(person => person.identity === identity)?.name ?? identity,
      // The Swedish format is that of ISO 8601, in the user's time zone.
      fileName: (content, extension) => `${title} ${content} ${new Date().toLocaleDateString('sv')}.${extension}`,
    };
    return new Room(context, document => (document === 'notes' ? this.panel === 'notes' : this.showsWhiteboard));
  }

  /** The room in which the user is now. */
  private followMove(): Room {
    if (this.room.context.isCurrent()) return this.room;
    this.room.close();
    this.room = this.enterRoom();
    this.connection = moved(this.connection, Date.now());
    this.room.chat.apply({ type: 'open', open: this.panel === 'chat' });
    this.focusesPanel = false;
    // The next stroke would change the drawing of the new room.
    this.showsWhiteboard = false;
    if (isTyping(document.activeElement)) this.notices.inform(t('movedWhileTyping'));
    // A dialog or question was about the other room, and its people have not left.
    this.dialog = this.dialog === 'settings' ? 'settings' : undefined;
    this.notices.question = undefined;
    this.notices.clear('leave');
    this.captions = [];
    return this.room;
  }

  /** With the lock `people`, guests appear and disappear as they speak. */
  private announcesPeople(): boolean {
    return !this.room.webinar.isOn && !this.isLocked('people');
  }

  private listener(): SessionListener {
    const { notices } = this;
    return {
      changed: this.changed,
      link: link => (this.connection = connection(this.connection, link, Date.now())),
      joined: name => this.announcesPeople() && notices.add('join', name),
      left: name => this.connection.link === 'up' && !this.breakouts.plan.open && this.announcesPeople() && notices.add('leave', name),
      message: message => {
        const { chat } = this.followMove();
        const { unread } = chat.state;
        chat.apply({ type: 'message', message });
        if (chat.state.unread > unread && this.panel !== 'chat') notices.add('chat', announcement({ ...message, name: this.label(message) }));
        if (chat.state.unread > unread || (document.hidden && !message.own)) playSound('message');
      },
      history: messages => this.followMove().chat.apply({ type: 'history', messages }),
      reacted: (name, reaction) => (this.reactions = addReaction(this.reactions, name, reaction, Date.now())),
      problem: notices.problem,
      deviceEnded: role => this.devices.ended(role),
      soundBlocked: isBlocked => (this.isSoundBlocked = isBlocked),
      ended: reason => {
        this.hasEnded = true;
        clearInterval(this.timer);
        this.streams.pause();
        this.microphone.close();
        this.room.close();
        this.options.ended(reason);
      },
    };
  }
}
