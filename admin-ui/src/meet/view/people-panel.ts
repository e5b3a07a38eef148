// The list of participants with their devices, connections and raised hands, and the controls of a host.
import { h } from '../../shared/dom';
import { bars, icon } from '../../shared/icons';
import { hue, initials } from '../core/format';
import { handPlaces } from '../core/hands';
import type { Person } from '../core/model';
import { forList } from '../core/order';
import type { Host } from '../host';
import { digits, language, live, t } from '../text';
import { type MuteDialog, muteDialog } from './mute-dialog';
import { personState, qualityText } from './tile';

export interface PeoplePanel {
  readonly root: HTMLElement;
  render(people: readonly Person[]): void;
  focus(): void;
}

export interface PeopleOptions {
  readonly close: () => void;
  readonly invite: () => void;
  /** Controls of a host; the user may become one during the meeting. */
  readonly host: () => Host | undefined;
  /** Begins a private message. */
  readonly write: (person: Person) => void;
  /** Runs a host's request and shows its failure. */
  readonly run: (request: Promise<void>) => void;
  readonly confirm: (question: string, verb: string, act: () => void) => void;
}

export function peoplePanel(options: PeopleOptions): PeoplePanel {
  const { close, invite } = options;
  let shown: readonly Person[] = [];
  const bar = h('div', { class: 'host-bar', role: 'group', 'aria-label': live('hostControls') });
  const muteAll = muteDialog(options.run);
  const title = h('h2', {}, live('peopleTitle'));
  const list = h('ul', { class: 'people' });
  const closeButton = h('button', { type: 'button', class: 'round', 'aria-label': live('close'), onclick: close }, icon('close'));
  const root = h(
    'aside',
    { class: 'panel', 'aria-label': live('peopleTitle'), 'data-panel': 'people' },
    h('header', { class: 'panel-head' }, title, closeButton),
    h('div', { class: 'panel-body' }, list),
    h(
      'footer',
      { class: 'panel-foot' },
      bar,
      h('button', { type: 'button', class: 'secondary', 'data-part': 'invite', onclick: invite }, icon('link'), live('copyInvite')),
    ),
    muteAll.root,
  );
  let drawn = '';
  return {
    root,
    render(people) {
      const sorted = forList(people);
      const host = options.host();
      shown = people;
      const shape = JSON.stringify([language(), host?.mayEnd, sorted.map((p) => [p.identity, p.name, p.micOn, p.mayUnmute, p.cameraOn, p.screenOn, p.speaking, p.quality, p.handAt, p.spotlightAt])]);
      // A button that is replaced while it is pressed loses the click. The meeting view draws again within half a second.
      if (shape === drawn || list.querySelector('button:active')) return;
      drawn = shape;
      bar.hidden = !host;
      const buttons = JSON.stringify([host?.mayEnd, people.some(({ handAt }) => handAt > 0), people.every(({ mayUnmute }) => mayUnmute)]);
      if (host && buttons !== bar.dataset['buttons']) bar.replaceChildren(...hostButtons(host, muteAll, options, () => shown));
      bar.dataset['buttons'] = buttons;
      title.textContent = t('peopleNumber', { count: people.length });
      const places = handPlaces(people);
      // The focus stays on the same button of the same participant.
      const focused = list.contains(document.activeElement) ? (document.activeElement as HTMLElement).dataset['act'] : undefined;
      list.replaceChildren(...sorted.map((person) => row(person, places.get(person.identity), host, options)));
      if (focused) [...list.querySelectorAll<HTMLElement>('[data-act]')].find(({ dataset }) => dataset['act'] === focused)?.focus();
    },
    focus: () => closeButton.focus(),
  };
}

function hostButtons(host: Host, muteAll: MuteDialog, { run, confirm }: PeopleOptions, people: () => readonly Person[]): HTMLElement[] {
  const button = (text: 'muteEveryone' | 'letEveryoneUnmute' | 'lowerAllHands' | 'endForAll', className: string, act: () => void): HTMLElement => h('button', { type: 'button', class: className, onclick: act }, live(text));
  const raised = (): readonly Person[] => people().filter(({ handAt }) => handAt > 0);
  const lowerAllHands = async (): Promise<void> => void (await Promise.all(raised().map(({ identity }) => host.lowerHand(identity))));
  const mayAllUnmute = people().every(({ mayUnmute }) => mayUnmute);
  return [
    button('muteEveryone', 'secondary', () => muteAll.open(host, mayAllUnmute)),
    ...(mayAllUnmute ? [] : [button('letEveryoneUnmute', 'secondary', () => run(host.allowUnmute(true)))]),
    ...(raised().length > 0 ? [button('lowerAllHands', 'secondary', () => run(lowerAllHands()))] : []),
    ...(host.mayEnd ? [button('endForAll', 'secondary danger', () => confirm(t('endForAllQuestion'), t('endForAll'), () => run(host.endForAll())))] : []),
  ];
}

function row(person: Person, handPlace: number | undefined, host: Host | undefined, { write, run, confirm }: PeopleOptions): HTMLElement {
  const { identity, name } = person;
  const others = host && !person.isLocal ? host : undefined;
  /** A button for a host, the bare content for the others. */
  const orButton = (key: string, label: string, act: (() => void) | undefined, className: string, state: string, ...content: (Node | string)[]): HTMLElement =>
    act
      ? h('button', { type: 'button', class: className, 'data-act': `${key} ${identity}`, 'aria-label': label, title: label, onclick: act }, ...content)
      : h('span', { class: className, role: 'img', 'aria-label': state, title: state }, ...content);
  const handState = t('handRaised', { place: handPlace ?? 0 });
  const micState = t(person.micOn ? 'micOn' : 'micOff');
  // One button mutes, then keeps muted, then allows unmuting again.
  const micLabel = t(person.micOn ? 'muteName' : person.mayUnmute ? 'keepMuted' : 'letUnmute', { name });
  const micAct = others && (() => run(person.micOn ? others.mute(identity, 'microphone') : others.allowUnmute(!person.mayUnmute, identity)));
  return h(
    'li',
    { class: ['person', person.speaking && 'speaking', others && 'hosted'].filter(Boolean).join(' '), 'data-person': identity },
    h('span', { class: 'person-mark', '--hue': hue(identity), 'aria-hidden': 'true' }, initials(name)),
    h('span', { class: 'person-name', title: name }, h('bdi', {}, person.isLocal ? t('nameYou', { name }) : name)),
    h('span', { class: 'visually-hidden' }, [personState(person), qualityText(person.quality)].join(', ')),
    handPlace !== undefined && orButton('hand', t('lowerHandOf', { name }), others && (() => run(others.lowerHand(identity))), 'person-hand', handState, icon('hand'), h('b', { 'data-place': digits(handPlace) })),
    person.screenOn && orButton('screen', t('stopScreenOf', { name }), others && (() => run(others.mute(identity, 'screen'))), 'on', t('sharesScreen'), icon('screen')),
    orButton('mute', micLabel, micAct, person.micOn ? 'on' : 'off', micState, icon(person.micOn ? 'mic' : person.mayUnmute ? 'micOff' : 'lock')),
    orButton('camera', t('stopCameraOf', { name }), others && person.cameraOn ? () => run(others.mute(identity, 'camera')) : undefined, person.cameraOn ? 'on' : 'off', t(person.cameraOn ? 'cameraOn' : 'cameraOff'), icon(person.cameraOn ? 'camera' : 'cameraOff')),
    spotlightMark(person, host, run),
    !person.isLocal && h('button', { type: 'button', class: 'round', 'data-act': `write ${identity}`, 'aria-label': t('privateMessageTo', { name }), title: t('privateMessageTo', { name }), onclick: () => write(person) }, icon('chat')),
    h('span', { class: 'quality', 'data-quality': person.quality, title: qualityText(person.quality), 'aria-hidden': 'true' }, bars()),
    others && orButton('cohost', t('makeHost', { name }), () => confirm(t('makeHostQuestion', { name }), t('makeHostVerb'), () => run(others.makeHost(identity))), 'round', '', icon('crown')),
    others && orButton('remove', t('removeName', { name }), () => confirm(t('removeQuestion', { name }), t('remove'), () => run(others.remove(identity))), 'round', '', icon('close')),
  );
}

/** A switch for hosts; the others see who is in the spotlight. */
function spotlightMark({ identity, name, spotlightAt }: Person, host: Host | undefined, run: PeopleOptions['run']): HTMLElement | false {
  const isChosen = spotlightAt > 0;
  if (!host) return isChosen && h('span', { class: 'on', role: 'img', 'aria-label': t('inSpotlight'), title: t('inSpotlight') }, icon('spotlight'));
  const label = t(isChosen ? 'endSpotlight' : 'spotlight', { name });
  return h('button', { type: 'button', class: isChosen ? 'on chosen' : 'on', 'data-act': `spotlight ${identity}`, 'aria-label': label, title: label, onclick: () => run(host.spotlight(isChosen ? undefined : identity)) }, icon('spotlight'));
}
