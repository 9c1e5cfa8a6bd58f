import { InvalidArgumentError } from 'commander';
import { sum } from '../../lib/sum.ts';
import { parseDuration } from '../../lib/units.ts';

const ISO_8601 = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?$/i;
/** Seconds have ten digits from 2001 to 2286, so a year or a date without dashes is not taken for one. */
const UNIX_TIME = /^@?(\d{10})(?:\.(\d+)|(\d{3}))?$/;
const AGO = /^(.+) ago$/i;
const UNIT_WORD = /(?<=[\d ])(sec(ond)?|min(ute)?|h(ou)?r|day)s?$/i;
/** The start of each term of `1h30m` or `1 hour 30 minutes`, except the first. */
const NEXT_TERM = /(?<=[a-z]) ?(?=\d)/i;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;

/**
 * Parses ISO 8601, in which a time without an offset is local; Unix seconds or milliseconds; or a form like `1h30m ago`.
 *
 * @returns Unix milliseconds.
 * @throws InvalidArgumentError
 */
export function parseMoment(text: string, nowMs: number): number {
  const ms = parseUnixTime(text) ?? parseAgo(text, nowMs) ?? parseIso(text);
  if (ms !== undefined) return ms;
  throw new InvalidArgumentError(
    'Expected a time such as 2027-01-02T07:50:00Z, "2027-01-02 07:50 UTC", 1798876200, "1h30m ago" or latest.',
  );
}

function parseUnixTime(text: string): number | undefined {
  const [, seconds, fraction = '', ms = fraction.padEnd(3, '0').slice(0, 3)] = UNIX_TIME.exec(text) ?? [];
  return seconds === undefined ? undefined : Number(seconds + ms);
}

function parseAgo(text: string, nowMs: number): number | undefined {
  const terms = AGO.exec(text)?.[1]?.split(NEXT_TERM);
  if (terms === undefined) return undefined;
  const agoMs = sum(terms.map(term => parseDuration(term.replace(UNIT_WORD, word => word[0]!)) ?? Number.NaN));
  return agoMs <= nowMs ? nowMs - agoMs : undefined;
}

function parseIso(text: string): number | undefined {
  const [, day, time = '', zone] = ISO_8601.exec(text) ?? [];
  const offset = /^[+-]/.test(zone ?? '') ? zone!.replace(/^...$/, '$&:00') : 'Z';
  const ms = Date.parse(`${day}T${time.replace(',', '.')}${offset}`);
  // `Date` would take February 30 for a day in March.
  if (day === undefined || Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day)) return undefined;
  return zone === undefined ? fromLocalTime(ms) : ms;
}

/**
 * `Date` would silently choose an offset for a time that daylight saving repeats or skips.
 *
 * @param clockMs what the local clock shows, read as UTC.
 * @throws InvalidArgumentError
 */
function fromLocalTime(clockMs: number): number {
  const offsetAt = (ms: number): number => -new Date(ms).getTimezoneOffset() * MINUTE_MS;
  const offsets = [...new Set([offsetAt(clockMs - DAY_MS), offsetAt(clockMs + DAY_MS)])];
  const valid = offsets.filter(offsetMs => offsetAt(clockMs - offsetMs) === offsetMs);
  if (valid.length === 1) return clockMs - valid[0]!;
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  const problem = valid.length === 0 ? 'skip this time' : 'show this time twice';
  throw new InvalidArgumentError(
    `Clocks in ${timeZone ?? 'the local time zone'} ${problem}: add ${offsets.map(formatOffset).join(' or ')}, or use UTC.`,
  );
}

function formatOffset(ms: number): string {
  return `${ms < 0 ? '-' : '+'}${new Date(Math.abs(ms)).toISOString().slice(11, 16)}`;
}
