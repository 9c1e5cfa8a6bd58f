// An expression cannot pause, and its operands may have megabytes. So these take linear time, and allocate nothing for
// each byte or match.

import { totalLength } from '../../lib/sum.ts';
import { fail } from '../errors.ts';

const MAX_SPLIT_PARTS = 1_024;
/** `indexOf` is much faster at skipping text, and is linear for a part of this length. */
const HEAD_BYTES = 4;
const PERCENT = 0x25;

/** Counts overlapping ones too, by Knuth-Morris-Pratt. `indexOf` can take the product of the two lengths. */
export function countOccurrences(whole: string, sought: string): number {
  if (sought === '') return whole.length + 1;
  if (sought.length >= whole.length) return Number(sought === whole);
  // For each length of a partial match, that of its longest proper suffix that is a partial match too.
  const borders = new Int32Array(sought.length + 1);
  for (let i = 1; i < sought.length; i++)
    borders[i + 1] = extendMatch(sought, borders, borders[i]!, sought.charCodeAt(i));
  const head = sought.slice(0, HEAD_BYTES);
  let count = 0;
  for (let i = 0, matched = 0; i < whole.length; i++) {
    if (matched === 0) i = whole.indexOf(head, i);
    if (i < 0) break;
    matched = extendMatch(sought, borders, matched, whole.charCodeAt(i));
    if (matched < sought.length) continue;
    count++;
    matched = borders[matched]!;
  }
  return count;
}

/** @returns the length of the partial match after one more byte. */
function extendMatch(sought: string, borders: Int32Array, matched: number, byte: number): number {
  for (let length = matched; ; length = borders[length]!) {
    if (sought.charCodeAt(length) === byte) return length + 1;
    if (length === 0) return 0;
  }
}

/** Replaces each `%s` with the next value, and `%%` with `%`. @throws CommandError */
export function formatText(template: string, values: readonly string[]): string {
  const out = Buffer.allocUnsafe(template.length + totalLength(values));
  let end = 0;
  for (let i = 0, used = 0; i < template.length; i++) {
    const byte = template.charCodeAt(i);
    if (byte !== PERCENT || template.charCodeAt(++i) === PERCENT) out[end++] = byte;
    else if (template[i] !== 's') fail('Unknown format specifier passed');
    else end += out.write(values[used++] ?? fail('Not enough arguments for format'), end, 'latin1');
  }
  return out.toString('latin1', 0, end);
}

const [KEPT, STRIPPED, SEPARATOR] = [0, 1, 2];
/** What each byte is to the running `splitText`. */
const roles = new Uint8Array(256);

/** Splits at each byte of `separators`, trims the bytes of `stripped`, and leaves out empty parts. */
export function splitText(whole: string, separators: string, stripped: string): readonly string[] {
  roles.fill(KEPT);
  for (let i = 0; i < stripped.length; i++) roles[stripped.charCodeAt(i)] = STRIPPED;
  for (let i = 0; i < separators.length; i++) roles[separators.charCodeAt(i)] = SEPARATOR;
  const parts: string[] = [];
  for (let i = 0, first = -1, last = -1; i <= whole.length && parts.length < MAX_SPLIT_PARTS; i++) {
    const role = i < whole.length ? roles[whole.charCodeAt(i)] : SEPARATOR;
    if (role === KEPT) {
      if (first < 0) first = i;
      last = i;
    } else if (role === SEPARATOR && first >= 0) {
      parts.push(whole.slice(first, last + 1));
      first = -1;
    }
  }
  return parts;
}
