// The language of the page. Components that have read it are drawn again when it changes.
import type { Language, Texts } from '.';
import { en } from './en';

class CurrentLanguage {
  texts = $state.raw<Texts>(en);
  language = $state<Language>('en');
  /** The browser's variant of the language, such as `en-GB`, for dates and numbers. */
  locale = $state<string>();
}

export const current = new CurrentLanguage();
