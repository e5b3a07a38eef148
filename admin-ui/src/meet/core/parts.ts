// The parts of the meeting page that an address or an application can hide.

/** The buttons of the control bar. */
export const CONTROLS = [
  'mic',
  'camera',
  'screen',
  'record',
  'pause',
  'hand',
  'react',
  'captions',
  'chat',
  'questions',
  'people',
  'settings',
  'activities',
  'more',
  'leave',
] as const;
export type ControlName = (typeof CONTROLS)[number];

/** Entries of menus, and actions on chat messages. */
const ACTIONS = ['polls', 'present', 'notes', 'whiteboard', 'breakouts', 'live', 'mute', 'stop-camera', 'remove', 'cohost', 'reply', 'delete'];

const PARTS: readonly string[] = ['header', 'controls', 'invite', 'picture', 'view', 'theme', ...CONTROLS, 'backgrounds', ...ACTIONS];

/** Parts with other elements than the button of this name. The signs of a recording and a live stream stay visible without the header. */
const ELEMENTS: Readonly<Record<string, string>> = {
  header: '.top > :not(.recorded, .live-sign)',
  controls: '.bar',
  backgrounds: '.backgrounds',
  reply: '.chat-reply',
  delete: '.chat-delete',
  invite: '[data-control="invite"], [data-part="invite"]',
  chat: '[data-control="chat"], [data-panel="chat"], .toast[data-kind="chat"]',
  people: '[data-control="people"], [data-panel="people"]',
};

/** Height of the header without its content. */
const NO_HEADER = '.top { min-height: 8px !important; padding-block: 0 !important }';

/** The error message for a name that is none of a part. */
export function partProblem(name: string): string | undefined {
  return PARTS.includes(name) ? undefined : `${JSON.stringify(name)} cannot be hidden; the parts are ${PARTS.join(', ')}`;
}

/** The style sheet that hides the parts. */
export function hidingStyle(parts: ReadonlySet<string>): string {
  const rules = [...parts].map((part) => `${ELEMENTS[part] ?? `[data-control="${part}"]`} { display: none !important }`);
  return [...rules, parts.has('header') ? NO_HEADER : ''].join('\n');
}

/** Whether a part is hidden, by itself or with the whole control bar. */
export function isPartHidden(hidden: ReadonlySet<string>, part: string): boolean {
  return hidden.has(part) || (hidden.has('controls') && (CONTROLS as readonly string[]).includes(part));
}
