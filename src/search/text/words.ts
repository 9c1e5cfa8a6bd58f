import { lowerCase } from './unicode.ts';

/** Redis's default list. */
export const STOP_WORDS: ReadonlySet<string> = new Set(
  `a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to
  was will with`.split(/\s+/),
);

const BACKSLASH = 0x5c;
const SPACE = 0x20;
const IS_WORD_BYTE = Array.from({ length: 256 }, (_, byte) => /[\w\x80-\xff]/.test(String.fromCharCode(byte)));

/** A word consists of letters, digits, underscores, non-ASCII characters and anything printable after a backslash. */
export function endOfWord(text: string, start: number): number {
  for (let at = start; at < text.length; at++) {
    const byte = text.charCodeAt(at);
    if (byte === BACKSLASH && text.charCodeAt(at + 1) >= SPACE) at++;
    else if (!IS_WORD_BYTE[byte]) return at;
  }
  return text.length;
}

export function unescaped(text: string): string {
  return text.includes('\\') ? text.replace(/\\(.)/gs, '$1') : text;
}

/** For tags and parameters, in which a backslash before a letter or a digit stands for itself. */
export function unescapedPunctuation(text: string): string {
  return text.includes('\\') ? text.replace(/\\([^a-zA-Z0-9\x80-\xff])/g, '$1') : text;
}

/** In lower case. */
export function* wordsOf(text: string): Generator<string, void> {
  for (let start = 0; start < text.length;) {
    const end = endOfWord(text, start);
    if (end > start) yield lowerCase(unescaped(text.slice(start, end)));
    start = end + 1;
  }
}
