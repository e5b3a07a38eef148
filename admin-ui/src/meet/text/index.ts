// The texts of the meeting page in the user's language. English is part of the page; other languages are loaded when they
// are used.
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

/** Languages in their own names. */
export const LANGUAGES = {
  en: 'English',
  de: 'Deutsch',
  es: 'Español',
  fr: 'Français',
  pt: 'Português',
  hi: 'हिन्दी',
  zh: '中文',
  ja: '日本語',
  ar: 'العربية',
} as const;
export type Language = keyof typeof LANGUAGES;

export const LOADERS: { readonly [L in Language]?: () => Promise<Texts> } = {
  de: async () => (await import('./de')).de,
  es: async () => (await import('./es')).es,
  fr: async () => (await import('./fr')).fr,
  pt: async () => (await import('./pt')).pt,
  hi: async () => (await import('./hi')).hi,
  zh: async () => (await import('./zh')).zh,
  ja: async () => (await import('./ja')).ja,
  ar: async () => (await import('./ar')).ar,
};

const RIGHT_TO_LEFT: readonly string[] = ['ar'];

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
export function isolate(text: string, inLocale = current.language as string): string {
  return RIGHT_TO_LEFT_LETTER.test(text) || (RIGHT_TO_LEFT.includes(inLocale.slice(0, 2)) && !text.includes('://')) ? `\u2068${text}\u2069` : text;
}

export function fill(text: string | Plural, values: Readonly<Record<string, string | number>>, inLocale: string): string {
  const form = typeof text === 'string' ? text : (text[new Intl.PluralRules(inLocale).select(Number(values['count']))] ?? text.other);
  // One pass: a placeholder within a user's text is not replaced.
  return form.replace(/\{(\w+)\}/g, (whole, name: string) => {
    const value = values[name];
    return typeof value === 'number' ? value.toLocaleString(inLocale) : isolate(value ?? whole, inLocale);
  });
}

/** The first of the browser's languages that the page has. */
export function preferred(languages: readonly string[]): { readonly language: Language; readonly locale: string } {
  for (const tag of languages) {
    const [base = ''] = tag.toLowerCase().split('-');
    if (Object.hasOwn(LANGUAGES, base)) return { language: base as Language, locale: tag };
  }
  return { language: 'en', locale: 'en' };
}

const isLanguage = (value: string | undefined): value is Language => value !== undefined && Object.hasOwn(LANGUAGES, value);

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
    current.texts = (await LOADERS[next]?.()) ?? en;
  } catch {
    // Offline, or the node was updated: the page stays in its language.
    return;
  }
  current.language = next;
  const browser = preferred(navigator.languages.filter((tag) => tag.toLowerCase().startsWith(next)));
  current.locale = browser.language === next ? browser.locale : next;
  document.documentElement.lang = next;
  document.documentElement.dir = RIGHT_TO_LEFT.includes(next) ? 'rtl' : 'ltr';
}
