// Breakout rooms: the host opens them and says who goes where; everybody sees the time that is left.
import { h, Live, setAttribute, setText } from '../../shared/dom';
import { icon } from '../../shared/icons';
import { isBreakout, spread } from '../core/breakouts';
import { duration } from '../core/format';
import { currentLocale, live, t } from '../text';
import type { Feature, FeatureContext } from './features';

interface Plan {
  readonly open: boolean;
  readonly rooms: readonly string[];
  readonly may_choose?: boolean;
  /** `null` without a timer. */
  readonly remaining_ms?: number | null;
  /** The user's room; 0 is the main room. */
  readonly room?: number;
  /** The latest message to all rooms. */
  readonly message?: { readonly name: string; readonly text: string };
  /** For hosts. */
  readonly people?: readonly { readonly identity: string; readonly name: string; readonly room: number }[];
}

const PANEL = 'breakouts';
const ROOMS_MAX = 50;
const MINUTES = [5, 10, 15, 20, 30, 45, 60, 90];
/** Interval at which an open panel shows who is where, milliseconds. */
const REFRESH_MS = 3000;

/** `10 minutes`, in the language of the page. */
const minutesText = (minutes: number): string => new Intl.NumberFormat(currentLocale(), { style: 'unit', unit: 'minute', unitDisplay: 'long' }).format(minutes);

export function breakouts({ session, changed, problem, show, shown }: FeatureContext): Feature {
  let plan: Plan = { open: false, rooms: [], room: 0 };
  let endsAt: number | undefined;
  /** Rooms that the host has chosen before opening them, by identity. */
  const chosen = new Map<string, number>();
  let drawn = '';

  // Before the rooms are open
  const number = h('input', { type: 'number', name: 'rooms', min: 1, max: ROOMS_MAX, value: 2, required: true, oninput: () => draw() });
  const minutes = h('select', { name: 'minutes', onchange: () => plan.open && void ask('timer', { minutes: minutesChosen() }) }, h('option', { value: '' }, live('noTimer')), ...MINUTES.map((value) => h('option', { value }, new Live(() => minutesText(value)))));
  const choice = h('input', { type: 'checkbox', name: 'choice' });
  const random = h('button', { type: 'button', class: 'secondary', 'data-control': 'breakouts-random', onclick: assignByChance }, live('assignByChance'));
  const openButton = h('button', { type: 'button', class: 'primary', 'data-control': 'breakouts-open', onclick: () => void openRooms() }, live('openRooms'));
  const numberField = h('label', { class: 'field' }, h('span', {}, live('numberOfRooms')), number);
  const choiceField = h('label', { class: 'check' }, choice, h('span', {}, live('peopleChoose')));
  const setup = h('div', { class: 'panel-fields' }, numberField, h('label', { class: 'field' }, h('span', {}, live('roomsOpenFor')), minutes), choiceField);
  // While they are open
  const rooms = h('ul', { class: 'people' });
  const people = h('ul', { class: 'people' });
  const text = h('input', { type: 'text', name: 'message', maxlength: 500, autocomplete: 'off', 'aria-label': live('messageToAllRooms'), placeholder: live('messageToAllRooms') });
  const message = h('form', { class: 'chat-form' }, text, h('button', { type: 'submit', class: 'send', 'aria-label': live('sendMessage') }, icon('send')));
  const callBack = h('button', { type: 'button', class: 'primary', 'data-control': 'breakouts-close', onclick: () => void ask('close', {}) }, live('callBack'));
  message.addEventListener('submit', (event) => {
    event.preventDefault();
    if (!text.value.trim()) return;
    void ask('message', { id: crypto.randomUUID?.() ?? String(Math.random()), text: text.value.trim() });
    text.value = '';
  });
  const closeButton = h('button', { type: 'button', class: 'round', 'aria-label': live('close'), onclick: () => show(undefined) }, icon('close'));
  const foot = h('footer', { class: 'panel-foot' }, random, openButton, callBack);
  const panel = h(
    'aside',
    { class: 'panel', 'aria-label': live('breakoutRooms'), 'data-panel': PANEL },
    h('header', { class: 'panel-head' }, h('h2', {}, live('breakoutRooms')), closeButton),
    h('div', { class: 'panel-body' }, setup, rooms, people),
    message,
    foot,
  );

  // Over the stage
  const where = h('b', { dir: 'auto' });
  const clock = h('span', { class: 'breakout-clock', role: 'timer' });
  const announcement = h('p', { class: 'breakout-message', role: 'status', dir: 'auto' });
  const back = h('button', { type: 'button', class: 'secondary slim', 'data-control': 'breakout-back', onclick: () => void ask('choose', { room: 0 }) }, live('backToMainRoom'));
  const card = h('div', { class: 'stage-card', 'data-card': PANEL, hidden: true }, where, clock, announcement, back);

  const isHost = (): boolean => session.host() !== undefined;
  const minutesChosen = (): number | null => Number(minutes.value) || null;
  const count = (): number => Math.min(ROOMS_MAX, Math.max(1, Math.round(Number(number.value)) || 1));
  const names = (): readonly string[] => (plan.open ? plan.rooms : Array.from({ length: count() }, (_, index) => t('roomNumber', { number: index + 1 })));

  async function ask(method: string, body: object): Promise<void> {
    try {
      update(await session.shared.request<Plan>(`breakouts/${method}`, body));
    } catch (error) {
      console.warn(`breakouts/${method}`, error);
      problem(t('hostFailed'));
    }
  }

  function update(next: Plan): void {
    const hadEnded = !next.open && plan.open;
    plan = { ...plan, ...next };
    endsAt = next.open && typeof next.remaining_ms === 'number' ? Date.now() + next.remaining_ms : undefined;
    if (next.open && next.message) setText(announcement, t('toAllRooms', next.message));
    if (hadEnded) {
      chosen.clear();
      setText(announcement, '');
    }
    draw();
    changed();
  }

  function refresh(): void {
    session.shared.request<Plan>('breakouts/state', {}).then(update, (error: unknown) => console.warn('breakouts/state', error));
  }

  function assignByChance(): void {
    const others = (plan.people ?? []).filter(({ identity }) => identity !== session.people().find((person) => person.isLocal)?.identity);
    for (const [identity, room] of spread(others.map(({ identity }) => identity), count(), Math.random)) chosen.set(identity, room);
    draw();
  }

  async function openRooms(): Promise<void> {
    const known = new Set((plan.people ?? []).map(({ identity }) => identity));
    const places = Object.fromEntries([...chosen].filter(([identity, room]) => room > 0 && room <= count() && known.has(identity)));
    await ask('open', { id: String(Date.now()), rooms: names(), places, may_choose: choice.checked, minutes: minutesChosen() });
  }

  function draw(): void {
    drawCard();
    const shape = JSON.stringify([plan, names(), [...chosen], isHost(), document.documentElement.lang]);
    if (shape === drawn || shown() !== PANEL) return;
    drawn = shape;
    const { open } = plan;
    for (const element of [numberField, choiceField, random, openButton]) element.hidden = open || !isHost();
    for (const element of [message, callBack]) element.hidden = !open || !isHost();
    setup.hidden = !isHost();
    foot.hidden = !isHost();
    const focused = panel.contains(document.activeElement) ? (document.activeElement as HTMLElement).dataset['act'] : undefined;
    rooms.replaceChildren(...(open ? plan.rooms.map(roomRow) : []));
    people.replaceChildren(...(isHost() ? (plan.people ?? []).map(personRow) : []));
    if (focused) [...panel.querySelectorAll<HTMLElement>('[data-act]')].find(({ dataset }) => dataset['act'] === focused)?.focus();
  }

  function roomRow(name: string, index: number): HTMLElement {
    const room = index + 1;
    const inside = plan.people?.filter((person) => person.room === room).length;
    const join = h('button', { type: 'button', class: 'secondary slim', 'data-act': `join ${room}`, 'aria-label': t('joinRoom', { room: name }), onclick: () => void ask('choose', { room }) }, t('join'));
    join.hidden = plan.room === room || !(isHost() || plan.may_choose);
    return h('li', { class: 'person' }, h('span', { class: 'person-name' }, h('bdi', {}, name)), inside !== undefined && h('span', { class: 'soft' }, t('people', { count: inside })), join);
  }

  function personRow({ identity, name, room }: { identity: string; name: string; room: number }): HTMLElement {
    const label = name || identity;
    const here = plan.open ? room : (chosen.get(identity) ?? 0);
    const options = [t('mainRoom'), ...names()].map((text, value) => h('option', { value, selected: value === here }, text));
    const select = h('select', { class: 'slim', 'data-act': `place ${identity}`, 'aria-label': t('roomOf', { name: label }) }, ...options);
    select.addEventListener('change', () => {
      if (plan.open) return void ask('assign', { places: { [identity]: Number(select.value) } });
      chosen.set(identity, Number(select.value));
    });
    return h('li', { class: 'person' }, h('span', { class: 'person-name', title: label }, h('bdi', {}, label)), select);
  }

  function drawCard(): void {
    const room = plan.room ?? 0;
    const away = room > 0 && isBreakout(session.fullRoomName);
    card.hidden = !plan.open && !away;
    setText(where, away ? (plan.rooms[room - 1] ?? t('breakoutRooms')) : t('roomsAreOpen'));
    setText(clock, endsAt === undefined ? '' : duration(endsAt - Date.now()));
    setAttribute(clock, 'aria-label', endsAt === undefined ? undefined : t('timeLeft'));
    back.hidden = !away;
  }

  session.shared.on('breakouts', (event) => {
    if (event) update(event as Plan);
    refresh();
  });
  session.shared.on('breakouts-message', (event) => {
    const { name, text: said } = (event ?? {}) as { name?: string; text?: string };
    if (said) setText(announcement, t('toAllRooms', { name: name ?? '', text: said }));
  });
  session.shared.onConnected(refresh);
  const timer = setInterval(() => shown() === PANEL && isHost() && refresh(), REFRESH_MS);

  return {
    activities: [{ name: PANEL, icon: 'grid', label: () => t('breakoutRooms'), isAvailable: () => isHost() || (plan.open && plan.may_choose === true), open: () => show(PANEL) }],
    panels: [
      {
        name: PANEL,
        root: panel,
        focus: () => closeButton.focus(),
        shown(open) {
          drawn = '';
          if (open) refresh();
        },
      },
    ],
    overlays: [card],
    draw: () => draw(),
    ended: () => clearInterval(timer),
  };
}
