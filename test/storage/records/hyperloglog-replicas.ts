import * as fc from 'fast-check';
import { expect } from 'vitest';
import { STAMP_EPOCH_MS, stampAt, wallMsOf } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { HyperLogLog, isHyperLogLog, REGISTERS } from '../../../src/protocol/hyperloglog/hyperloglog.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { DELETED, NEVER, type StoredRecord } from '../../../src/storage/records/record.ts';
import { isSameVersion, storedVersionOf } from '../../../src/storage/records/versions.ts';
import { restarted, someActors } from './records.ts';

export const REPLICAS = 4;
export const AT = [0, 7, Buffer.from('k')] as const;
const TTL_MS = 1_000;
/** Every TTL of a run has passed by then. */
export const EXPIRY_MS = STAMP_EPOCH_MS + 100 * TTL_MS;

/** Its index among all writes is the register that it raises, if any. */
interface Write {
  readonly index: number;
  readonly kind: 'raise' | 'set' | 'text' | 'removal' | 'expiry' | 'extension';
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
  readonly #processes = Array.from({ length: REPLICAS }, (_, at) => at);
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
    if (kind === 'restart') return this.#restart(at, n);
    const endMs = held?.expiry !== undefined && held.expiry.atMs > NEVER ? held.expiry.atMs : undefined;
    if (kind === 'recreate' && endMs !== undefined) this.#clocks[at] = Math.max(this.#clocks[at]!, stampAt(endMs));
    this.#clocks[at]! += 1 + n;
    const stamp = this.#clocks[at]!;
    const actor = this.#processes[at]!;
    const [dot, wallMs] = [{ actor, stamp }, wallMsOf(stamp)];
    const value = endMs !== undefined && endMs <= wallMs ? undefined : held?.value;
    const ttl = (hasTtl: boolean): number => (hasTtl ? wallMs + TTL_MS : NEVER);
    if ((kind === 'raise' || kind === 'recreate') && (value === undefined || isHyperLogLog(value))) {
      if (endMs !== undefined && value === undefined) this.#log(at, 'expiry');
      store.raise(...AT, raised(value, this.#log(at, 'raise'), n === 2), dot, wallMs);
    } else if (kind === 'set') {
      store.putValue(...AT, raised(undefined, this.#log(at, 'set'), n === 2), stamp, actor, ttl(n === 1));
    } else if (kind === 'text' || kind === 'delete') {
      this.#log(at, kind === 'text' ? kind : 'removal');
      store.putValue(...AT, kind === 'text' ? Buffer.from('12') : undefined, stamp, actor, NEVER);
    } else if (kind === 'evict' && value !== undefined) {
      // Before the first addition, an eviction is an expiry like any other.
      this.#log(at, held!.counter === undefined ? 'expiry' : 'removal');
      store.setExpiry(...AT, DELETED, stamp, actor);
    } else if (kind === 'expire' && value !== undefined) {
      this.#log(at, 'extension');
      store.setExpiry(...AT, ttl(n !== 0), stamp, actor);
    } else if (kind === 'drop') {
      if (store.expiry.dropExpiredValue(...AT, endMs ?? 0)) this.#mustKeep = false;
    } else if (kind === 'add' && !isHyperLogLog(value ?? Buffer.of())) {
      if (endMs !== undefined && value === undefined) this.#log(at, 'expiry');
      store.addUnits(...AT, 10n ** 17n, dot, wallMs);
    }
  }

  #log(at: number, kind: Write['kind']): number {
    const seen = this.#writes[at]!;
    this.#writes[at] = new Set([...seen, { index: this.#count, kind, seen }]);
    return kind === 'extension' ? this.#count : this.#count++;
  }

  merge(to: number, from: number): void {
    this.#writes[to] = new Set([...this.#writes[to]!, ...this.#writes[from]!]);
    this.#clocks[to] = Math.max(this.#clocks[to]!, this.#clocks[from]!);
    const record = recordIn(this.stores[from]!);
    if (record !== undefined) this.stores[to]!.merge(...AT, record);
  }

  #meet(): void {
    for (let i = 0; i < 2 * REPLICAS; i++) this.merge((i + 1) % REPLICAS, i % REPLICAS);
  }

  /** Two more processes add to the key. All replicas then meet, and a third may fold their raises. */
  #restart(at: number, n: number): void {
    this.stores[at]!.foldsUpTo = 0;
    for (let i = 0; i < 3; i++) {
      this.#processes[at] = restarted(this.actors, at);
      if (i < 2) this.step(['raise', at, n]);
    }
    this.#meet();
    this.stores[at]!.foldsUpTo = this.#clocks[at]!;
  }

  /** All replicas meet, and one collects a tombstone that they then share. */
  #collect(at: number): void {
    this.#meet();
    const [first, ...others] = this.stores.map(store => storedVersionOf(store, store.find(...AT)));
    expect(others.every(other => isSameVersion(first, other))).toBe(true);
    if (recordIn(this.stores[at]!)?.value === undefined) this.stores[at]!.remove(...AT);
  }

  /**
   * A register is gone if a write has replaced the key after observing it. Only an expiry can be undone, by an `EXPIRE`
   * that its node has missed. A register is there unless a replacing write came later, or was concurrent, as a
   * `SET` is whose expiry was undone.
   */
  check(at: number): void {
    const writes = [...this.#writes[at]!];
    const found = raisedIn(recordIn(this.stores[at]!)?.value);
    const isFinal = ({ kind, seen }: Write): boolean =>
      kind !== 'expiry' || writes.every(other => other.kind !== 'extension' || seen.has(other));
    const mayHaveRevivedSet = writes.some(
      each => !isFinal(each) && [...each.seen].some(({ kind }) => kind === 'set' || kind === 'text'),
    );
    for (const write of writes.filter(({ kind }) => kind === 'raise' || kind === 'set')) {
      const replacing = writes.filter(other => other !== write && other.kind !== 'raise' && other.kind !== 'extension');
      if (replacing.some(other => other.seen.has(write) && isFinal(other))) expect(found).not.toContain(write.index);
      else if (this.#mustKeep && replacing.every(other => write.seen.has(other)) && !mayHaveRevivedSet)
        expect(found).toContain(write.index);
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
  restart: 1,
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
