// The texts of the meeting page in the user's language. English is part of the page; other languages are loaded when they
// are used.
import { basePath } from '../../shared/base-path';
import { recall, remember } from '../../shared/store';
import { current } from './current.svelte';
import { en } from './en';

export type Key = keyof typeof en;
export type Plural = { readonly [category in Intl.LDMLPluralRule]?: string } & { readonly other: string };
/** A language has a text for every key; texts with a number have plural forms. */
export type Texts = { readonly [K in Key]: (typeof en)[K] extends string ? string : Plural };

type Placeholder<Text> = Text extends `${string}{${infer Name}}${infer Rest}` ? Name | Placeholder<Rest> : never;
type NameOf<K extends Key> = Placeholder<(typeof en)[K] extends { readonly other: infer Other } ? Other : (typeof en)[K]>;
type Values<K extends Key> = [NameOf<K>] extends [never] ? [] : [values: { readonly [Name in NameOf<K>]: string | number }];

/** The built-in languages in their own names. */
export const LANGUAGES = {
  en: 'English',
  de: 'Deutsch',
  es: 'Español',
  fr: 'Français',
  it: 'Italiano',
  nl: 'Nederlands',
  pl: 'Polski',
  pt: 'Português',
  tr: 'Türkçe',
  ru: 'Русский',
  hi: 'हिन्दी',
  zh: '中文',
  ja: '日本語',
  ar: 'العربية',
} as const;
/** A language tag, such as `de` or `pt-BR`. */
export type Language = string;

export const LOADERS: Readonly<Record<Language, () => Promise<Texts>>> = {
  de: async () => (await import('./de')).de,
  es: async () => (await import('./es')).es,
  fr: async () => (await import('./fr')).fr,
  it: async () => (await import('./it')).it,
  nl: async () => (await import('./nl')).nl,
  pl: async () => (await import('./pl')).pl,
  pt: async () => (await import('./pt')).pt,
  tr: async () => (await import('./tr')).tr,
  ru: async () => (await import('./ru')).ru,
  hi: async () => (await import('./hi')).hi,
  zh: async () => (await import('./zh')).zh,
  ja: async () => (await import('./ja')).ja,
  ar: async () => (await import('./ar')).ar,
};

/** Languages that the operator has added or corrected. The node inserts their tags into the page. */
const OPERATOR_LANGUAGES: readonly Language[] = globalThis.document?.querySelector<HTMLMetaElement>('meta[name="languages"]')?.content.match(/\S+/g) ?? [];
export const ALL_LANGUAGES: readonly Language[] = [...new Set([...Object.keys(LANGUAGES), ...OPERATOR_LANGUAGES])];

const RIGHT_TO_LEFT: readonly string[] = ['ar', 'ckb', 'dv', 'fa', 'he', 'ps', 'sd', 'ug', 'ur', 'yi'];

/** `pt` for `pt-BR`. */
export const baseOf = (tag: string): string => tag.toLowerCase().split('-')[0] ?? '';

/** Browsers name Norwegian by its written forms. */
const familyOf = (tag: string): string => baseOf(tag).replace(/^n[bn]$/, 'no');

/** The name of a language in that language. */
export function nameOf(tag: Language): string {
  return (LANGUAGES as Record<Language, string>)[tag] ?? new Intl.DisplayNames(tag, { type: 'language' }).of(tag) ?? tag;
}

export const language = (): Language => current.language;
export const currentLocale = (): string | undefined => current.locale;

/** The text of a key in the current language. */
export function t<K extends Key>(key: K, ...[values]: Values<K>): string {
  return fill(current.texts[key], (values ?? {}) as Record<string, string | number>, current.locale ?? current.language);
}

/** A number in the digits of the language. */
export const digits = (value: number): string => value.toLocaleString(current.locale ?? current.language);

const RIGHT_TO_LEFT_LETTER = /[\p{Script=Arabic}\p{Script=Hebrew}]/u;

/** Keeps a user's text from reordering the sentence around it, if the two may be written in different directions. */
export function isolate(text: string, inLocale = current.language): string {
  return RIGHT_TO_LEFT_LETTER.test(text) || (RIGHT_TO_LEFT.includes(baseOf(inLocale)) && !text.includes('://')) ? `\u2068${text}\u2069` : text;
}

export function fill(text: string | Plural, values: Readonly<Record<string, string | number>>, inLocale: string): string {
  const form = typeof text === 'string' ? text : (text[new Intl.PluralRules(inLocale).select(Number(values['count']))] ?? text.other);
  // One pass: a placeholder within a user's text is not replaced.
  return form.replace(/\{(\w+)\}/g, (whole, name: string) => {
    const value = values[name];
    return typeof value === 'number' ? value.toLocaleString(inLocale) : isolate(value ?? whole, inLocale);
  });
}

/** The first of the browser's languages that the page has; otherwise English. */
export function preferred(languages: readonly string[], offered = ALL_LANGUAGES): { readonly language: Language; readonly locale: string } {
  for (const tag of languages) {
    const exact = offered.find((known) => known.toLowerCase() === tag.toLowerCase());
    const related = offered.find((known) => known === baseOf(tag)) ?? offered.find((known) => familyOf(known) === familyOf(tag));
    const language = exact ?? related;
    if (language) return { language, locale: tag };
  }
  return { language: 'en', locale: 'en' };
}

const isLanguage = (value: string | undefined): value is Language => value !== undefined && ALL_LANGUAGES.includes(value);

async function load(tag: Language): Promise<Texts> {
  const isOperators = OPERATOR_LANGUAGES.includes(tag);
  if (!isOperators) return (await LOADERS[tag]?.()) ?? en;
  const response = await fetch(`${basePath}/meet/languages/${tag}.json`);
  if (!response.ok) throw new Error(`status ${response.status}`);
  // During an upgrade, the node that answers may lack texts of this page.
  return { ...en, ...((await response.json()) as Partial<Texts>) };
}

/** Loads the language of the page's address, the one that the user has selected, or the browser's. */
export async function startLanguage(requested: string): Promise<void> {
  const chosen = isLanguage(requested) ? requested : recall('language');
  await useLanguage(isLanguage(chosen) ? chosen : preferred(navigator.languages).language);
}

/** Changes the language of the page, and stores it as the user's choice. */
export async function chooseLanguage(next: Language): Promise<void> {
  remember('language', next);
  await useLanguage(next);
}

/** Changes the language of the page. */
export async function useLanguage(next: Language): Promise<void> {
  try {
    current.texts = await load(next);
  } catch {
    // Offline, or the node was updated: the page stays in its language.
    return;
  }
  current.language = next;
  const browser = preferred(navigator.languages.filter((tag) => baseOf(tag) === baseOf(next)));
  current.locale = browser.language === next ? browser.locale : next;
  document.documentElement.lang = next;
  document.documentElement.dir = RIGHT_TO_LEFT.includes(baseOf(next)) ? 'rtl' : 'ltr';
}
