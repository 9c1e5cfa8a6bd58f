import { crc32 } from 'node:zlib';
import * as fc from 'fast-check';
import { type ActorIndex, Actors } from '../../../src/cluster/clocks/actors.ts';
import type { Stamp } from '../../../src/cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../../src/cluster/clocks/vector-clock.ts';
import { MAX_VECTOR_ENTRIES, type VersionVector } from '../../../src/cluster/clocks/vector-clock.ts';
import { nodeOfActor } from '../../../src/lib/identifier.ts';
import { withoutExpired } from '../../../src/storage/records/counter-writes.ts';
import { endOf, stateOf } from '../../../src/storage/records/generations.ts';
import type { Expiry, StoredRecord } from '../../../src/storage/records/record.ts';

/** More actors than a vector has entries. Their order by name differs from that of their indexes. */
export const ACTOR_COUNT = 12;

export function someActors(): Actors {
  const actors = new Actors();
  for (let i = 0; i < ACTOR_COUNT; i++) actors.intern(`n${(i * 7) % ACTOR_COUNT}.00`);
  return actors;
}

/** A new process of the actor's node. The order of their names is not that of their starts. */
export function restarted(actors: Actors, actor: ActorIndex): ActorIndex {
  const count = actors.countOfNode(actor);
  return actors.intern(`${nodeOfActor(actors.nameOf(actor))}.${(count * 7) % 10}-${count}`);
}

/** Few timestamps, so that different actors often have equal ones. */
const MAX_STAMP = 15;

/** The write of a dot. One dot is one write (invariant 1), so everything about the write follows from its dot. */
export function valueOfDot(dot: Dot): Buffer | undefined {
  if (dot.stamp % 4 === 0) return undefined;
  return Buffer.from(`value ${dot.actor} ${dot.stamp} `.repeat(dot.stamp));
}

const expiryOfDot = (dot: Dot): Expiry => ({ dot, atMs: dot.stamp % 3 === 0 ? 0 : 1000 + dot.stamp * 10 + dot.actor });

const aDot = fc.record({ actor: fc.nat(ACTOR_COUNT - 1), stamp: fc.integer({ min: 1, max: MAX_STAMP }) });

/**
 * A record that a replica could have: any bounded vector below its dot (invariant 2), an expiry from the write itself
 * or from a later `EXPIRE`, and perhaps a dropped value where there is an expiry.
 */
export const aRecord: fc.Arbitrary<StoredRecord> = fc
  .record({
    dot: aDot,
    entries: fc.array(aDot, { maxLength: 20 }),
    expire: fc.option(aDot, { nil: undefined }),
    dropped: fc.boolean(),
  })
  .map(({ dot, entries, expire, dropped }) => {
    const vector = new Map<ActorIndex, Stamp>();
    for (const { actor, stamp } of entries) {
      if (stamp >= dot.stamp || actor === dot.actor || vector.size === MAX_VECTOR_ENTRIES) continue;
      vector.set(actor, Math.max(stamp, vector.get(actor) ?? 0));
    }
    let expiry = dot.stamp % 5 === 0 ? { dot, atMs: 2000 } : undefined;
    if (expire !== undefined) expiry = expiryOfDot({ actor: expire.actor, stamp: dot.stamp + expire.stamp });
    return { dot, value: expiry !== undefined && dropped ? undefined : valueOfDot(dot), vector, expiry };
  });

export const sortedVector = (vector: VersionVector) => [...vector].sort(([a], [b]) => a - b);

/** A record in a form that `toEqual` compares by content. */
export function plain(record: StoredRecord | undefined) {
  if (record === undefined) return undefined;
  const { dot, value, vector, expiry } = record;
  return {
    dot,
    value: value === undefined ? undefined : plainBytes(value),
    vector: sortedVector(vector),
    expiry,
  };
}

/** Long values as length and checksum, which are quick to compare. */
function plainBytes(bytes: Uint8Array): string {
  return bytes.length > 500 ? `${bytes.length} bytes, ${crc32(bytes)}` : Buffer.from(bytes).toString('latin1');
}

/**
 * Two merges of the same records, ready to compare. Replicas free the bytes of an expired value at different times, and
 * an eviction frees them too, so only one of the two may still hold them. They are then freed in both.
 *
 * @param expiredMs a time at which every value that a replica has dropped is expired.
 */
export function freedAlike(actors: Actors, pair: readonly StoredRecord[], expiredMs: number): readonly StoredRecord[] {
  if (new Set(pair.map(record => stateOf(actors, record).value === undefined)).size === 1) return pair;
  return pair.map(record => {
    if (record.counter !== undefined) return withoutExpired(actors, record, expiredMs);
    return endOf(record.expiry) <= expiredMs ? { ...record, value: undefined } : record;
  });
}
