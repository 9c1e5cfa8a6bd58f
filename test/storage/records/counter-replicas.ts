import * as fc from 'fast-check';
import { expect } from 'vitest';
import { NO_STAMP, type Stamp, stampAt, wallMsOf } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { type Dot, EMPTY_VECTOR } from '../../../src/cluster/clocks/vector-clock.ts';
import { parseUnits } from '../../../src/protocol/redis/decimals.ts';
import {
  withExpiry,
  withIncrement,
  withOverwrite,
  withoutExpired,
} from '../../../src/storage/records/counter-writes.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import { DELETED, NEVER, type StoredRecord } from '../../../src/storage/records/record.ts';
import { restarted, someActors } from './records.ts';

export const REPLICAS = 4;
const TTL_MS = 1_000;

interface Write {
  readonly stamp: number;
  readonly actor: number;
  readonly kind: 'add' | 'set' | 'delete';
  readonly amount: number;
  /** The writes that its node had. */
  readonly seen: ReadonlySet<Write>;
}

/**
 * The value by its definition, from a list of all writes: the last SET or deletion, and every increment that no SET or
 * deletion has seen.
 */
function expectedValue(writes: ReadonlySet<Write>): string | undefined {
  const replacing = [...writes].filter(({ kind }) => kind !== 'add');
  const last = replacing.sort((a, b) => b.stamp - a.stamp)[0];
  const pending = [...writes].filter(write => write.kind === 'add' && !replacing.some(({ seen }) => seen.has(write)));
  if (pending.length === 0) return last?.kind === 'set' ? String(last.amount) : undefined;
  return String(pending.reduce((sum, { amount }) => sum + amount, last?.kind === 'set' ? last.amount : 0));
}

/** A process with predecessors. Its two waits are those of `EarlierProcesses`, and end as early as they can. */
interface Successor {
  readonly startedAt: Stamp;
  /** What it waits for: first that all replicas have these writes, then that it has them. */
  awaited: readonly Write[];
  waitsLeft: 0 | 1 | 2;
}

/** Some replicas of one key, each with its record and a list of all writes that it has. */
export class Replicas {
  readonly actors = someActors();
  readonly records: (StoredRecord | undefined)[] = new Array(REPLICAS).fill(undefined);
  readonly writes: ReadonlySet<Write>[] = new Array(REPLICAS).fill(new Set());
  /** The tombstone that all replicas have had at the same time, where it may be removed. */
  readonly collectable: (StoredRecord | undefined)[] = new Array(REPLICAS).fill(undefined);
  /** Every record that a replica has had. */
  readonly history = new Set<StoredRecord>();
  hasExpiries = false;
  readonly #processes = Array.from({ length: REPLICAS }, (_, at) => at);
  readonly #successors = new Map<number, Successor>();
  #stamp = 0;

  get nowMs(): number {
    return wallMsOf(this.#stamp);
  }

  write(at: number, kind: Write['kind'], amount: number): void {
    const dot = this.#nextDot(at);
    const held = this.records[at];
    const seen = this.writes[at]!;
    this.writes[at] = new Set([...seen, { ...dot, kind, amount, seen }]);
    if (kind === 'add') return this.#add(at, dot, amount);
    const value = kind === 'set' ? Buffer.from(String(amount)) : undefined;
    const written = { dot, value, vector: EMPTY_VECTOR, expiry: undefined };
    this.records[at] = held?.counter === undefined ? written : withOverwrite(this.actors, held, written);
  }

  #nextDot(at: number): Dot {
    return { actor: this.#processes[at]!, stamp: ++this.#stamp };
  }

  #add(at: number, dot: Dot, amount: number): void {
    const successor = this.#successors.get(at);
    const foldsUpTo = successor?.waitsLeft === 0 ? successor.startedAt : NO_STAMP;
    const update = { dot, wallMs: wallMsOf(dot.stamp), isFlat: false, foldsUpTo };
    this.records[at] = withIncrement(this.actors, this.records[at], update, parseUnits(String(amount))!);
  }

  restart(at: number): void {
    this.#processes[at] = restarted(this.actors, at);
    const awaited = [...this.writes[at]!].filter(({ actor }) => this.actors.isSameNode(actor, at));
    this.#successors.set(at, { startedAt: this.#stamp, awaited, waitsLeft: 2 });
  }

  /** Call this after each step. */
  stepped(): void {
    for (const record of this.records) if (record !== undefined) this.history.add(record);
    for (const [at, successor] of this.#successors) {
      const hasAwaited = (writes: ReadonlySet<Write>): boolean => successor.awaited.every(write => writes.has(write));
      if (successor.waitsLeft === 2 && this.writes.every(hasAwaited)) {
        successor.awaited = this.writes.flatMap(writes => [...writes]);
        successor.waitsLeft = 1;
      }
      if (successor.waitsLeft === 1 && hasAwaited(this.writes[at]!)) successor.waitsLeft = 0;
    }
  }

  /** An `EXPIRE`, or with 0 a `PERSIST`. The model's value is undefined from then on. */
  expire(at: number, ttls: number): void {
    this.#setExpiry(at, ttls === 0 ? NEVER : wallMsOf(this.#stamp) + ttls * TTL_MS);
  }

  /** The expiry time comes: the replica drops the value, or an increment arrives there first. */
  pass(at: number, adds: boolean): void {
    if (!this.records[at]?.expiry?.atMs) this.expire(at, 1);
    const held = this.records[at];
    const atMs = held?.expiry?.atMs ?? NEVER;
    if (held === undefined || atMs <= NEVER) return;
    this.#stamp = Math.max(this.#stamp, stampAt(atMs));
    if (adds) this.#add(at, this.#nextDot(at), 1);
    else if (held.counter === undefined) this.records[at] = { ...held, value: undefined };
    else this.records[at] = withoutExpired(this.actors, held, atMs);
  }

  /** An `HDEL`, if this is a field's record, or an eviction. The model's value is undefined from then on. */
  deleteField(at: number): void {
    this.#setExpiry(at, DELETED);
  }

  #setExpiry(at: number, atMs: number): void {
    const held = this.records[at];
    if (held?.value === undefined) return;
    const expiry = { dot: this.#nextDot(at), atMs };
    if (held.counter !== undefined) this.records[at] = withExpiry(this.actors, held, expiry);
    else this.records[at] = { ...held, value: atMs === DELETED ? undefined : held.value, expiry };
    this.hasExpiries = true;
  }

  merge(to: number, from: number): void {
    this.writes[to] = new Set([...this.writes[to]!, ...this.writes[from]!]);
    const [held, incoming] = [this.records[to], this.records[from]];
    this.records[to] = held && incoming ? mergeRecords(this.actors, held, incoming) : (held ?? incoming);
  }

  /** A tombstone may be removed, at any time, once all replicas have it. */
  beginCollection(): void {
    const [first] = this.writes;
    const isEverywhere = this.writes.every(
      writes => writes.size === first!.size && [...first!].every(w => writes.has(w)),
    );
    if (isEverywhere && expectedValue(first!) === undefined) this.collectable.splice(0, REPLICAS, ...this.records);
  }

  collect(at: number): void {
    if (this.records[at] !== undefined && this.records[at] === this.collectable[at]) this.records[at] = undefined;
  }

  check(at: number): void {
    if (this.hasExpiries) return;
    expect(this.records[at]?.value && Buffer.from(this.records[at].value).toString()).toBe(
      expectedValue(this.writes[at]!),
    );
  }
}

const aPlace = fc.nat(REPLICAS - 1);
export const aStep = fc.oneof(
  // A restart and an increment, on few nodes, so that each has several.
  { weight: 3, arbitrary: fc.tuple(fc.constant('restart' as const), fc.nat(1), fc.integer({ min: -9, max: 9 })) },
  { weight: 6, arbitrary: fc.tuple(fc.constant('add' as const), aPlace, fc.integer({ min: -9, max: 9 })) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('set' as const), aPlace, fc.integer({ min: -99, max: 99 })) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('delete' as const), aPlace, fc.constant(0)) },
  { weight: 8, arbitrary: fc.tuple(fc.constant('merge' as const), aPlace, aPlace) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('meet' as const), aPlace, fc.constant(0)) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('collect' as const), aPlace, fc.constant(0)) },
);

export const anExpiryStep = fc.oneof(
  fc.tuple(fc.constant('expire' as const), aPlace, fc.nat(2)),
  fc.tuple(fc.constant('pass' as const), aPlace, fc.nat(1)),
);

export const aFieldDeletion = fc.tuple(fc.constant('delete-field' as const), aPlace, fc.constant(0));

export type Step = typeof aStep | typeof anExpiryStep | typeof aFieldDeletion extends fc.Arbitrary<infer T> ? T : never;

export function run(steps: readonly Step[]): Replicas {
  const replicas = new Replicas();
  for (const [kind, at, other] of steps) {
    if (kind === 'merge') replicas.merge(at, other);
    else if (kind === 'collect') replicas.collect(at);
    else if (kind === 'meet') {
      for (const to of [...replicas.records.keys(), ...replicas.records.keys()])
        replicas.merge(to, (to + 1) % REPLICAS);
      replicas.beginCollection();
    } else if (kind === 'expire') replicas.expire(at, other);
    else if (kind === 'delete-field') replicas.deleteField(at);
    else if (kind === 'pass') replicas.pass(at, other % 2 === 0);
    else if (kind === 'restart') {
      replicas.restart(at);
      replicas.stepped();
      replicas.write(at, 'add', other);
    } else replicas.write(at, kind, other);
    replicas.stepped();
    replicas.check(at);
  }
  return replicas;
}
