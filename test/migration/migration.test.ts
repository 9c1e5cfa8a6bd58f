// `npm run test:migration`. KEYS sets the size, and REDIS_SERVER the executable of Redis 7 or later, or of Valkey.

import { expect, it } from 'vitest';
import { roundTrip } from './round-trip.ts';

const KEYS = Number(process.env['KEYS'] ?? 1_000_000);
const SIZES = [Math.ceil(KEYS / 4), KEYS];
const TIMEOUT_MS = 7_200_000;

const peaks: number[] = [];

it.each(SIZES)(
  'moves %i keys in under writes and faults, and out again',
  async keys => {
    const log = (line: string): void => void process.stdout.write(`${line}\n`);
    peaks.push(await roundTrip({ keys, redisServer: process.env['REDIS_SERVER'], log }));
  },
  TIMEOUT_MS,
);

it.runIf(process.platform === 'linux')('needs hardly more memory for four times the keys', () => {
  expect(peaks[1]).toBeLessThan(1.25 * peaks[0]!);
});
