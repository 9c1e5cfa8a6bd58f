import { fail, unsupported } from '../errors.ts';

/** The numeric conversions of C's `strftime` and `strptime`, in UTC. */

export const ISO_FORMAT = '%FT%TZ';

const DAY_MS = 86_400_000;
export const MAX_PATTERN_BYTES = 1_024;

/** Where each conversion is in an ISO 8601 time. */
const ISO_RANGES: ReadonlyMap<string, readonly [start: number, end: number]> = new Map(
  Object.entries({ Y: [0, 4], y: [2, 4], m: [5, 7], d: [8, 10], H: [11, 13], M: [14, 16], S: [17, 19] } as const),
);

const SHORTHANDS: Readonly<Record<string, string>> = { '%F': '%Y-%m-%d', '%T': '%H:%M:%S', '%R': '%H:%M' };

/** From 0. */
export function dayOfYear(date: Date): number {
  return Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear())) / DAY_MS);
}

/** A literal character, or the range of a conversion. */
function partsOf(pattern: string): readonly (string | readonly [start: number, end: number])[] {
  if (pattern.length > MAX_PATTERN_BYTES) fail(`ERR a time format has at most ${MAX_PATTERN_BYTES} bytes`);
  const tokens = pattern.replace(/%./gs, token => SHORTHANDS[token] ?? token).match(/%?./gs) ?? [];
  return tokens.map(token =>
    token.length === 1 || token === '%%'
      ? token[0]!
      : (ISO_RANGES.get(token[1]!) ?? unsupported(`the time format ${token}`)),
  );
}

export function formatTime(date: Date, pattern: string): string | null {
  if (date.getUTCFullYear() < 0 || date.getUTCFullYear() > 9_999) return null;
  const iso = date.toISOString();
  return partsOf(pattern)
    .map(part => (typeof part === 'string' ? part : iso.slice(...part)))
    .join('');
}

/** Copies the numbers of a text into an ISO 8601 time. @returns null if the text does not fit the pattern. */
export function isoTimeOf(text: string, pattern: string, defaults: string): string | null {
  let iso = defaults;
  let at = 0;
  for (const part of partsOf(pattern)) {
    if (typeof part === 'string') {
      if (text[at++] !== part) return null;
      continue;
    }
    const [start, end] = part;
    const digits = /^\d+/.exec(text.slice(at, at + end - start))?.[0];
    if (digits === undefined) return null;
    iso = iso.slice(0, start) + digits.padStart(end - start, '0') + iso.slice(end);
    at += digits.length;
  }
  return iso;
}

/** Trims and collapses white space. It keeps only as many words as a pattern can match. */
function spaced(text: string): string {
  const words = text.split(/[ \t-\r]+/, MAX_PATTERN_BYTES);
  return words.filter(word => word !== '').join(' ');
}

/** As in C, the defaults are the year 1900 and the day before the first. @returns Unix seconds; null if invalid. */
export function parseTime(text: string, pattern: string): number | null {
  const iso = isoTimeOf(spaced(text), spaced(pattern), '____-01-__T00:00:00');
  if (iso === null) return null;
  const read = (start: number, length = 2): number => Number(iso.slice(start, start + length));
  const [month, day, hour, minute, second] = [read(5), read(8), read(11), read(14), read(17)];
  if (month < 1 || month > 12 || day < 1 || day > 31 || hour > 23 || minute > 59 || second > 61) return null;
  const year = iso[0] === '_' ? (read(2) < 69 ? 2000 : 1900) + (read(2) || 0) : read(0, 4);
  return new Date(0).setUTCFullYear(year, month - 1, day || 0) / 1_000 + 3_600 * hour + 60 * minute + second;
}
