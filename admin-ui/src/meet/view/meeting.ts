// The meeting view: stage, controls, panels, banner and toasts.
import { h, Live, setAttribute, setText } from '../../shared/dom';
import { icon } from '../../shared/icons';
import { recall, remember } from '../../shared/store';
import { applyTheme, isDark } from '../../shared/theme';
import { bannerOf, connection, initialConnection } from '../core/connection';
import { duration } from '../core/format';
import { raisedHands } from '../core/hands';
import { DESKTOP_PAGE, PAGE_SIZES } from '../core/layout';
import type { Person } from '../core/model';
import { pushToTalk } from '../core/push-to-talk';
import { type Action, actionOf, isTyping } from '../core/shortcuts';
import type { Invitations } from '../entry';
import type { DeviceRole, Session } from '../session';
import { live, t } from '../text';
import { activitiesMenu } from './activities-menu';
import { captionLayer } from './captions';
import { chatDelivery } from './chat-delivery';
import { chatPanel } from './chat-panel';
import { announcement } from './chat-row';
import { confirmation } from './confirm';
import { inviteDialog } from './invite-dialog';
import { control, type Control, spokenName } from './controls';
import { createFeatures } from './features';
import { isHidden } from './hidden-parts';
import { moreControls } from './more-controls';
import { peoplePanel } from './people-panel';
import { pictureInPicture } from './picture-in-picture';
import { reactionLayer, reactionMenu } from './reactions';
import { recordDialog } from './record-dialog';
import { saveChat } from './save-chat';
import { settingsDialog } from './settings';
import { shortcutsDialog } from './shortcuts-dialog';
import { createStage } from './stage';
import { statisticsPanel } from './statistics-panel';
import { toastList } from './toasts';

export interface MeetingOptions {
  /** Address for other participants. */
  readonly address: string;
  /** Links that the user may create, as the host of the meeting. */
  readonly links: Invitations | undefined;
  readonly ended: (reason: string | undefined) => void;
  readonly deviceChosen: (role: DeviceRole, id: string) => void;
}

/** Machines with this many cores decode the largest page of the grid. */
const MANY_CORES = 8;
/** Interval for updates of time-dependent parts, milliseconds. */
const TICK = 500;

/** Creates the view of `session`; the element is used until the session ends. */
export function createMeeting(session: Session, { address, links, ended, deviceChosen }: MeetingOptions): HTMLElement {
  const startedAt = Date.now();
  let link = initialConnection;
  /** Name of the open panel. */
  let open: string | undefined;
  let scheduled = false;
  let hasEnded = false;
  /** Identities of the participants whose raised hands were announced. */
  let announced: ReadonlySet<string> | undefined;

  // Header
  const clock = h('span', { class: 'clock', 'aria-label': live('timeInMeeting') }, '0:00');
  const count = h('span', { class: 'count' });
  const recorded = h('span', { class: 'recorded', role: 'status', hidden: true }, h('span'));
  const liveSign = h('span', { class: 'live-sign', role: 'status', title: live('meetingIsLive'), hidden: true }, live('live'));
  const viewButton = h('button', { type: 'button', class: 'round', 'data-control': 'view', 'aria-keyshortcuts': 'G', onclick: () => stage.toggleView() });
  const themeButton = h('button', { type: 'button', class: 'round', 'data-control': 'theme', onclick: () => flipTheme() });
  const pictureButton = h('button', { type: 'button', class: 'round', 'data-control': 'picture', 'aria-keyshortcuts': 'I', 'aria-label': live('pictureInPicture'), title: live('pictureInPicture'), onclick: () => void picture.toggle() }, icon('picture'));
  const inviteButton = h('button', { type: 'button', class: 'secondary compact', 'data-control': 'invite', 'aria-label': new Live(() => spokenName(t('invite'), t('copyInvite'))), onclick: () => invite() }, icon('link'), h('span', {}, live('invite')));
  const header = h(
    'header',
    { class: 'top' },
    h('h1', { class: 'room-name', title: session.roomName, dir: 'auto' }, session.roomName),
    h('span', { class: 'top-facts' }, clock, count),
    liveSign,
    recorded,
    h('span', { class: 'spacer' }),
    inviteButton,
    pictureButton,
    viewButton,
    themeButton,
  );

  // Messages to the user
  const banner = h('div', { class: 'banner', role: 'status', 'data-banner': '' });
  const soundButton = h('button', { type: 'button', class: 'sound', hidden: true, onclick: () => void session.enableSound() }, icon('sound'), live('enableSound'));
  const toasts = toastList();
  const problem = (text: string): void => toasts.add('error', text);
  const confirm = confirmation();
  const invitation = links && inviteDialog(links, copyInvite, (text) => toasts.add('info', text), problem);

  // Stage and panels
  const alone = h(
    'div',
    { class: 'alone' },
    h('div', { class: 'alone-inner' }, h('h2', {}, live('alone')), h('p', { 'data-part': 'invite' }, live('sendInvite')), h('button', { type: 'button', class: 'primary', 'data-part': 'invite', onclick: () => invite() }, icon('link'), live('copyInvite'))),
  );
  const pageSize = Number(recall('tiles')) || (navigator.hardwareConcurrency >= MANY_CORES ? PAGE_SIZES[3] : DESKTOP_PAGE);
  const stage = createStage({ alone, pageSize, now: () => Date.now(), viewChanged: drawView });
  const delivery = chatDelivery(session, { show: (event) => chat.send(event), problem, changed });
  const chat = chatPanel({
    submit: delivery.send,
    submitFile: delivery.sendFile,
    address: (file) => session.fileAddress(file),
    save: delivery.saveFile,
    retry: delivery.retry,
    saveAll: (messages) => saveChat(session.roomName, messages),
    close: () => show(undefined),
  });
  const people = peoplePanel({
    close: () => show(undefined),
    invite,
    host: () => session.host(),
    write(person) {
      show('chat');
      chat.writeTo(person);
    },
    run: (request) => void request.catch(() => problem(t('hostFailed'))),
    confirm: confirm.ask,
  });
  const features = createFeatures({ session, changed, inform: (text) => toasts.add('info', text), problem, confirm: confirm.ask, show, shown: () => open });
  const panels = features.flatMap((feature) => feature.panels ?? []);
  const activities = activitiesMenu(features.flatMap((feature) => feature.activities ?? []));
  const reactions = reactionLayer();
  const reactionChoice = reactionMenu((reaction) => void session.react(reaction).catch(() => problem(t('serverSlow'))));
  const statistics = statisticsPanel(() => session.statistics());
  const picture = pictureInPicture();
  const captions = captionLayer(session.captions);
  const shortcuts = shortcutsDialog();
  const settings = settingsDialog(session, {
    deviceChosen,
    themed: drawTheme,
    translated: () => drawAppearance(),
    pageSize,
    pageSizeChosen(size) {
      remember('tiles', String(size));
      stage.setPageSize(size);
    },
    showShortcuts: () => shortcuts.showModal(),
    showStatistics: () => statistics.toggle(),
  });

  // Controls
  const own = (): Person | undefined => session.people().find((p) => p.isLocal);
  const mic = control('mic', 'M', () => void toggle('mic'));
  const camera = control('camera', 'V', () => void toggle('camera'));
  const screen = control('screen', 'S', () => void toggle('screen'));
  const hand = control('hand', 'H', () => void toggleHand());
  const react = control('react', 'R', () => reactionChoice.toggle(react.root));
  const captionButton = control('captions', 'L', () => toggleCaptions());
  const recordChoice = recordDialog(session, (start) => void runBusy(record, start));
  const record = control('record', undefined, () => (session.recording() === 'off' ? recordChoice.open() : void runBusy(record, () => session.stopRecording())));
  const pause = control('pause', undefined, () => void runBusy(pause, () => session.setRecordingPaused(session.recording() === 'on')));
  const chatButton = control('chat', 'C', () => show(open === 'chat' ? undefined : 'chat'));
  const peopleButton = control('people', 'P', () => show(open === 'people' ? undefined : 'people'));
  const activitiesButton = control('activities', 'A', () => activities.toggle(activitiesButton.root));
  const settingsButton = control('settings', undefined, () => settings.open());
  const leave = control('leave', undefined, () => void session.leave());
  const more = moreControls([screen.root, hand.root, react.root, captionButton.root, record.root, pause.root, activitiesButton.root, settingsButton.root]);
  const bar = h('nav', { class: 'bar', 'aria-label': live('meetingControls') }, mic.root, camera.root, more.button, more.group, reactionChoice.root, activities.root, chatButton.root, peopleButton.root, leave.root);
  screen.root.hidden = !session.canShareScreen();
  pictureButton.hidden = !picture.isAvailable;
  const talk = pushToTalk(
    () => own()?.micOn === false,
    (on) => session.setMic(on),
  );

  const middle = h('main', { class: 'middle' }, h('div', { class: 'stage-wrap' }, stage.root, reactions.root, captions.root, ...features.flatMap((feature) => feature.overlays ?? []), statistics.root, banner, soundButton, toasts.root), chat.root, people.root, ...panels.map((panel) => panel.root));
  const root = h('div', { class: 'meeting' }, header, middle, bar, picture.root, settings.root, shortcuts, confirm.root, recordChoice.root, ...features.flatMap((feature) => feature.dialogs ?? []), ...(invitation ? [invitation.root] : []));

  async function toggle(what: 'mic' | 'camera' | 'screen'): Promise<void> {
    const me = own();
    const button = { mic, camera, screen }[what];
    if (!me || button.root.hidden) return;
    await runBusy(button, async () => {
      if (what === 'mic') await session.setMic(!me.micOn);
      else if (what === 'camera') await session.setCamera(!me.cameraOn);
      else await session.setScreen(!me.screenOn);
    });
  }

  async function toggleHand(): Promise<void> {
    if (hand.root.hidden) return;
    await runBusy(hand, () => session.raiseHand(!own()?.handAt).catch(() => problem(t('serverSlow'))));
  }

  function toggleCaptions(): void {
    captions.toggle();
    draw();
  }

  async function runBusy(button: Control, act: () => Promise<void>): Promise<void> {
    if (button.root.getAttribute('aria-busy')) return;
    button.busy(true);
    try {
      await act();
    } finally {
      button.busy(false);
      changed();
    }
  }

  function show(panel: string | undefined): void {
    const before = open;
    const opener = { chat: chatButton, people: peopleButton }[before ?? ''] ?? activitiesButton;
    open = panel;
    root.dataset['panel'] = panel ?? '';
    chat.root.hidden = panel !== 'chat';
    people.root.hidden = panel !== 'people';
    for (const one of panels) {
      one.root.hidden = panel !== one.name;
      if (before !== panel && (one.name === before || one.name === panel)) one.shown?.(one.name === panel);
    }
    chat.send({ type: 'open', open: panel === 'chat' });
    if (panel === 'chat') {
      toasts.clear('chat');
      chat.focus();
    } else if (panel === 'people') people.focus();
    else if (panel) panels.find(({ name }) => name === panel)?.focus();
    else if (before) opener.root.focus();
    draw();
  }

  function drawView(): void {
    const toGrid = stage.view() === 'speaker';
    viewButton.replaceChildren(icon(toGrid ? 'grid' : 'speaker'));
    const label = t(toGrid ? 'showGrid' : 'showSpeaker');
    setAttribute(viewButton, 'aria-label', label);
    setAttribute(viewButton, 'title', `${label} (G)`);
  }

  function drawTheme(): void {
    const dark = isDark();
    themeButton.replaceChildren(icon(dark ? 'sun' : 'moon'));
    const label = t(dark ? 'useLightTheme' : 'useDarkTheme');
    setAttribute(themeButton, 'aria-label', label);
    setAttribute(themeButton, 'title', label);
  }

  /** After a change of the language or the theme. */
  function drawAppearance(): void {
    drawView();
    drawTheme();
    draw();
  }

  function flipTheme(): void {
    applyTheme(isDark() ? 'light' : 'dark');
    drawTheme();
  }

  function invite(): void {
    if (invitation) invitation.open();
    else void copyInvite(address);
  }

  async function copyInvite(link: string): Promise<void> {
    try {
      await navigator.clipboard.writeText(link);
      toasts.add('info', t('inviteCopied'));
    } catch {
      toasts.add('info', t('inviteLink', { link }));
    }
  }

  function drawBanner(): void {
    const text = bannerOf(link, Date.now());
    root.dataset['link'] = link.link;
    banner.dataset['tone'] = text?.tone ?? '';
    setText(banner, text?.text ?? '');
  }

  function draw(): void {
    if (hasEnded) return;
    const everyone = session.people();
    setText(count, t('people', { count: everyone.length }));
    stage.render(everyone);
    picture.follow(stage.featured());
    if (open === 'people') people.render(everyone);
    for (const feature of features) feature.draw?.(everyone);
    announceHands(everyone);
    drawControls(everyone.find((p) => p.isLocal));
    chat.allow(session.canChat(), delivery.limits.bytes_max > 0, everyone);
    document.title = `${chat.unread() > 0 ? `(${chat.unread()}) ` : ''}${session.roomName} · Starling`;
  }

  function drawControls(me: Person | undefined): void {
    mic.set(me?.micOn ? { icon: 'mic', label: t('muteMic'), short: t('mute'), tone: 'plain' } : { icon: 'micOff', label: t('unmuteMic'), short: t('unmute'), tone: 'off' });
    camera.set(me?.cameraOn ? { icon: 'camera', label: t('turnCameraOff'), short: t('camera'), tone: 'plain' } : { icon: 'cameraOff', label: t('turnCameraOn'), short: t('camera'), tone: 'off' });
    screen.set(me?.screenOn ? { icon: 'screen', label: t('stopSharing'), short: t('stopSharing'), tone: 'active' } : { icon: 'screen', label: t('shareScreen'), short: t('share'), tone: 'plain' });
    hand.root.hidden = !session.mayRaiseHand();
    hand.set(me?.handAt ? { icon: 'hand', label: t('lowerHand'), short: t('lowerHand'), tone: 'active' } : { icon: 'hand', label: t('raiseHand'), short: t('raiseHand'), tone: 'plain' });
    react.root.hidden = !session.mayReact();
    react.set({ icon: 'smile', label: t('react'), short: t('react'), tone: 'plain' });
    captionButton.set({ icon: 'captions', label: t(captions.isOn() ? 'captionsOff' : 'captionsOn'), short: t('captions'), tone: captions.isOn() ? 'active' : 'plain' });
    const recording = session.recording();
    record.root.hidden = !session.canRecord();
    record.set(recording !== 'off' ? { icon: 'record', label: t('stopRecording'), short: t('stopRecording'), tone: 'active' } : { icon: 'record', label: t('recordMeeting'), short: t('record'), tone: 'plain' });
    pause.set(recording === 'paused' ? { icon: 'resume', label: t('resumeRecording'), short: t('resume'), tone: 'off' } : { icon: 'pause', label: t('pauseRecording'), short: t('pause'), tone: 'plain' });
    pause.root.hidden = recording === 'off' || !session.canRecord();
    // People who look at the stage, or use a screen reader, would miss the sign.
    if (liveSign.hidden && session.isLive()) toasts.add('info', t('meetingIsLive'));
    liveSign.hidden = !session.isLive();
    recorded.hidden = recording === 'off';
    recorded.dataset['recording'] = recording;
    setText(recorded.firstElementChild as HTMLElement, t(recording === 'paused' ? 'recordingPaused' : 'recording'));
    chatButton.set({ icon: 'chat', label: t('chat'), short: t('chat'), tone: open === 'chat' ? 'active' : 'plain', badge: chat.unread(), pressed: open === 'chat' });
    peopleButton.set({ icon: 'people', label: t('peopleTitle'), short: t('peopleTitle'), tone: open === 'people' ? 'active' : 'plain', pressed: open === 'people' });
    activities.draw();
    activitiesButton.root.hidden = activities.isEmpty();
    activitiesButton.set({ icon: 'activities', label: t('activities'), short: t('activities'), tone: 'plain', badge: activities.news() });
    settingsButton.set({ icon: 'settings', label: t('settings'), short: t('settings'), tone: 'plain' });
    leave.set({ icon: 'leave', label: t('leaveMeeting'), short: t('leave'), tone: 'danger' });
    more.draw();
  }

  /** Shows a toast for each newly raised hand, but not for those that were raised before the user joined. */
  function announceHands(everyone: readonly Person[]): void {
    const raised = raisedHands(everyone);
    for (const person of raised) if (announced && !announced.has(person.identity) && !person.isLocal) toasts.add('info', t('raisedHand', { name: person.name }));
    announced = new Set(raised.map(({ identity }) => identity));
  }

  /** Draws once for events that arrive together. A timer replaces the animation frame while the page is hidden: it gets none. */
  function changed(): void {
    if (scheduled) return;
    scheduled = true;
    const run = (): void => {
      scheduled = false;
      draw();
    };
    if (document.hidden) setTimeout(run, 0);
    else requestAnimationFrame(run);
  }

  const ACTIONS: Record<Exclude<Action, 'talk'>, () => void> = {
    mic: () => void toggle('mic'),
    camera: () => void toggle('camera'),
    screen: () => void toggle('screen'),
    hand: () => void toggleHand(),
    react: () => react.root.hidden || reactionChoice.toggle(react.root),
    captions: toggleCaptions,
    chat: () => show(open === 'chat' ? undefined : 'chat'),
    people: () => show(open === 'people' ? undefined : 'people'),
    activities: () => activitiesButton.root.hidden || activities.toggle(activitiesButton.root),
    view: () => stage.toggleView(),
    picture: () => void (picture.isAvailable && picture.toggle()),
    statistics: () => statistics.toggle(),
    help: () => shortcuts.showModal(),
    close: () => void (reactionChoice.close() || activities.close() || features.some((feature) => feature.close?.()) || more.close() || statistics.close() || (open && show(undefined))),
  };

  const onKey = (event: KeyboardEvent): void => {
    if (root.querySelector('dialog[open]')) return;
    const focused = document.activeElement as HTMLInputElement | null;
    const { key, ctrlKey, metaKey, altKey, repeat } = event;
    const action = actionOf({ key, ctrlKey, metaKey, altKey, repeat, typing: isTyping(focused) });
    if (action && isHidden(action === 'talk' ? 'mic' : action)) return;
    if (action === 'talk') {
      // The space bar presses a button that was reached by the keyboard.
      if (focused?.matches('button:focus-visible, a:focus-visible')) return;
      focused?.blur();
      talk.press();
    } else if (action) ACTIONS[action]();
    if (action ? action !== 'close' : talk.talking) event.preventDefault();
  };
  const onKeyUp = (event: KeyboardEvent): void => {
    if (event.key === ' ') talk.release();
  };
  const onBlur = (): void => talk.release();
  const onDevices = (): void => settings.refresh();
  document.addEventListener('keydown', onKey);
  document.addEventListener('keyup', onKeyUp);
  window.addEventListener('blur', onBlur);
  navigator.mediaDevices?.addEventListener('devicechange', onDevices);

  const timer = setInterval(() => {
    setText(clock, duration(Date.now() - startedAt));
    toasts.expire();
    reactions.expire();
    captions.expire();
    drawBanner();
    // The large tile can change with time alone.
    changed();
  }, TICK);

  session.listen({
    changed,
    link(next) {
      link = connection(link, next, Date.now());
      drawBanner();
    },
    joined: (name) => toasts.add('join', name),
    left: (name) => link.link === 'up' && toasts.add('leave', name),
    moved() {
      // The others have not left.
      toasts.clear('leave');
    },
    message(message) {
      chat.send({ type: 'message', message });
      if (open !== 'chat' && !message.own) toasts.add('chat', announcement(message));
      changed();
    },
    history(messages) {
      chat.send({ type: 'history', messages });
      changed();
    },
    reacted: reactions.add,
    problem,
    soundBlocked: (blocked) => {
      soundButton.hidden = !blocked;
    },
    ended(reason) {
      hasEnded = true;
      clearInterval(timer);
      document.removeEventListener('keydown', onKey);
      document.removeEventListener('keyup', onKeyUp);
      window.removeEventListener('blur', onBlur);
      navigator.mediaDevices?.removeEventListener('devicechange', onDevices);
      for (const feature of features) feature.ended?.();
      statistics.close();
      picture.close();
      stage.close();
      document.title = 'Starling';
      ended(reason);
    },
  });

  root.addEventListener('appearance', drawAppearance);
  drawView();
  drawTheme();
  show(undefined);
  return root;
}
