import { fail, unsupported } from '../errors.ts';

/** The numeric conversions of C's `strftime` and `strptime`, in UTC. */

const DAY_MS = 86_400_000;
const MAX_PATTERN_BYTES = 1_024;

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
  if (date.getUTCFullYear() > 9_999) return null;
  const iso = date.toISOString();
  return partsOf(pattern)
    .map(part => (typeof part === 'string' ? part : iso.slice(...part)))
    .join('');
}

/** @returns Unix seconds; null if the text does not fit the pattern. */
export function parseTime(text: string, pattern: string): number | null {
  let iso = '2000-01-01T00:00:00Z';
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
  const ms = Date.parse(iso);
  return Number.isNaN(ms) ? null : ms / 1_000;
}
