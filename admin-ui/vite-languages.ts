// Writes the texts of each language as JSON, from which the node completes and checks the operator's files.
import type { Plugin } from 'vite';
import { ar } from './src/meet/text/ar.ts';
import { de } from './src/meet/text/de.ts';
import { en } from './src/meet/text/en.ts';
import { es } from './src/meet/text/es.ts';
import { fr } from './src/meet/text/fr.ts';
import { hi } from './src/meet/text/hi.ts';
import { it } from './src/meet/text/it.ts';
import { ja } from './src/meet/text/ja.ts';
import { nl } from './src/meet/text/nl.ts';
import { pl } from './src/meet/text/pl.ts';
import { pt } from './src/meet/text/pt.ts';
import { ru } from './src/meet/text/ru.ts';
import { tr } from './src/meet/text/tr.ts';
import { zh } from './src/meet/text/zh.ts';

export const languageFiles: Plugin = {
  name: 'language-files',
  generateBundle() {
    for (const [tag, texts] of Object.entries({ ar, de, en, es, fr, hi, it, ja, nl, pl, pt, ru, tr, zh })) {
      this.emitFile({ type: 'asset', fileName: `meet/languages/${tag}.json`, source: JSON.stringify(texts) });
    }
  },
};
