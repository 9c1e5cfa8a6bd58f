import { expect, it } from 'vitest';
import { stampAt } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { randomBelow, randomChance, randomElement } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import {
  cutoffOf,
  hasPassed,
  type Lifetime,
  newestFirst,
  obsoleteLifetimes,
  resolveLifetimes,
} from '../../../src/records/crdt/expiry-crdt.ts';
import { NEVER } from '../../../src/storage/records/record.ts';
import { SLOW } from '../../support/long.ts';

/** A replica's registers, by number. */
type Replica = Map<number, Lifetime>;

const START_MS = 1_800_000_000_000;
const END_MS = START_MS + 60;

function merge(into: Replica, from: Iterable<Lifetime>): void {
  for (const each of from) if (each.stamp > (into.get(each.register)?.stamp ?? 0)) into.set(each.register, each);
}

/** Three replicas that set TTLs and sync at random, and the times at which the key expires if one node runs all writes. */
function run(
  seed: number,
  syncChance: number,
  limit = Number.POSITIVE_INFINITY,
): { merged: Lifetime[]; serialCutoffs: number[] } {
  const random = new SeededRandom(seed);
  const replicas: Replica[] = [new Map(), new Map(), new Map()];
  const serialCutoffs = [0];
  let serialAtMs = NEVER;
  for (let nowMs = START_MS; nowMs < END_MS; nowMs += 1 + randomBelow(random, 6)) {
    const replica = randomElement(random, replicas)!;
    for (const other of replicas) if (randomChance(random, syncChance)) merge(replica, other.values());
    const held = newestFirst([...replica.values()]);
    const expiry = resolveLifetimes(held);
    const isOver = hasPassed(expiry.atMs, nowMs);
    const sinceMs = isOver ? nowMs : (held[0]?.sinceMs ?? 0);
    const opened = held.length < limit ? nowMs : held[limit >> 1]!.register;
    const register = isOver ? opened : (held[0]?.register ?? 0);
    const atMs = randomChance(random, 0.1) ? NEVER : nowMs + 1 + randomBelow(random, 15);
    replica.set(register, { register, sinceMs, atMs, cutoffMs: cutoffOf(expiry, nowMs), stamp: stampAt(nowMs) });
    if (hasPassed(serialAtMs, nowMs)) serialCutoffs.push(serialAtMs);
    serialAtMs = atMs;
  }
  const merged: Replica = new Map();
  for (const replica of replicas) merge(merged, replica.values());
  return { merged: [...merged.values()], serialCutoffs };
}

const SEEDS = Array.from({ length: 2_000 }, (_, i) => i + 1);

it('expires a key only where one node that ran all writes in timestamp order would', () => {
  for (const seed of SEEDS) {
    const { merged, serialCutoffs } = run(seed, 0.2);
    expect(serialCutoffs, `seed ${seed}`).toContain(resolveLifetimes(merged).cutoffMs);
    expect(resolveLifetimes(merged.toReversed())).toEqual(resolveLifetimes(merged));
  }
});

it('expires a key exactly where that node would if every writer has seen all earlier writes', () => {
  for (const seed of SEEDS) {
    const { merged, serialCutoffs } = run(seed, 1, 2 + (seed % 7));
    expect(resolveLifetimes(merged).cutoffMs, `seed ${seed}`).toBe(serialCutoffs.at(-1));
  }
});

it('expires no further field and keeps the TTL when obsolete registers are deleted, in any order', SLOW, () => {
  for (const seed of SEEDS) {
    let { merged } = run(seed, 0.2);
    const before = resolveLifetimes(merged);
    for (let steps = merged.length; steps > 0; steps--) {
      const obsolete = obsoleteLifetimes(merged, END_MS, true);
      for (const deleted of seed % 2 === 0 ? obsolete : obsolete.toReversed()) {
        merged = merged.filter(each => each !== deleted);
        const after = resolveLifetimes(merged);
        expect(cutoffOf(after, END_MS), `seed ${seed}`).toBeLessThanOrEqual(cutoffOf(before, END_MS));
        if (before.atMs > END_MS) expect(after.atMs).toBe(before.atMs);
      }
    }
    if (hasPassed(before.atMs, END_MS)) expect(merged).toEqual([]);
  }
});
