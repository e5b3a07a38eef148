// The choices of an application for the meeting page: the claim `page` of a token, or the fragment of a Jitsi link.
import type { Params } from './params';

export interface PageOptions {
  readonly title?: string | undefined;
  /** The address to which the page goes at the end. */
  readonly returnUrl?: string | undefined;
  readonly name?: string | undefined;
  /** The application has signed the name. */
  readonly isNameFixed?: boolean;
  readonly lang?: string | undefined;
  readonly mic?: boolean | undefined;
  readonly camera?: boolean | undefined;
  readonly autojoin?: boolean;
  readonly hide: readonly string[];
  /** Hosts can record, which people learn before they join. */
  readonly recorded?: boolean;
  /** The meeting is one of BigBlueButton's API, with welcome messages and a single recording. */
  readonly managed?: boolean;
}

export const textOf = (value: unknown): string | undefined => (typeof value === 'string' && value.trim()) || undefined;

/** The value at a path in nested objects. */
export const valueAt = (value: unknown, ...path: string[]): unknown =>
  path.reduce((object, key) => (object as Record<string, unknown> | undefined)?.[key], value);

/** Other addresses could run scripts. */
export const webAddress = (value: unknown): string | undefined => (typeof value === 'string' && /^https?:\/\//i.test(value) ? value : undefined);

export function pageOptions(claim: unknown): PageOptions {
  const hide = valueAt(claim, 'hide');
  const isOn = (name: string): boolean | undefined => (valueAt(claim, name) === undefined ? undefined : valueAt(claim, name) === true);
  return {
    title: textOf(valueAt(claim, 'title')),
    returnUrl: webAddress(valueAt(claim, 'returnUrl')),
    lang: textOf(valueAt(claim, 'lang')),
    mic: isOn('mic'),
    camera: isOn('camera'),
    hide: Array.isArray(hide) ? hide.map(String) : [],
    recorded: isOn('recorded') ?? false,
    managed: isOn('managed') ?? false,
  };
}

/** The parameters of the page's address, completed by an application's choices. */
export function withOptions(params: Params, page: PageOptions): Params {
  return {
    ...params,
    name: page.name ?? params.name,
    language: params.language || (page.lang ?? ''),
    mic: params.mic && (page.mic ?? true),
    camera: params.camera && (page.camera ?? true),
    autojoin: params.autojoin || (page.autojoin ?? false),
    hide: [...params.hide, ...page.hide],
  };
}
