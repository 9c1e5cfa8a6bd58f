import { unsupported } from '../errors.ts';
import { mapText } from './unicode.ts';

/** A Snowball stemmer. Unlike the strings in this folder, its words are Unicode text. */
export type Stemmer = (language: string, word: string) => string;

/** Redis's languages, except for Chinese. */
export const LANGUAGES: ReadonlySet<string> = new Set(
  `arabic armenian basque catalan danish dutch english finnish french german greek hindi hungarian indonesian irish
  italian lithuanian nepali norwegian portuguese romanian russian serbian spanish swedish tamil turkish yiddish`.split(
    /\s+/,
  ),
);

/** Precedes a stem in the dictionary. No word has this byte. */
export const STEM_MARK = '\x01';

const MIN_STEMMED_BYTES = 4;
const MAX_STEMMED_BYTES = 128;

export function parseLanguage(name: string): string {
  return LANGUAGES.has(name.toLowerCase()) ? name.toLowerCase() : unsupported(`the language '${name}'`);
}

/** @param minBytes as in Redis, short words are stemmed only in queries: `try` finds `tried`. */
export function stemOf(word: string, language: string, stemmer: Stemmer, minBytes = MIN_STEMMED_BYTES): string {
  if (word.length < minBytes || word.length > MAX_STEMMED_BYTES || /^\d+$/.test(word)) return word;
  return mapText(word, text => stemmer(language, text));
}
