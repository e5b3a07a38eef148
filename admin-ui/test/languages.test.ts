// Every language has every text, with the same placeholders and all plural forms.
import { describe, expect, it } from 'vitest';
import { fill, LANGUAGES, type Language, LOADERS, type Plural, preferred } from '../src/meet/text';
import { en } from '../src/meet/text/en';

const placeholders = (text: string | Plural): string[] => {
  const forms = typeof text === 'string' ? [text] : Object.values(text);
  return [...new Set(forms.flatMap(form => [...(form ?? '').matchAll(/\{(\w+)\}/g)].map(([, name]) => name as string)))].sort();
};

describe.each(Object.keys(LANGUAGES).filter(language => language !== 'en') as Language[])('%s', language => {
  it('has every text with the placeholders of the English one', async () => {
    const texts = await LOADERS[language]?.();
    expect(Object.keys(texts ?? {}).sort()).toEqual(Object.keys(en).sort());
    for (const [key, text] of Object.entries(texts ?? {})) expect([key, placeholders(text)]).toEqual([key, placeholders(en[key as keyof typeof en])]);
  });

  it('has the plural form of every number up to 200', async () => {
    const texts = Object.values((await LOADERS[language]?.()) ?? {});
    const rules = new Intl.PluralRules(language);
    const categories = new Set(Array.from({ length: 200 }, (_, count) => rules.select(count)));
    for (const text of texts)
      if (typeof text !== 'string') for (const category of categories) expect(text, JSON.stringify(text)).toHaveProperty(category);
  });
});

describe('texts', () => {
  it('have numbers and plural forms of the language', () => {
    expect([1, 2, 1234].map(count => fill(en.people, { count }, 'en'))).toEqual(['1 person', '2 people', '1,234 people']);
    expect(fill({ one: '{count} Person', other: '{count} Personen' }, { count: 1234 }, 'de')).toBe('1.234 Personen');
  });
  it('do not replace placeholders in the names of users', () => {
    expect(fill('{first} and {second}', { first: '{second}', second: 'Bob' }, 'en')).toBe('{second} and Bob');
  });
  it('keep their word order around a name that is written from the right', () => {
    expect(fill('{name} joined', { name: 'ليلى' }, 'en')).toBe('\u2068ليلى\u2069 joined');
    expect(fill('انضم {name}', { name: 'Ada' }, 'ar-EG')).toBe('انضم \u2068Ada\u2069');
  });
  it('are in the first language of the browser that the page has', () => {
    expect(preferred(['sv-SE', 'de-AT', 'en'])).toEqual({ language: 'de', locale: 'de-AT' });
    expect(preferred(['zh-Hant-TW']).language).toBe('zh');
    expect(preferred(['constructor', 'sv'])).toEqual({ language: 'en', locale: 'en' });
    expect(preferred(['pt-br'], ['en', 'pt', 'pt-BR']).language).toBe('pt-BR');
    expect(preferred(['pt-PT'], ['en', 'pt-BR', 'pt']).language).toBe('pt');
  });
});
