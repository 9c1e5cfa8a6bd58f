import { expect, it } from 'vitest';
import { parseMoment } from '../../../src/cli/transfer/moment.ts';

const NOW_MS = Date.UTC(2027, 0, 2, 8);

it.for<[string, number]>([
  ['10m ago', NOW_MS - 600_000],
  ['1.5 hours ago', NOW_MS - 5_400_000],
  ['250ms ago', NOW_MS - 250],
  ['2027-01-02T08:00:00.123Z', NOW_MS + 123],
  ['2027-01-02 09:00+01', NOW_MS],
  ['2027-01-02T02:30:00-0530', NOW_MS],
  ['2027-01-02T08:00:00', new Date(2027, 0, 2, 8).getTime()],
])('parses %s', ([text, ms]) => {
  expect(parseMoment(text, NOW_MS)).toBe(ms);
});

it.for([
  '',
  '10m',
  '10 ago',
  '1 month ago',
  '99999d ago',
  '2027-01-02',
  '2027-02-30T00:00Z',
  '2027-13-01T00:00Z',
  '1798876224',
])('rejects "%s"', text => {
  expect(parseMoment(text, NOW_MS)).toBeUndefined();
});
