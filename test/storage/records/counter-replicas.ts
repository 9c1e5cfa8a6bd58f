import * as fc from 'fast-check';
import { expect } from 'vitest';
import { EMPTY_VECTOR } from '../../../src/cluster/clocks/vector-clock.ts';
import { parseUnits } from '../../../src/protocol/redis/decimals.ts';
import {
  counterAfterOverwrite,
  mergeRecords,
  type StoredRecord,
  withDeletion,
  withIncrement,
} from '../../../src/storage/records/record.ts';
import { someActors } from './records.ts';

export const REPLICAS = 4;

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

/** Some replicas of one key, each with its record and a list of all writes that it has. */
export class Replicas {
  readonly actors = someActors();
  readonly records: (StoredRecord | undefined)[] = new Array(REPLICAS).fill(undefined);
  readonly writes: ReadonlySet<Write>[] = new Array(REPLICAS).fill(new Set());
  /** The tombstone that all replicas have had at the same time, where it may be removed. */
  readonly collectable: (StoredRecord | undefined)[] = new Array(REPLICAS).fill(undefined);
  hasExpiries = false;
  #stamp = 0;

  write(at: number, kind: Write['kind'], amount: number): void {
    const dot = { actor: at, stamp: ++this.#stamp };
    const held = this.records[at];
    const seen = this.writes[at]!;
    this.writes[at] = new Set([...seen, { ...dot, kind, amount, seen }]);
    if (kind === 'add') {
      const units = parseUnits(String(amount))!;
      const hasExpired = held?.value === undefined && held?.expiry !== undefined;
      this.records[at] = withIncrement(this.actors, held, { dot, units, hasExpired });
      return;
    }
    const value = kind === 'set' ? Buffer.from(String(amount)) : undefined;
    const counter = held?.counter && counterAfterOverwrite(held.counter, dot, value);
    this.records[at] = { dot, value, vector: EMPTY_VECTOR, expiry: undefined, counter };
  }

  /** An `EXPIRE`. The model's value is undefined from then on. */
  expire(at: number): void {
    const held = this.records[at];
    if (held?.value === undefined) return;
    this.records[at] = { ...held, expiry: { dot: { actor: at, stamp: ++this.#stamp }, atMs: 1_000 } };
    this.hasExpiries = true;
  }

  /** The expiry time has come: the replica drops the value, or an increment arrives there first. */
  pass(at: number, adds: boolean): void {
    if (this.records[at]?.expiry === undefined) this.expire(at);
    const held = this.records[at];
    if (held?.expiry === undefined) return;
    const dot = { actor: at, stamp: ++this.#stamp };
    const counter = held.counter && { ...held.counter, baseValue: undefined };
    if (adds) this.records[at] = withIncrement(this.actors, held, { dot, units: 1n, hasExpired: true });
    else this.records[at] = { ...held, value: undefined, counter };
  }

  /** An `HDEL`, if this is a field's record. The model's value is undefined from then on. */
  deleteField(at: number): void {
    const held = this.records[at];
    if (held?.value === undefined) return;
    this.records[at] = withDeletion(this.actors, held, { actor: at, stamp: ++this.#stamp });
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
  { weight: 6, arbitrary: fc.tuple(fc.constant('add' as const), aPlace, fc.integer({ min: -9, max: 9 })) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('set' as const), aPlace, fc.integer({ min: -99, max: 99 })) },
  { weight: 2, arbitrary: fc.tuple(fc.constant('delete' as const), aPlace, fc.constant(0)) },
  { weight: 8, arbitrary: fc.tuple(fc.constant('merge' as const), aPlace, aPlace) },
  { weight: 1, arbitrary: fc.tuple(fc.constant('meet' as const), aPlace, fc.constant(0)) },
  { weight: 3, arbitrary: fc.tuple(fc.constant('collect' as const), aPlace, fc.constant(0)) },
);

export const anExpiryStep = fc.oneof(
  fc.tuple(fc.constant('expire' as const), aPlace, fc.constant(0)),
  fc.tuple(fc.constant('pass' as const), aPlace, fc.nat(1)),
);

export const aFieldDeletion = fc.tuple(fc.constant('delete-field' as const), aPlace, fc.constant(0));

type Step = typeof aStep | typeof anExpiryStep | typeof aFieldDeletion extends fc.Arbitrary<infer T> ? T : never;

export function run(steps: readonly Step[]): Replicas {
  const replicas = new Replicas();
  for (const [kind, at, other] of steps) {
    if (kind === 'merge') replicas.merge(at, other);
    else if (kind === 'collect') replicas.collect(at);
    else if (kind === 'meet') {
      for (const to of [...replicas.records.keys(), ...replicas.records.keys()])
        replicas.merge(to, (to + 1) % REPLICAS);
      replicas.beginCollection();
    } else if (kind === 'expire') replicas.expire(at);
    else if (kind === 'delete-field') replicas.deleteField(at);
    else if (kind === 'pass') replicas.pass(at, other % 2 === 0);
    else replicas.write(at, kind, other);
    replicas.check(at);
  }
  return replicas;
}
