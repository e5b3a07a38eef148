// The key of an encrypted meeting in the fragment of its link, which browsers do not send to servers.

/** 32 bytes in base64url. Mail programs may append punctuation. */
const KEY = /^[\w-]{43}(?![\w-])/;

/** The value of `key` in a fragment such as `#key=…`, even if it is cut off. */
export function keyInFragment(link: string): string | undefined {
  const value = /#(?:[^#\s]*&)?key=([^&\s]*)/.exec(link)?.[1];
  return value === undefined ? undefined : (KEY.exec(value)?.[0] ?? value);
}

/** The key in a pasted link or invitation, or the pasted key itself. */
export const keyInText = (text: string): string => keyInFragment(text) ?? text.trim();

export const isKey = (text: string): boolean => KEY.exec(text)?.[0] === text;

export const withKey = (link: string, key: string | undefined): string => (key ? `${link.split('#')[0]}#key=${key}` : link);
