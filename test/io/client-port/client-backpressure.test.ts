import { expect, it } from 'vitest';
import { ClientBackpressure } from '../../../src/io/client-port/client-backpressure.ts';

const BUS = {};
const DISK = {};

/** Marks with `w` each of the ticks in which clients are paused. `isBehind` says when each source is behind. */
function waits(ticks: number, isBehind: { readonly bus: (tick: number) => boolean; disk(tick: number): boolean }) {
  let isPaused = false;
  const pressure = new ClientBackpressure(on => {
    expect(on).not.toBe(isPaused);
    isPaused = on;
  });
  let row = '';
  for (let tick = 0; tick < ticks; tick++) {
    pressure.tick();
    pressure.set(BUS, isBehind.bus(tick));
    pressure.set(DISK, isBehind.disk(tick));
    row += isPaused ? 'w' : ' ';
  }
  return row;
}

const always = () => true;
const never = () => false;
const allButEvery16th = (tick: number) => tick % 16 !== 7;

it.each([
  ['the bus', { bus: always, disk: never }],
  ['the disk', { bus: never, disk: always }],
  ['both', { bus: always, disk: always }],
  ['the bus, and in most ticks the disk', { bus: always, disk: allButEvery16th }],
])('clients are served every sixteenth tick while %s is always behind', (_, isBehind) => {
  expect(waits(48, isBehind)).toBe(`${'w'.repeat(15)} `.repeat(3));
});

it('clients are paused only while something is behind', () => {
  const bus = (tick: number) => tick >= 2 && tick < 14;
  const disk = (tick: number) => tick >= 20 && tick < 22;
  expect(waits(24, { bus, disk })).toBe(`  ${'w'.repeat(12)}      ww  `);
});
