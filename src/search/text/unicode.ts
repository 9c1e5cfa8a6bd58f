import { toUtf8 } from '../../lib/own-bytes.ts';

function isAscii(bytes: string): boolean {
  return !/[\x80-\xff]/.test(bytes);
}

export function fromUtf8(bytes: string): string {
  return isAscii(bytes) ? bytes : Buffer.from(bytes, 'latin1').toString();
}

/** Changes text in UTF-8. Of other bytes, only the ASCII letters change. */
export function mapText(bytes: string, change: (text: string) => string): string {
  if (isAscii(bytes)) return change(bytes);
  const text = fromUtf8(bytes);
  return toUtf8(text) === bytes ? toUtf8(change(text)) : bytes.replace(/[a-z]+/gi, change);
}

type LetterCase = 'lower' | 'upper';

/** Like `mapText`, but without a call for each word of invalid UTF-8, of which there may be millions. */
export function changeCase(bytes: string, to: LetterCase): string {
  const change = (text: string): string => (to === 'lower' ? text.toLowerCase() : text.toUpperCase());
  if (isAscii(bytes)) return change(bytes);
  const text = fromUtf8(bytes);
  return !text.includes('\ufffd') || toUtf8(text) === bytes ? toUtf8(change(text)) : changeAsciiCase(bytes, to);
}

export function changeAsciiCase(bytes: string, to: LetterCase): string {
  const first = (to === 'lower' ? 'A' : 'a').charCodeAt(0);
  const copy = Buffer.from(bytes, 'latin1');
  for (let i = 0; i < copy.length; i++) if (copy[i]! >= first && copy[i]! < first + 26) copy[i]! ^= 0x20;
  return copy.toString('latin1');
}

/** `toLowerCase` has a special sigma for the end of a word, with which a prefix would not match its words. */
export function lowerCase(bytes: string): string {
  return isAscii(bytes) ? bytes.toLowerCase() : mapText(bytes, text => text.toLowerCase().replaceAll('ς', 'σ'));
}

/** Unicode's full case folding, which also turns `ß` into `ss`. It leaves the dotless i alone. */
export function foldCase(bytes: string): string {
  if (isAscii(bytes)) return bytes.toLowerCase();
  return lowerCase(mapText(bytes, text => text.toLowerCase().replace(/[^ı]+/g, run => run.toUpperCase())));
}

/** `String.trim` would also remove 0xa0, which ends many UTF-8 sequences. */
export function trimBytes(bytes: string): string {
  const characters = ' \t\n\v\f\r';
  let [start, end] = [0, bytes.length];
  while (start < end && characters.includes(bytes[start]!)) start++;
  while (end > start && characters.includes(bytes[end - 1]!)) end--;
  return bytes.slice(start, end);
}
