import { parseDuration } from '../../lib/units.ts';

const ISO_8601 = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|[+-]\d\d(?::?\d\d)?)?$/i;
const UNIT_WORD = /(?<=[\d ])(sec(ond)?|min(ute)?|hour|day)s?$/;

/** Parses ISO 8601, in which a time without an offset is local, or a form like `10m ago`. @returns Unix milliseconds. */
export function parseMoment(text: string, nowMs: number): number | undefined {
  if (text.endsWith(' ago')) {
    const agoMs = parseDuration(text.slice(0, -' ago'.length).replace(UNIT_WORD, word => word[0]!));
    return agoMs === undefined || agoMs > nowMs ? undefined : nowMs - agoMs;
  }
  const [, day, time = '', zone = ''] = ISO_8601.exec(text) ?? [];
  const ms = Date.parse(`${day}T${time.replace(',', '.')}${zone.length === 3 ? `${zone}:00` : zone}`);
  // `Date` would take February 30 for a day in March.
  return day === undefined || Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day) ? undefined : ms;
}
