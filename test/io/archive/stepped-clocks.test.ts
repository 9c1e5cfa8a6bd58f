import { describe, expect, it } from 'vitest';
import { Archive } from '../../../src/io/archive/archive.ts';
import { ChainWriter } from '../../../src/io/archive/chain-writer.ts';
import { ClockWitness } from '../../../src/io/archive/clock-witness.ts';
import { pin } from '../../../src/io/archive/pins.ts';
import { UNKNOWN_TIME } from '../../../src/io/disk/wal/timestamp.ts';
import { randomBelow, randomElement } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { seedRange } from '../../sim/seed-range.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { ArchivedStore } from './archived-store.ts';

const HOUR_MS = 3_600_000;

/** A store whose clock can be wrong, and that notices as an `Archiver` does. */
class ClockedStore extends ArchivedStore {
  /** The true time. Timestamps are further apart than a restore may lag. */
  trueMs = this.nowMs;
  #witness = new ClockWitness();
  #versions = 0;

  pass(ms: number): void {
    this.trueMs += ms;
    this.nowMs += ms;
  }

  /** @returns the time on its clock. */
  async write(): Promise<number> {
    this.put(1, Buffer.from(String(++this.#versions)));
    const { nowMs } = this;
    this.stamp(this.#witness.read(nowMs + 10, this.trueMs));
    await this.archiveAll();
    this.trueMs += this.nowMs - nowMs;
    this.#witness.read(this.nowMs, this.trueMs);
    return this.nowMs;
  }

  async reboot(downMs: number, errorMs: number): Promise<void> {
    await this.restart();
    this.#witness = new ClockWitness();
    this.pass(downMs);
    this.nowMs = this.trueMs + errorMs;
  }
}

/** Steps the clock both ways, also at restarts, and then asks for the times at which it was right. */
async function checkSteppedClock(seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const store = await new ClockedStore().restart();
  const states = new Map<number, unknown>();
  for (let i = 0; i < 40; i++) {
    const errorMs = randomElement(random, [0, 0, 0, -1, 1])! * (1 + randomBelow(random, 10)) * 100_003;
    if (i % 8 === 7) await store.reboot(randomBelow(random, 200_000), errorMs);
    else if (i % 2 === 1) store.nowMs = store.trueMs + errorMs;
    const ms = await store.write();
    if (ms === store.trueMs) states.set(ms, store.states.get(ms));
    store.pass(60_000);
  }
  let restored = 0;
  for (const [ms, state] of states) {
    const found = await store.restore(ms);
    if (found === undefined) expect(store.archive.gapsAt(ms), 'the reason').not.toEqual([]);
    else expect(found, 'the state').toEqual(state);
    restored += Number(found !== undefined);
  }
  expect(restored, 'restored moments').toBeGreaterThan(states.size / 3);
}

describe('An archive whose clock steps', SLOW, () => {
  it.for(seedRange(40, 2))('restores a moment exactly, or says why not: seed %i', checkSteppedClock);

  it('restores what precedes a boot with a slow clock, and names what that clock has shown twice', async () => {
    const store = await new ClockedStore().restart();
    const firstMs = await store.write();
    store.pass(HOUR_MS);
    const rightMs = await store.write();
    const rightState = store.states.get(rightMs);
    store.pass(HOUR_MS);
    await store.write();
    await store.reboot(1_000, -1.5 * HOUR_MS);
    const twiceMs = await store.write();
    store.nowMs = store.trueMs;
    await store.write();

    expect(await store.restore(rightMs)).toEqual(rightState);
    expect(await store.restore(twiceMs)).toBeUndefined();
    expect(store.archive.gapsAt(twiceMs)).toEqual([expect.stringContaining('showed this time more than once')]);
    const [older] = store.archive.chains;
    expect(new Archive([older!.path]).ranges()).toEqual([
      { fromMs: expect.toSatisfy(ms => ms <= firstMs), toMs: older!.range!.toMs },
    ]);
  });

  it('has the time for which its node was down, unless a step back shows that the boot may have had a fast clock', async () => {
    const store = await new ClockedStore().restart();
    const firstMs = await store.write();
    await store.reboot(60_000, 0);
    const lastMs = await store.write();
    await store.reboot(60_000, HOUR_MS);
    const fastMs = await store.write();
    store.pass(10_000);
    await store.write();
    store.nowMs = store.trueMs;
    const correctedMs = await store.write();

    expect(await store.restore(firstMs + 30_000)).toEqual(store.states.get(firstMs));
    for (const ms of [lastMs, correctedMs]) expect(await store.restore(ms)).toEqual(store.states.get(ms));
    for (const ms of [correctedMs - 5_000, correctedMs + 1, correctedMs + HOUR_MS / 2, fastMs]) {
      expect(await store.restore(ms)).toBeUndefined();
      expect(store.archive.gapsAt(ms)).toHaveLength(1);
    }
  });

  it('lacks the downtime between a boot with a slow clock and one with the right time', async () => {
    const store = await new ClockedStore().restart();
    const firstMs = await store.write();
    for (const errorMs of [-HOUR_MS, 0]) {
      await store.reboot(1_000, errorMs);
      await store.write();
    }
    expect(await store.restore(firstMs)).toEqual(store.states.get(firstMs));
    expect(await store.restore(firstMs - 60_000)).toBeUndefined();
  });

  it.for([-30, 30])('keeps its retention and its pins through a boot that is %i days off', async days => {
    const store = await new ClockedStore({ retentionMs: 4 * HOUR_MS }).restart();
    const run = async (hours: number): Promise<number> => {
      for (let i = 0; i < hours; i++) {
        store.pass(HOUR_MS);
        await store.write();
      }
      return store.nowMs;
    };
    const pinnedMs = await run(1);
    pin(store.archive.chains[0]!.path, pinnedMs);
    const retainedMs = (await run(8)) - HOUR_MS;
    await store.reboot(1_000, days * 24 * HOUR_MS);
    await run(2);
    store.nowMs = store.trueMs;
    await store.write();
    await store.write();
    for (const ms of [pinnedMs, retainedMs]) expect(await store.restore(ms)).toBeDefined();
    await run(20);
    expect(store.archive.ranges()).toEqual([
      { fromMs: expect.toSatisfy(ms => ms > store.nowMs - 7 * HOUR_MS), toMs: store.nowMs },
    ]);
  });

  it('lacks the time for which its node was down, if that had ended without knowing the time', async () => {
    const store = await new ClockedStore().restart();
    const lastMs = await store.write();
    store.disk.addTimestamp(UNKNOWN_TIME);
    store.put(2, Buffer.from('acknowledged'));
    await store.reboot(HOUR_MS, 0);
    await store.write();
    expect(store.archive.gapsAt(lastMs + 60_000)).toEqual([expect.stringContaining('did not know the time')]);
  });

  it('is caught if it takes the times of all chains for those of one clock', async () => {
    const { begin } = ChainWriter;
    const trusting: typeof begin = (directory, spool, nowMs) => begin(directory, spool, nowMs, false);
    plant(ChainWriter, 'begin', { value: trusting });
    await expect(checkSteppedClock(1)).rejects.toThrow('the state');
  });
});

it('A node vouches for a pause and for a short doubt, but not for a step or a long doubt', () => {
  const witness = new ClockWitness();
  expect(witness.read(100_000, 0)).toEqual({ unknownMs: 0, isRestart: true });
  expect(witness.read(160_000, 60_000)).toBeUndefined();
  expect([witness.doubt(70_000), witness.read(170_500, 70_500)]).toEqual([false, undefined]);
  expect([71_000, 73_000, 74_000].map(ms => witness.doubt(ms))).toEqual([false, true, false]);
  expect(witness.read(175_000, 75_000)).toEqual({ unknownMs: 4_000, isRestart: false });
  expect(witness.read(200_000, 76_000)).toEqual({ unknownMs: 24_999, isRestart: false });
});
