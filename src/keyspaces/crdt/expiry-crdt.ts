/**
 * The CRDT for the expiry of a collection: one last-writer-wins (LWW) register per *generation* of the key.
 *
 * `EXPIRE` and `PERSIST` overwrite the newest register. Once that register's time has passed, they open a new generation
 * instead, because this node may have missed an extension, and overwriting it would expire live fields everywhere:
 *
 *     n1, n2   PEXPIREAT 3 │ PERSIST at 2                        generation 0: never
 *     n3                   │ partitioned   HSET, EXPIRE at 4     generation 4: cutoff 3
 *
 * Replicas merge each register like any other record, and derive the key's expiry from the set of registers. The newest
 * write decides the TTL. The fields of an earlier generation are gone only if its last write had run out when the next
 * generation began, so they would also be gone had one node run all these writes in timestamp order. Above, the `PERSIST`
 * revokes the cutoff. All times are Unix milliseconds.
 */
import { type Stamp, wallMsOf } from '../../clock/hybrid-clock.ts';
import { NEVER } from '../../store/records/record.ts';

export interface KeyExpiry {
  /** When this time comes, all fields written before it expire, seen by the writer or not. `NEVER` after `PERSIST`. */
  readonly atMs: number;
  /** Fields written before this time have already expired; 0 if there was no earlier expiry. */
  readonly cutMs: number;
}

/** One register. Its `cutMs` is the writer's view, and counts only while no earlier generation is stored. */
export interface Generation extends KeyExpiry {
  /** When it was opened; 0 for the first generation, which is the only one that 0.3.0 knows. */
  readonly sinceMs: number;
  /** Names the record: the `sinceMs` of the first generation that it has held. */
  readonly register: number;
  readonly stamp: Stamp;
}

export const NO_EXPIRY: KeyExpiry = { atMs: NEVER, cutMs: 0 };

/** Neither registers nor tombstones are collected while a replica is down, so at this limit a register is reused. */
export const MAX_GENERATIONS = 8;

const EXPIRY_BYTES = 16;

/** @param sinceMs only for a reused register. */
export function valueOfExpiry({ atMs, cutMs }: KeyExpiry, sinceMs?: number): Buffer {
  const value = Buffer.allocUnsafe(sinceMs === undefined ? EXPIRY_BYTES : EXPIRY_BYTES + 8);
  value.writeDoubleBE(atMs);
  value.writeDoubleBE(cutMs, 8);
  if (sinceMs !== undefined) value.writeDoubleBE(sinceMs, EXPIRY_BYTES);
  return value;
}

export function generationIn(register: number, value: Buffer, stamp: Stamp): Generation {
  if (value.length < EXPIRY_BYTES) return { ...NO_EXPIRY, sinceMs: register, register, stamp };
  const sinceMs = value.length < EXPIRY_BYTES + 8 ? register : value.readDoubleBE(EXPIRY_BYTES);
  return { atMs: value.readDoubleBE(), cutMs: value.readDoubleBE(8), sinceMs, register, stamp };
}

/** Fields written before the returned time have expired. */
export function cutOf({ atMs, cutMs }: KeyExpiry, nowMs: number): number {
  return hasPassed(atMs, nowMs) ? atMs : cutMs;
}

/** When the key will expire; `NEVER` if no expiry is pending. */
export function pendingExpiryOf({ atMs }: KeyExpiry, nowMs: number): number {
  return atMs > nowMs ? atMs : NEVER;
}

export function hasPassed(atMs: number, nowMs: number): boolean {
  return atMs !== NEVER && atMs <= nowMs;
}

export function newestFirst(generations: readonly Generation[]): readonly Generation[] {
  return generations.toSorted((a, b) => b.stamp - a.stamp || b.sinceMs - a.sinceMs);
}

/** The expiry of a key with these registers. */
export function resolveGenerations(generations: readonly Generation[]): KeyExpiry {
  const { chain, cutMs } = chainOf(generations);
  return { atMs: chain[0]?.atMs ?? NEVER, cutMs };
}

/** Follows each generation to its predecessor, the last written among those opened earlier, until one had expired. */
function chainOf(generations: readonly Generation[]): { chain: readonly Generation[]; cutMs: number } {
  const chain: Generation[] = [];
  for (const generation of newestFirst(generations)) {
    const successor = chain.at(-1);
    if (successor !== undefined && generation.sinceMs > successor.sinceMs) continue;
    chain.push(generation);
    if (successor !== undefined && hasPassed(generation.atMs, successor.sinceMs))
      return { chain, cutMs: generation.atMs };
  }
  return { chain, cutMs: chain.at(-1)?.cutMs ?? 0 };
}

/**
 * The registers that can be deleted next, in any order, without expiring a live field. The caller has deleted the fields
 * that had expired by `settledMs`.
 *
 * @param settledMs all replicas have the writes up to this time, and this node has what they wrote before receiving them.
 */
export function obsoleteGenerations(
  generations: readonly Generation[],
  settledMs: number,
  hasFields: boolean,
): readonly Generation[] {
  const known = generations.filter(({ sinceMs }) => sinceMs <= settledMs);
  const { chain, cutMs } = chainOf(known);
  const [newest, oldest] = [chain[0], chain.at(-1)];
  if (newest === undefined || oldest === undefined) return [];
  const settled = (list: readonly Generation[]): readonly Generation[] =>
    list.filter(({ stamp }) => wallMsOf(stamp) <= settledMs);
  const isExpired = hasPassed(newest.atMs, settledMs);
  if (generations.length === 1) return isExpired || (newest.atMs === NEVER && cutMs <= settledMs) ? settled(known) : [];
  const unused = known.filter(each => (isExpired ? each !== newest : !chain.includes(each)));
  if (unused.length > 0) return settled(unused);
  // A register that revokes its successor's cutoff must stay.
  return oldest !== newest && (!hasFields || chain.at(-2)!.cutMs <= cutMs) ? settled([oldest]) : [];
}
