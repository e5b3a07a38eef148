// Messages between the meeting page in a frame and the application around it: `public/meet/embed.js` is the other end.
import { ALL_LANGUAGES, type Language } from '../text';
import type { Person } from './model';
import { partProblem } from './parts';

/** Longest room or name, characters; LiveKit's own limit. */
const NAME_MAX = 256;
/** Longest token, characters: it has to fit the address of a request. */
const TOKEN_MAX = 16_000;
export const THEMES = ['auto', 'light', 'dark'] as const;

export interface JoinRequest {
  readonly room?: string;
  readonly name?: string;
  readonly token?: string;
  readonly mic?: boolean;
  readonly camera?: boolean;
  /** Shows the test of the devices first. */
  readonly check?: boolean;
}

/** The commands of an application, with the type of their value. */
export interface Commands {
  join: JoinRequest;
  leave: undefined;
  microphone: boolean;
  camera: boolean;
  screen: boolean;
  theme: (typeof THEMES)[number];
  language: Language;
  hide: readonly string[];
}
export type Command = { readonly [Name in keyof Commands]: { readonly id: number; readonly name: Name; readonly value: Commands[Name] } }[keyof Commands];

export interface EmbedEvent {
  readonly name: 'participant-joined' | 'participant-left' | 'media' | 'hand';
  readonly detail: Readonly<Record<string, string | boolean>>;
}

const quoted = (value: unknown): string => (JSON.stringify(value) ?? String(value)).slice(0, 60);
const isOneOf = (names: readonly string[]) => (value: unknown): string | undefined => (typeof value === 'string' && names.includes(value) ? undefined : `${quoted(value)} is none of ${names.join(', ')}`);
const isBoolean = (value: unknown): string | undefined => (typeof value === 'boolean' ? undefined : `${quoted(value)} is neither true nor false`);
const isText = (max: number) => (value: unknown): string | undefined =>
  typeof value !== 'string' || value === '' ? `${quoted(value)} is not a text` : value.length > max ? `has ${value.length} characters; ${max} are allowed` : undefined;

const JOIN_CHECKS: Readonly<Record<keyof JoinRequest, (value: unknown) => string | undefined>> = { room: isText(NAME_MAX), name: isText(NAME_MAX), token: isText(TOKEN_MAX), mic: isBoolean, camera: isBoolean, check: isBoolean };

function joinProblemOf(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) return `${quoted(value)} is no object with options`;
  for (const [name, option] of Object.entries(value)) {
    if (!Object.hasOwn(JOIN_CHECKS, name)) return `${quoted(name)} is no option; the options are ${Object.keys(JOIN_CHECKS).join(', ')}`;
    const problem = option === undefined ? undefined : JOIN_CHECKS[name as keyof JoinRequest](option);
    if (problem) return `${name}: ${problem}`;
  }
  return 'room' in value || 'token' in value ? undefined : 'room or token is missing';
}

const CHECKS: { readonly [Name in keyof Commands]: (value: unknown) => string | undefined } = {
  join: joinProblemOf,
  leave: () => undefined,
  microphone: isBoolean,
  camera: isBoolean,
  screen: isBoolean,
  theme: isOneOf(THEMES),
  language: isOneOf(ALL_LANGUAGES),
  hide: (value) => (Array.isArray(value) ? value.map((part) => partProblem(String(part))).find(Boolean) : `${quoted(value)} is not a list`),
};

/** The command of a message, or the reason why it is none; `undefined` for messages of others than `embed.js`. */
export function readCommand(message: unknown): Command | { readonly id: number; readonly error: string } | undefined {
  if (typeof message !== 'object' || message === null) return undefined;
  const { starling, id, name, value } = message as Record<string, unknown>;
  if (starling !== 'command' || typeof id !== 'number' || typeof name !== 'string') return undefined;
  if (!Object.hasOwn(CHECKS, name)) return { id, error: `${quoted(name)} is no command` };
  const problem = CHECKS[name as keyof Commands](value);
  return problem ? { id, error: `${name}: ${problem}` } : ({ id, name, value } as Command);
}

/** Whether an origin is in the operator's list, whose entries have the form of `frame-ancestors`. */
export function mayEmbed(origin: string, list: string): boolean {
  return list.split(' ').some((source) => {
    if (source === '*') return true;
    const pattern = source.replace(/[.+?^${}()|[\]\\]/g, '\\$&').replace(/:\*$/, '(:\\d+)?').replace('//*', '//[^/:]+');
    return source !== '' && new RegExp(`^${pattern}$`).test(origin);
  });
}

/** What an application is told about the difference between two states of the meeting. */
export function embedEvents(before: readonly Person[], after: readonly Person[]): EmbedEvent[] {
  const earlier = new Map(before.map((person) => [person.identity, person]));
  const now = new Set(after.map(({ identity }) => identity));
  const who = ({ identity, name }: Person): { identity: string; name: string } => ({ identity, name });
  const events: EmbedEvent[] = before.filter(({ identity, isLocal }) => !isLocal && !now.has(identity)).map((person) => ({ name: 'participant-left', detail: who(person) }));
  for (const person of after) {
    const old = earlier.get(person.identity);
    if (!old && !person.isLocal) events.push({ name: 'participant-joined', detail: who(person) });
    const { micOn, cameraOn, screenOn, handAt } = person;
    if (person.isLocal && (old?.micOn !== micOn || old.cameraOn !== cameraOn || old.screenOn !== screenOn)) events.push({ name: 'media', detail: { microphone: micOn, camera: cameraOn, screen: screenOn } });
    if (Boolean(old?.handAt) !== Boolean(handAt)) events.push({ name: 'hand', detail: { ...who(person), raised: Boolean(handAt) } });
  }
  return events;
}
