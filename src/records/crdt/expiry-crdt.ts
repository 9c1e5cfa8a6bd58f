/**
 * The CRDT for the expiry of a collection: one last-writer-wins (LWW) register per *lifetime* of the key.
 *
 * `EXPIRE` and `PERSIST` overwrite the newest register. Once that register's time has passed, they open a new lifetime
 * instead, because this node may have missed an extension, and overwriting it would expire live fields everywhere:
 *
 *     n1, n2   PEXPIREAT 3 │ PERSIST at 2                        lifetime 0: never
 *     n3                   │ partitioned   HSET, EXPIRE at 4     lifetime 4: cutoff 3
 *
 * Replicas merge each register like any other record, and derive the key's expiry from the set of registers. The newest
 * write decides the TTL. The fields of an earlier lifetime are gone only if its last write had run out when the next
 * lifetime began, so they would also be gone had one node run all these writes in timestamp order. Above, the `PERSIST`
 * revokes the cutoff. All times are Unix milliseconds.
 */
import { type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import { NEVER } from '../../storage/records/record.ts';

export interface KeyExpiry {
  /** When this time comes, all fields written before it expire, seen by the writer or not. `NEVER` after `PERSIST`. */
  readonly atMs: number;
  /** Fields written before this time have already expired; 0 if there was no earlier expiry. */
  readonly cutoffMs: number;
}

/** One register. Its `cutoffMs` is the writer's view, and counts only while no earlier lifetime is stored. */
export interface Lifetime extends KeyExpiry {
  /** When it was opened; 0 for the first lifetime, which is the only one that 0.3.0 knows. */
  readonly sinceMs: number;
  /** Names the record: the `sinceMs` of the first lifetime that it has held. */
  readonly register: number;
  readonly stamp: Stamp;
}

export const NO_EXPIRY: KeyExpiry = { atMs: NEVER, cutoffMs: 0 };

/** Neither registers nor tombstones are collected while a replica is down, so at this limit a register is reused. */
export const MAX_LIFETIMES = 8;

const EXPIRY_BYTES = 16;

/** @param sinceMs only for a reused register. */
export function valueOfExpiry({ atMs, cutoffMs }: KeyExpiry, sinceMs?: number): Buffer {
  const value = Buffer.allocUnsafe(sinceMs === undefined ? EXPIRY_BYTES : EXPIRY_BYTES + 8);
  value.writeDoubleBE(atMs);
  value.writeDoubleBE(cutoffMs, 8);
  if (sinceMs !== undefined) value.writeDoubleBE(sinceMs, EXPIRY_BYTES);
  return value;
}

export function lifetimeIn(register: number, value: Buffer, stamp: Stamp): Lifetime {
  if (value.length < EXPIRY_BYTES) return { ...NO_EXPIRY, sinceMs: register, register, stamp };
  const sinceMs = value.length < EXPIRY_BYTES + 8 ? register : value.readDoubleBE(EXPIRY_BYTES);
  return { atMs: value.readDoubleBE(), cutoffMs: value.readDoubleBE(8), sinceMs, register, stamp };
}

/** Fields written before the returned time have expired. */
export function cutoffOf({ atMs, cutoffMs }: KeyExpiry, nowMs: number): number {
  return hasPassed(atMs, nowMs) ? atMs : cutoffMs;
}

/** When the key will expire; `NEVER` if no expiry is pending. */
export function pendingExpiryOf({ atMs }: KeyExpiry, nowMs: number): number {
  return atMs > nowMs ? atMs : NEVER;
}

export function hasPassed(atMs: number, nowMs: number): boolean {
  return atMs !== NEVER && atMs <= nowMs;
}

export function newestFirst(lifetimes: readonly Lifetime[]): readonly Lifetime[] {
  return lifetimes.toSorted((a, b) => b.stamp - a.stamp || b.sinceMs - a.sinceMs);
}

/** The expiry of a key with these registers. */
export function resolveLifetimes(lifetimes: readonly Lifetime[]): KeyExpiry {
  const { chain, cutoffMs } = chainOf(lifetimes);
  return { atMs: chain[0]?.atMs ?? NEVER, cutoffMs };
}

/** Follows each lifetime to its predecessor, the last written among those opened earlier, until one had expired. */
function chainOf(lifetimes: readonly Lifetime[]): { chain: readonly Lifetime[]; cutoffMs: number } {
  const chain: Lifetime[] = [];
  for (const lifetime of newestFirst(lifetimes)) {
    const successor = chain.at(-1);
    if (successor !== undefined && lifetime.sinceMs > successor.sinceMs) continue;
    chain.push(lifetime);
    if (successor !== undefined && hasPassed(lifetime.atMs, successor.sinceMs))
      return { chain, cutoffMs: lifetime.atMs };
  }
  return { chain, cutoffMs: chain.at(-1)?.cutoffMs ?? 0 };
}

/**
 * The registers that can be deleted next, in any order, without expiring a live field. The caller has deleted the fields
 * that had expired by `causallyStableMs`.
 *
 * @param causallyStableMs all replicas have the writes up to this time, and this node has what they wrote before
 * receiving them.
 */
export function obsoleteLifetimes(
  lifetimes: readonly Lifetime[],
  causallyStableMs: number,
  hasFields: boolean,
): readonly Lifetime[] {
  const known = lifetimes.filter(({ sinceMs }) => sinceMs <= causallyStableMs);
  const { chain, cutoffMs } = chainOf(known);
  const [newest, oldest] = [chain[0], chain.at(-1)];
  if (newest === undefined || oldest === undefined) return [];
  const stable = (list: readonly Lifetime[]): readonly Lifetime[] =>
    list.filter(({ stamp }) => wallMsOf(stamp) <= causallyStableMs);
  const isExpired = hasPassed(newest.atMs, causallyStableMs);
  if (lifetimes.length === 1)
    return isExpired || (newest.atMs === NEVER && cutoffMs <= causallyStableMs) ? stable(known) : [];
  const unused = known.filter(each => (isExpired ? each !== newest : !chain.includes(each)));
  if (unused.length > 0) return stable(unused);
  // A register that revokes its successor's cutoff must stay.
  return oldest !== newest && (!hasFields || chain.at(-2)!.cutoffMs <= cutoffMs) ? stable([oldest]) : [];
}
