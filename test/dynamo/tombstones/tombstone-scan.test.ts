import { describe, expect, it } from 'vitest';
import { TombstoneScan } from '../../../src/dynamo/tombstones/tombstone-scan.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { TestNetwork } from '../test-network.ts';

const DB = 1;

/**
 * One of two replicas, a walk through its tombstones, and hash tags of three slots whose first replica it is,
 * ascending.
 */
function walking() {
  const network = new TestNetwork({ nodes: 2 });
  const replicas = network.replicasOf('k', DB);
  const name = replicas[0]!;
  const tags: string[] = [];
  for (let i = 0; tags.length < 3; i++)
    if (network.replicasOf(`${i}`, DB).join() === replicas.join()) tags.push(`{${i}}`);
  tags.sort((a, b) => slotOf(Buffer.from(a)) - slotOf(Buffer.from(b)));
  const plant = (tag: string, count: number, value?: string) => {
    for (let i = 0; i < count; i++) network.plant(name, `${tag}${value}${i}`, value, DB);
  };
  const { store } = network.keyspace(name, DB);
  const removeAll = (tag: string, count: number) => {
    for (let i = 0; i < count; i++) {
      const key = Buffer.from(`${tag}undefined${i}`);
      store.remove(slotOf(key), store.hashOf(key), key);
    }
  };
  const walk = new TombstoneScan([network.keyspace(name, DB)]);
  /** How many tombstones each step returns, up to the end of the round. */
  const steps = (budget: number, limit: number) => {
    const counts: number[] = [];
    const seen = new Set<string>();
    for (walk.begin(); !walk.isDone;) {
      const entries = walk.next(budget, limit)?.entries ?? [];
      for (const { slot, hash } of entries) seen.add(`${slot}:${hash}`);
      counts.push(entries.length);
    }
    return { counts, seen: seen.size };
  };
  return { walk, tags: tags as [string, string, string], plant, removeAll, steps };
}

describe('A walk through tombstones', () => {
  it('returns each tombstone once, at most `limit` at a time, and the rest at the end', () => {
    const { tags, plant, steps } = walking();
    for (const [i, count] of [20, 20, 5].entries()) plant(tags[i]!, count);
    expect(steps(1_000, 10)).toEqual({ counts: [10, 10, 10, 10, 5], seen: 45 });
  });

  it('examines no more records in a step than its budget, and continues from there', () => {
    const { tags, plant, steps } = walking();
    plant(tags[0], 300, 'v');
    plant(tags[0], 5);
    const { counts, seen } = steps(50, 1_000);
    expect([counts.length, counts.at(-1), seen]).toEqual([7, 5, 5]);
  });

  it('ends where the last tombstones have disappeared during the round', () => {
    const { walk, tags, plant, removeAll } = walking();
    plant(tags[0], 5);
    walk.begin();
    removeAll(tags[0], 5);
    expect([walk.isDone, walk.next(1_000, 10), walk.isDone]).toEqual([false, undefined, true]);
  });
});
