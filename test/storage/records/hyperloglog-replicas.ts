import * as fc from 'fast-check';
import { expect } from 'vitest';
import type { Dot } from '../../../src/cluster/clocks/vector-clock.ts';
import { HyperLogLog, isHyperLogLog, REGISTERS } from '../../../src/protocol/hyperloglog/hyperloglog.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { DELETED, isSameDot, NEVER, type StoredRecord } from '../../../src/storage/records/record.ts';
import { isSameVersion, storedVersionOf } from '../../../src/storage/records/versions.ts';
import { someActors } from './records.ts';

export const REPLICAS = 4;
export const AT = [0, 7, Buffer.from('k')] as const;
export const EXPIRY_MS = 1_000;

/** Its index among all writes is the register that it raises, if any. */
interface Write {
  readonly index: number;
  readonly kind: 'raise' | 'set' | 'removal';
  /** The writes that its node had. */
  readonly seen: ReadonlySet<Write>;
}

/** The indexes of the registers that are not 0. */
export function raisedIn(value: Uint8Array | undefined): readonly number[] {
  if (value === undefined || !isHyperLogLog(value)) return [];
  const registers = Buffer.alloc(REGISTERS);
  HyperLogLog.of(value).raiseAll(registers);
  return [...registers.subarray(0, 100).keys()].filter(index => registers[index]! > 0);
}

function raised(value: Uint8Array | undefined, index: number, isDense: boolean): Buffer {
  const log = value === undefined ? HyperLogLog.empty() : HyperLogLog.of(Buffer.from(value));
  if (isDense) log.makeDense();
  log.raise(index, 1);
  return log.invalidateAndGetBytes();
}

/** Some stores with one key, and for each a list of the writes that it has. Their clocks differ, and often tie. */
export class Replicas {
  readonly actors = someActors();
  readonly stores = Array.from({ length: REPLICAS }, () => this.newStore());
  readonly #writes: ReadonlySet<Write>[] = new Array(REPLICAS).fill(new Set());
  readonly #clocks: number[] = new Array(REPLICAS).fill(0);
  /** The evictions and `EXPIRE`s of versions that nothing has been added to. */
  readonly #expiries: { readonly kind: Kind; readonly version: Dot; readonly stamp: number }[] = [];
  #count = 0;
  /** False once a replica has dropped an expired value, which may have been the only copy of an addition. */
  #mustKeep = true;

  newStore(): RecordStore {
    return new RecordStore({ actors: this.actors, hashKey: [1, 2] });
  }

  get records(): readonly StoredRecord[] {
    return this.stores.map(recordIn).filter(record => record !== undefined);
  }

  step([kind, at, n]: Step): void {
    const store = this.stores[at]!;
    const held = recordIn(store);
    if (kind === 'merge') return this.merge(at, n);
    if (kind === 'collect') return this.#collect(at);
    this.#clocks[at]! += 1 + n;
    const stamp = this.#clocks[at]!;
    const dot = { actor: at, stamp };
    const hasExpiry = (held?.expiry?.atMs ?? NEVER) > NEVER;
    if (kind === 'raise' && (held?.value === undefined || isHyperLogLog(held.value))) {
      if (hasExpiry && held?.value === undefined) this.#log(at, 'removal');
      store.raise(...AT, raised(held?.value, this.#log(at, 'raise'), n === 2), dot, 0);
    } else if (kind === 'recreate' && hasExpiry) {
      this.#log(at, 'removal');
      store.raise(...AT, raised(undefined, this.#log(at, 'raise'), false), dot, EXPIRY_MS);
    } else if (kind === 'set') {
      store.putValue(...AT, raised(undefined, this.#log(at, 'set'), n === 2), stamp, at, n === 1 ? EXPIRY_MS : NEVER);
    } else if (kind === 'text' || kind === 'delete') {
      this.#log(at, 'removal');
      store.putValue(...AT, kind === 'text' ? Buffer.from('12') : undefined, stamp, at, NEVER);
    } else if (kind === 'evict' && this.#admitExpiry(kind, held, stamp)) {
      this.#log(at, 'removal');
      store.setExpiry(...AT, DELETED, stamp, at);
    } else if (kind === 'expire' && this.#admitExpiry(kind, held, stamp)) {
      store.setExpiry(...AT, n === 0 ? NEVER : EXPIRY_MS, stamp, at);
    } else if (kind === 'drop') {
      if (store.expiry.dropExpiredValue(...AT, EXPIRY_MS)) this.#mustKeep = false;
    } else if (kind === 'add' && !isHyperLogLog(held?.value ?? Buffer.of())) {
      store.addUnits(...AT, 10n ** 17n, dot, 0);
    }
  }

  /**
   * Before the first addition, an eviction is an expiry like any other, and a later `EXPIRE` undoes it. The key may
   * then stay or go, which `check` cannot express. So the second step of that race is left out; it has its own test.
   */
  #admitExpiry(kind: 'evict' | 'expire', held: StoredRecord | undefined, stamp: number): boolean {
    if (held?.value === undefined) return false;
    if (held.counter !== undefined) return true;
    const rivals = this.#expiries.filter(other => other.kind !== kind && isSameDot(other.version, held.dot));
    if (rivals.some(other => (kind === 'expire' ? stamp >= other.stamp : other.stamp >= stamp))) return false;
    this.#expiries.push({ kind, version: held.dot, stamp });
    return true;
  }

  #log(at: number, kind: Write['kind']): number {
    const seen = this.#writes[at]!;
    this.#writes[at] = new Set([...seen, { index: this.#count, kind, seen }]);
    return this.#count++;
  }

  merge(to: number, from: number): void {
    this.#writes[to] = new Set([...this.#writes[to]!, ...this.#writes[from]!]);
    this.#clocks[to] = Math.max(this.#clocks[to]!, this.#clocks[from]!);
    const record = recordIn(this.stores[from]!);
    if (record !== undefined) this.stores[to]!.merge(...AT, record);
  }

  /** All replicas meet, and one collects a tombstone that they then share. */
  #collect(at: number): void {
    for (let i = 0; i < 2 * REPLICAS; i++) this.merge((i + 1) % REPLICAS, i % REPLICAS);
    const [first, ...others] = this.stores.map(store => storedVersionOf(store, store.find(...AT)));
    expect(others.every(other => isSameVersion(first, other))).toBe(true);
    if (recordIn(this.stores[at]!)?.value === undefined) this.stores[at]!.remove(...AT);
  }

  /**
   * A register is gone if a write has replaced the key after observing it. It is there unless such a write came later,
   * or was concurrent.
   */
  check(at: number): void {
    const writes = [...this.#writes[at]!];
    const found = raisedIn(recordIn(this.stores[at]!)?.value);
    for (const write of writes.filter(({ kind }) => kind !== 'removal')) {
      const replacing = writes.filter(other => other !== write && other.kind !== 'raise');
      if (replacing.some(({ seen }) => seen.has(write))) expect(found).not.toContain(write.index);
      else if (this.#mustKeep && replacing.every(other => write.seen.has(other))) expect(found).toContain(write.index);
    }
  }
}

export function recordIn(store: RecordStore): StoredRecord | undefined {
  const ref = store.find(...AT);
  return ref === 0 ? undefined : store.records.read(ref);
}

const WEIGHTS = {
  raise: 10,
  merge: 12,
  delete: 2,
  set: 1,
  text: 1,
  evict: 1,
  expire: 2,
  recreate: 2,
  drop: 2,
  add: 1,
  collect: 1,
};
type Kind = keyof typeof WEIGHTS;
type Step = readonly [kind: Kind, at: number, n: number];

export function stepsWithout(...omitted: readonly Kind[]): fc.Arbitrary<Step[]> {
  const kinds = (Object.keys(WEIGHTS) as Kind[]).filter(kind => !omitted.includes(kind));
  const aKind = fc.constantFrom(...kinds.flatMap(kind => new Array<Kind>(WEIGHTS[kind]).fill(kind)));
  return fc.array(fc.tuple(aKind, fc.nat(REPLICAS - 1), fc.nat(REPLICAS - 1)), { maxLength: 30, size: 'max' });
}

export function run(steps: readonly Step[]): Replicas {
  const replicas = new Replicas();
  for (const step of steps) replicas.step(step);
  return replicas;
}
