// Formats names, initials, colours, times and sizes.

/** "al-", with which many family names begin. It is not part of their initials. */
const ARABIC_ARTICLE = /^ال(?=..)/u;
const JOINING_SCRIPT = /[\p{Script=Arabic}\p{Script=Syriac}\p{Script=Nko}\p{Script=Mongolian}\p{Script=Adlam}]/u;

/** Up to two letters for a name; "?" for a name without letters or digits. */
export function initials(name: string): string {
  const words = name.trim().split(/[\s._-]+/).filter((word) => /[\p{L}\p{N}]/u.test(word));
  const letter = (word: string | undefined): string => [...(word?.replace(/[^\p{L}\p{N}]/gu, '').replace(ARABIC_ARTICLE, '') ?? '')][0] ?? '';
  const first = letter(words[0]);
  const last = words.length > 1 ? letter(words.at(-1)) : '';
  // Arabic letters would join into a word.
  const joiner = last && JOINING_SCRIPT.test(first) ? '\u200C' : '';
  return (first + joiner + last).toLocaleUpperCase() || '?';
}

/** A number that is the same for an identity in every browser. */
export function hashOf(identity: string): number {
  // FNV-1a: identities that differ in one letter get different colours.
  let hash = 0x811c9dc5;
  for (const char of identity) hash = Math.imul(hash ^ (char.codePointAt(0) ?? 0), 0x01000193) >>> 0;
  return ((hash >>> 8) ^ hash) >>> 0;
}

/** A hue in degrees for an identity. */
export const hue = (identity: string): number => hashOf(identity) % 360;

/** `m:ss`, or `h:mm:ss` from an hour on. */
export function duration(milliseconds: number): string {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  const two = (value: number): string => String(value).padStart(2, '0');
  const hours = Math.floor(seconds / 3600);
  const minutes = Math.floor(seconds / 60) % 60;
  return hours > 0 ? `${hours}:${two(minutes)}:${two(seconds % 60)}` : `${minutes}:${two(seconds % 60)}`;
}

/** Creating a format takes longer than drawing a chat message. */
const clocks = new Map<string, Intl.DateTimeFormat>();

/** Hours and minutes in the format of the user's locale. */
export function clock(at: number, locale?: string, timeZone?: string): string {
  const key = `${locale} ${timeZone}`;
  const format = clocks.get(key) ?? new Intl.DateTimeFormat(locale, { hour: 'numeric', minute: '2-digit', timeZone });
  clocks.set(key, format);
  return format.format(at);
}

const SIZE_UNITS = ['byte', 'kilobyte', 'megabyte', 'gigabyte', 'terabyte'];

const unit = (value: number, name: string, digits: number, locale?: string): string =>
  new Intl.NumberFormat(locale, { style: 'unit', unit: name, maximumFractionDigits: digits }).format(value);

/** `10 minutes`, `1 day`. */
export const inWords = (value: number, name: string, locale?: string): string => value.toLocaleString(locale, { style: 'unit', unit: name, unitDisplay: 'long' });

/** `17 bytes`, `512 kB`, `1.5 MB`, `2 GB`. */
export function size(bytes: number, locale?: string): string {
  if (bytes < 1000) return inWords(bytes, 'byte', locale);
  const place = Math.min(SIZE_UNITS.length - 1, Math.floor(Math.log10(bytes) / 3));
  return unit(bytes / 1000 ** place, SIZE_UNITS[place] as string, place > 1 ? 1 : 0, locale);
}

/** `340 kb/s`, `2.5 Mb/s`. */
export function bitRate(kilobits: number, locale?: string): string {
  return kilobits < 1000 ? unit(kilobits, 'kilobit-per-second', 0, locale) : unit(kilobits / 1000, 'megabit-per-second', 1, locale);
}

export function percent(share: number, locale?: string): string {
  return new Intl.NumberFormat(locale, { style: 'percent', maximumFractionDigits: 1 }).format(share);
}

/** A start in seconds since the epoch, in the user's time zone. It names the zone, which may differ from that of the invitation. */
export const startTime = (seconds: number, locale: string | undefined): string =>
  new Date(seconds * 1000).toLocaleString(locale, { weekday: 'long', year: 'numeric', month: 'long', day: 'numeric', hour: 'numeric', minute: '2-digit', timeZoneName: 'short' });
