import { expect, it } from 'vitest';
import { DiskBackpressure } from '../../../src/node/persistence/disk-backpressure.ts';

const TICKS = 10_000;
const MIB = 1 << 20;

/**
 * Simulates clients that write `fromClients` bytes in each tick in which they need not wait, other writers that never
 * wait, and a disk that completes `done` bytes a tick.
 */
function run({ fromClients = 0, fromOthers = 0, done = 0 }) {
  const pressure = new DiskBackpressure();
  let waits = '';
  let backlog = 0;
  let most = 0;
  for (let tick = 0; tick < TICKS; tick++) {
    backlog = Math.max(0, backlog - done);
    const isWaiting = pressure.observe(backlog);
    waits += isWaiting ? 'w' : ' ';
    backlog += fromOthers + (isWaiting ? 0 : fromClients);
    most = Math.max(most, backlog);
  }
  const rows = waits.split(' ').map(row => row.length);
  return { share: rows.reduce((a, b) => a + b) / TICKS, longest: Math.max(...rows), most };
}

it('clients of a disk that keeps up never wait', () => {
  expect(run({ fromClients: MIB, done: MIB }).share).toBe(0);
});

it('clients that write four times as fast as the disk wait often but briefly, and no write has to be refused', () => {
  const { share, longest, most } = run({ fromClients: 4 * MIB, done: MIB });
  expect(share).toBeCloseTo(0.75, 1);
  expect(longest).toBeLessThanOrEqual(4);
  expect(most).toBeLessThan(28 * MIB);
});

it('clients wait in every tick while the disk hangs, or while others write faster than the disk', () => {
  expect(run({ fromClients: 4 * MIB }).share).toBeCloseTo(1, 2);
  expect(run({ fromOthers: 2 * MIB, done: MIB }).share).toBeCloseTo(1, 2);
});
