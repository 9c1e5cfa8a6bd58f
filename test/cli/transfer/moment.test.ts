import { afterEach, expect, it, vi } from 'vitest';
import { parseMoment } from '../../../src/cli/transfer/moment.ts';

const NOW_MS = Date.UTC(2027, 0, 2, 8);

afterEach(() => void vi.unstubAllEnvs());

it.for<[string, number]>([
  ['10m ago', NOW_MS - 600_000],
  ['1.5 hours ago', NOW_MS - 5_400_000],
  ['1h30m ago', NOW_MS - 5_400_000],
  ['1 day 2 hrs 3 Minutes 4s ago', NOW_MS - 93_784_000],
  ['250ms ago', NOW_MS - 250],
  ['2027-01-02T08:00:00.123Z', NOW_MS + 123],
  ['2027-01-02 09:00+01', NOW_MS],
  ['2027-01-02T02:30:00-0530', NOW_MS],
  ['2027-01-02 08:00:00 UTC', NOW_MS],
  ['2027-01-02 08:00 gmt', NOW_MS],
  ['2027-01-02T17:00:00', NOW_MS],
  ['1798876800', NOW_MS],
  ['@1798876800.5', NOW_MS + 500],
  ['1798876800.123999', NOW_MS + 123],
  ['1798876800123', NOW_MS + 123],
])('parses %s in Tokyo', ([text, ms]) => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  expect(parseMoment(text, NOW_MS)).toBe(ms);
});

it.for([
  '',
  '10m',
  '10 ago',
  '1h30 ago',
  '1 month ago',
  '99999d ago',
  '2027-01-02',
  '2027-02-30T00:00Z',
  '2027-13-01T00:00Z',
  '2027-01-02 08:00 CST',
  '20270102',
  '202701020800',
])('rejects "%s"', text => {
  expect(() => parseMoment(text, NOW_MS)).toThrow('Expected a time such as');
});

it.for<[string, string, string]>([
  ['Europe/Berlin', '2026-10-25 02:00', 'show this time twice: add +02:00 or +01:00'],
  ['Europe/Berlin', '2026-03-29 02:30', 'skip this time: add +01:00 or +02:00'],
  ['America/New_York', '2026-11-01 01:59:59.999', 'show this time twice: add -04:00 or -05:00'],
  ['Australia/Lord_Howe', '2026-04-05 01:45', 'show this time twice: add +11:00 or +10:30'],
])('in %s, refuses %s', ([zone, text, reason]) => {
  vi.stubEnv('TZ', zone);
  expect(() => parseMoment(text, NOW_MS)).toThrow(`Clocks in ${zone} ${reason}, or use UTC.`);
});

it.for<[string, string]>([
  ['2026-10-25 01:59:59.999', '2026-10-24T23:59:59.999Z'],
  ['2026-10-25 02:30+01:00', '2026-10-25T01:30:00.000Z'],
  ['2026-10-25 03:00', '2026-10-25T02:00:00.000Z'],
  ['2026-03-29 03:00', '2026-03-29T01:00:00.000Z'],
])('accepts %s, next to a change of the clocks', ([text, utc]) => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(new Date(parseMoment(text, NOW_MS)).toISOString()).toBe(utc);
});
