import { describe, expect, it, vi } from 'vitest';
import { Placement } from '../../src/cluster/replica-placement/placement.ts';
import type { Keyspace } from '../../src/dynamo/keyspace/keyspace.ts';
import { runAllSteps } from '../../src/lib/steps.ts';
import { workMeter } from '../../src/lib/time-slices.ts';
import { SLOT_COUNT, slotOf } from '../../src/protocol/redis/slots.ts';
import { StoreMaintenance } from '../../src/records/store-maintenance.ts';
import { NEVER } from '../../src/storage/records/record.ts';
import { bareKeyspace } from '../dynamo/keyspace/bare-keyspace.ts';
import { namesTo, TestRings } from '../dynamo/rings.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';

const NOW_MS = 1_800_000_000_000;
const KEYS = 5000;

/** A keyspace on a ring of `members`. Half of its keys have expired. */
function keyspaceOf(members: number): Keyspace {
  const placement = runAllSteps(Placement.make(new TestRings('n1').settled(namesTo(members)), 3));
  const keyspace = bareKeyspace({ ...EVENTUAL, name: 'x' }, placement);
  const { store } = keyspace;
  const actor = store.actors.intern('n1.1');
  for (let i = 0; i < KEYS; i++) {
    const key = Buffer.from(`key:${i}`);
    const expiryAtMs = i % 2 === 0 ? NOW_MS - 1 : NOW_MS + 1000;
    store.putValue(slotOf(key), store.hashOf(key), key, key, i + 1, actor, expiryAtMs);
  }
  return keyspace;
}

function tickUntilQuiet(keyspace: Keyspace): void {
  const maintenance = new StoreMaintenance(keyspace, {
    mayDropExpired: true,
    wallMs: () => NOW_MS,
    monotonicMs: () => 0,
  });
  for (let i = 0; i < 200; i++) maintenance.tick();
}

describe('Store maintenance', () => {
  it('drops no expired values while the clock is doubtful', () => {
    const keyspace = keyspaceOf(3);
    const clock = { mayDropExpired: false, wallMs: () => NOW_MS, monotonicMs: () => 0 };
    const maintenance = new StoreMaintenance(keyspace, clock);
    for (let i = 0; i < 200; i++) maintenance.tick();
    expect(keyspace.store.accounts.tombstoneCount).toBe(0);
    clock.mayDropExpired = true;
    for (let i = 0; i < 200; i++) maintenance.tick();
    expect(keyspace.store.accounts.tombstoneCount).toBe(KEYS / 2);
  });

  it('frees dropped slots before it compacts, and limits the work of compaction', () => {
    const keyspace = keyspaceOf(3);
    const { store } = keyspace;
    for (const slot of store.slots.toArray()) store.dropSlot(slot);
    const compact = vi.spyOn(store.memory, 'compact').mockImplementation(() => {
      workMeter.units += 100_000;
      return true;
    });
    new StoreMaintenance(keyspace, { mayDropExpired: true, wallMs: () => NOW_MS, monotonicMs: () => 0 }).tick();
    expect(store.freeDropped(KEYS)).toBe(0);
    expect(compact).toHaveBeenCalledOnce();
  });

  it('stops a tick when its time is used up, and continues in the next', () => {
    const keyspace = keyspaceOf(3);
    let nowMs = 0;
    const maintenance = new StoreMaintenance(keyspace, {
      mayDropExpired: true,
      wallMs: () => NOW_MS,
      monotonicMs: () => (nowMs += 3),
    });
    maintenance.tick();
    const swept = keyspace.store.accounts.tombstoneCount;
    expect(swept).toBeGreaterThan(0);
    expect(swept).toBeLessThan(KEYS / 4);
    maintenance.tick();
    expect(keyspace.store.accounts.tombstoneCount).toBeGreaterThan(swept);
  });

  it('takes longer in a late tick while many keys have expired', () => {
    const keyspace = keyspaceOf(3);
    let nowMs = 0;
    const clock = { mayDropExpired: true, wallMs: () => NOW_MS, monotonicMs: () => (nowMs += 5) };
    const maintenance = new StoreMaintenance(keyspace, clock);
    maintenance.tick();
    const swept = keyspace.store.accounts.tombstoneCount;
    nowMs += 80;
    maintenance.tick();
    expect(keyspace.store.accounts.tombstoneCount).toBeGreaterThan(4 * swept);
  });

  it.each([1, 3])(
    'keeps up with clients that set more keys with short expiries than a tenth of its time can drop (%i nodes)',
    SLOW,
    members => {
      const keyspace = keyspaceOf(members);
      const { store } = keyspace;
      let [nowMs, written] = [0, KEYS];
      // 50,000 writes a second that live for 1 s. Each drop takes 3.8 µs, so 2 of 20 ms suffice for 26,000 a second.
      // Redis holds 68,000 keys then.
      const monotonicMs = () => nowMs + (written - store.accounts.keyCount) * 0.0038;
      const maintenance = new StoreMaintenance(keyspace, {
        mayDropExpired: true,
        wallMs: () => NOW_MS + nowMs,
        monotonicMs,
      });
      for (; nowMs < 3_000; nowMs += 20) {
        for (let i = 0; i < 1_000; i++) {
          const key = Buffer.from(`short:${written++}`);
          store.putValue(slotOf(key), store.hashOf(key), key, key, written, 0, NOW_MS + nowMs + 1000);
        }
        maintenance.tick();
      }
      expect(store.accounts.keyCount).toBeLessThan(68_000);
    },
  );

  it('continues a tick while there is time and work left', () => {
    const keyspace = keyspaceOf(3);
    let looks = 0;
    const monotonicMs = () => {
      looks++;
      return 0;
    };
    const maintenance = new StoreMaintenance(keyspace, { mayDropExpired: true, wallMs: () => NOW_MS, monotonicMs });
    maintenance.tick();
    expect(keyspace.store.accounts.tombstoneCount).toBe(KEYS / 2);
    tickUntilQuiet(keyspace);
    looks = 0;
    maintenance.tick();
    expect(looks).toBe(1);
  });

  it('removes a few hundred tombstones in a step, and finally all', () => {
    const keyspace = keyspaceOf(1);
    const { store } = keyspace;
    for (let i = 0; i < KEYS; i++) {
      const key = Buffer.from(`key:${i}`);
      store.putValue(slotOf(key), store.hashOf(key), key, undefined, KEYS + i + 1, 0, NEVER);
    }
    let nowMs = 0;
    new StoreMaintenance(keyspace, {
      mayDropExpired: true,
      wallMs: () => NOW_MS,
      monotonicMs: () => (nowMs += 5),
    }).tick();
    expect(store.accounts.tombstoneCount).toBeLessThan(KEYS);
    expect(store.accounts.tombstoneCount).toBeGreaterThan((3 * KEYS) / 4);
    tickUntilQuiet(keyspace);
    expect(store.accounts.tombstoneCount).toBe(0);
  });

  it('drops expired values, and their tombstones if no other node has the key', () => {
    const keyspace = keyspaceOf(1);
    tickUntilQuiet(keyspace);
    expect(keyspace.store.accounts.keyCount).toBe(KEYS / 2);
    expect(keyspace.store.accounts.tombstoneCount).toBe(0);
  });

  it('frees the records of a dropped slot a few hundred at a time', () => {
    const keyspace = keyspaceOf(3);
    const { store } = keyspace;
    const used = store.memory.usedBytes;
    for (let slot = 0; slot < SLOT_COUNT; slot++) store.dropSlot(slot);
    expect(store.accounts.keyCount).toBe(0);
    let nowMs = 0;
    new StoreMaintenance(keyspace, {
      mayDropExpired: true,
      wallMs: () => NOW_MS,
      monotonicMs: () => (nowMs += 5),
    }).tick();
    expect(store.memory.usedBytes).toBeGreaterThan(0);
    expect(store.memory.usedBytes).toBeLessThan(used);
    tickUntilQuiet(keyspace);
    expect(store.memory.usedBytes).toBe(0);
  });

  it('keeps the tombstones of expired values if there are other replicas', () => {
    const keyspace = keyspaceOf(3);
    tickUntilQuiet(keyspace);
    expect(keyspace.store.accounts.keyCount).toBe(KEYS / 2);
    expect(keyspace.store.accounts.tombstoneCount).toBe(KEYS / 2);
  });
});
