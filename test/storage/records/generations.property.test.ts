import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { stampAt, wallMsOf } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { MalformedMessageError, readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { NO_RECORD, RecordStore } from '../../../src/storage/record-store.ts';
import { afterFlush } from '../../../src/storage/records/counter-writes.ts';
import { recordOf, stateOf } from '../../../src/storage/records/generations.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import { compareOptionalDots, DELETED, NEVER, type StoredRecord } from '../../../src/storage/records/record.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { someActors } from './records.ts';

const RUNS = { numRuns: isLong ? 5_000 : 300 };
const KEY = Buffer.from('k');
const STEP_MS = 10;

/** Three stores with one key, and a clock that advances with each write. */
class Stores {
  readonly actors = someActors();
  /** Whether a member runs 0.8.0. */
  isFlat = false;
  readonly stores = [0, 1, 2].map(
    () => new RecordStore({ actors: this.actors, hashKey: [1, 2], allowsLifetimes: () => !this.isFlat }),
  );
  readonly at = [slotOf(KEY), this.stores[0]!.hashOf(KEY), KEY] as const;
  readonly codec = new RecordCodec(this.actors);
  nowMs = wallMsOf(0);

  #stamp(): number {
    this.nowMs += STEP_MS;
    return stampAt(this.nowMs);
  }

  record(i: number): StoredRecord | undefined {
    const ref = this.stores[i]!.find(...this.at);
    return ref === NO_RECORD ? undefined : this.stores[i]!.records.read(ref);
  }

  /** Undefined for a missing key. */
  get(i: number): number | undefined {
    this.stores[i]!.expiry.sweep(this.nowMs, 1_000);
    const value = this.record(i)?.value;
    return value && Number(String(value));
  }

  incr(i: number): number {
    const stamp = this.#stamp();
    const reply = (this.get(i) ?? 0) + 1;
    this.stores[i]!.addUnits(...this.at, 10n ** 17n, { actor: i, stamp }, this.nowMs);
    expect(this.get(i)).toBe(reply);
    // The hot path must leave what the definition derives.
    const record = this.record(i)!;
    expect(record).toEqual({ ...record, ...recordOf(this.actors, stateOf(this.actors, record)) });
    return reply;
  }

  expire(i: number, ttlMs: number): void {
    const stamp = this.#stamp();
    if (this.get(i) !== undefined || this.stores[i]!.awaitsExpiry(KEY, this.nowMs))
      this.stores[i]!.setExpiry(...this.at, this.nowMs + ttlMs, stamp, i);
  }

  set(i: number, value: string | undefined, ttlMs?: number): void {
    const [bytes, stamp] = [value === undefined ? undefined : Buffer.from(value), this.#stamp()];
    this.stores[i]!.putValue(...this.at, bytes, stamp, i, ttlMs === undefined ? NEVER : this.nowMs + ttlMs);
  }

  evict(i: number): void {
    if (this.get(i) !== undefined) this.stores[i]!.setExpiry(...this.at, DELETED, this.#stamp(), i);
  }

  flush(i: number): void {
    this.stores[i]!.flush(this.#stamp());
  }

  encode(i: number): Buffer {
    const out = new ByteWriter();
    this.codec.writeVersion(out, this.record(i)!);
    return out.view();
  }

  merge(to: number, from: number): void {
    this.stores[to]!.flush(this.stores[from]!.flushedUpTo);
    const record = this.record(from);
    if (record === undefined) return;
    const bytes = Buffer.concat([this.encode(from), record.value ?? Buffer.of()]);
    const [held, sent] = [this.record(to), afterFlush(this.actors, record, this.stores[to]!.flushedUpTo)];
    this.stores[to]!.merge(...this.at, this.codec.readToEnd(readerOf(bytes)));
    if (held && sent && !this.isFlat)
      expect(this.record(to)!.counter).toEqual(mergeRecords(this.actors, held, sent).counter);
  }

  /** @returns the value that all stores have after they have met. */
  converge(): number | undefined {
    for (let i = 0; i < 6; i++) this.merge((i + 1) % 3, i % 3);
    expect(new Set(this.stores.map(store => String(store.digests.bySlot.of(slotOf(KEY))))).size).toBe(1);
    expect([this.get(1), this.get(2)]).toEqual([this.get(0), this.get(0)]);
    return this.get(0);
  }
}

const stepsOf = <K extends string>(...kinds: K[]) =>
  fc.array(fc.tuple(fc.constantFrom(...kinds), fc.nat(2), fc.nat(2)), { maxLength: 60, size: 'max' });

test('a limiter that sends EXPIRE after a reply of 1 expires, beside DEL, evictions and flushes', SLOW, async () => {
  const steps = stepsOf('incr', 'incr', 'incr', 'merge', 'merge', 'expire', 'del', 'evict', 'flush', 'set');
  await fc.assert(
    fc.property(steps, all => {
      const stores = new Stores();
      const owing: number[] = [];
      for (const [kind, i, other] of all) {
        if (kind === 'incr' && stores.incr(i) === 1) owing.push(i);
        else if (kind === 'expire' && owing.length > 0) stores.expire(owing.shift()!, (1 + 5 * other) * STEP_MS);
        else if (kind === 'merge') stores.merge(i, other);
        else if (kind === 'del') stores.set(i, undefined);
        else if (kind === 'set') stores.set(i, '5', (1 + 5 * other) * STEP_MS);
        else if (kind === 'evict' || kind === 'flush') stores[kind](i);
      }
      for (const i of owing) stores.expire(i, STEP_MS);
      stores.converge();
      stores.nowMs += 1_000;
      expect(stores.converge()).toBeUndefined();
    }),
    RUNS,
  );
});

test('GETDEL on one node neither loses nor repeats an increment', SLOW, async () => {
  await fc.assert(
    fc.property(stepsOf('incr', 'incr', 'merge', 'merge', 'getdel'), all => {
      const stores = new Stores();
      let drained = 0;
      for (const [kind, i, other] of all) {
        if (kind === 'incr') stores.incr(i);
        else if (kind === 'merge') stores.merge(i, other);
        else {
          drained += stores.get(0) ?? 0;
          stores.set(0, undefined);
        }
      }
      expect(drained + (stores.converge() ?? 0)).toBe(all.filter(([kind]) => kind === 'incr').length);
    }),
    RUNS,
  );
});

test('no increment is lost on nodes that have missed an EXPIRE', SLOW, async () => {
  await fc.assert(
    fc.property(fc.boolean(), stepsOf('incr', 'incr', 'incr', 'merge'), (isSet, all) => {
      const stores = new Stores();
      if (isSet) stores.set(0, '1');
      else stores.incr(0);
      stores.expire(0, 8 * STEP_MS);
      stores.converge();
      stores.expire(0, 1_000_000);
      for (const [kind, i, other] of all)
        if (kind === 'incr') stores.incr(i);
        else stores.merge(i, other);
      expect(stores.converge()).toBe(1 + all.filter(([kind]) => kind === 'incr').length);
    }),
    RUNS,
  );
});

test('the increments after a SET or DEL outlast what a node that has missed it does to older ones', SLOW, async () => {
  const steps = stepsOf('incr', 'incr', 'expire', 'wait', 'window', 'window', 'set', 'del', 'merge');
  const aCase = fc.record({ shared: steps, apart: steps, isSet: fc.boolean(), expiresLater: fc.boolean() });
  await fc.assert(
    fc.property(aCase, ({ shared, apart, isSet, expiresLater }) => {
      const stores = new Stores();
      const play = (kind: (typeof shared)[number][0], i: number, other: number): void => {
        if (kind === 'incr' || kind === 'window') stores.incr(i);
        if (kind === 'expire' || kind === 'window') stores.expire(i, 5 * STEP_MS);
        if (kind === 'wait' || kind === 'window') stores.nowMs += 10 * STEP_MS;
        if (kind === 'set' || kind === 'del') stores.set(i, kind === 'set' ? '5' : undefined);
        if (kind === 'merge') stores.merge(i, other);
      };
      for (const step of shared.slice(0, 12)) play(...step);
      stores.converge();
      for (const [kind] of apart.slice(0, 12)) play(kind, 2, 2);
      // Node 2 leaves no increments that could count.
      stores.set(2, undefined);
      stores.set(0, isSet ? '100' : undefined);
      stores.incr(0);
      stores.merge(1, 0);
      stores.incr(1);
      if (isSet && expiresLater) stores.expire(2, STEP_MS);
      stores.converge();
      stores.nowMs += 1_000;
      expect(stores.converge()).toBe(isSet ? 102 : 2);
    }),
    RUNS,
  );
});

test('a key that is deleted, set or expires again and again keeps few generations', SLOW, async () => {
  await fc.assert(
    fc.property(fc.array(fc.constantFrom('incr', 'del', 'set', 'expire', 'wait', 'evict'), { maxLength: 8 }), cycle => {
      const stores = new Stores();
      for (let round = 0; round < 12; round++)
        for (const [at, kind] of cycle.entries()) {
          const i = (round + at) % 3;
          if (kind === 'wait') stores.nowMs += 1_000;
          else if (kind === 'expire') stores.expire(i, 500);
          else if (kind === 'incr' || kind === 'evict') stores[kind](i);
          else stores.set(i, kind === 'set' ? '5' : undefined, kind === 'set' ? 500 : undefined);
          stores.converge();
        }
      const record = stores.record(0);
      if (record !== undefined) expect(stateOf(stores.actors, record).generations.length).toBeLessThanOrEqual(3);
    }),
    { numRuns: RUNS.numRuns / 4 },
  );
});

/** 0.8.0 decodes neither lifetimes nor lasting generations, and discards an expiry with the base or deletion that it precedes. */
function expectFormOf080({ actors }: Stores, record: StoredRecord | undefined): void {
  if (record?.counter === undefined) return;
  const { base, deletion, totals, lifetimes } = record.counter;
  expect(lifetimes).toBeUndefined();
  expect(totals.filter(({ since }) => !Number.isInteger(since) || since < 0)).toEqual([]);
  for (const dot of record.expiry === undefined ? [] : [base, deletion])
    expect(compareOptionalDots(actors, record.expiry!.dot, dot)).toBeGreaterThanOrEqual(0);
}

test.each(['DEL', 'eviction'])('beside 0.8.0, an increment that survives a %s has no older expiry', kind => {
  const stores = new Stores();
  stores.isFlat = true;
  stores.set(0, '0', 45_000);
  stores.converge();
  if (kind === 'DEL') stores.set(1, undefined);
  else stores.evict(1);
  stores.incr(0);
  stores.merge(1, 0);
  expectFormOf080(stores, stores.record(1));
  expect(stores.converge()).toBe(1);
});

test('beside 0.8.0, stores hold only records that it could have written, and converge', SLOW, async () => {
  const steps = stepsOf('incr', 'incr', 'merge', 'merge', 'merge', 'expire', 'del', 'evict', 'set');
  await fc.assert(
    fc.property(steps, all => {
      const stores = new Stores();
      stores.isFlat = true;
      for (const [kind, i, other] of all) {
        if (kind === 'merge') stores.merge(i, other);
        else if (kind === 'expire') stores.expire(i, 45_000);
        else if (kind === 'set') stores.set(i, '5', other === 0 ? undefined : 45_000);
        else if (kind === 'del') stores.set(i, undefined);
        else stores[kind](i);
        expectFormOf080(stores, stores.record(i));
      }
      stores.converge();
    }),
    RUNS,
  );
});

test.each([2026, 2060, 2093])('in %i, the end of an old window spares the increments after a DEL', year => {
  const stores = new Stores();
  stores.nowMs = Date.UTC(year, 0);
  stores.incr(0);
  stores.set(0, undefined);
  stores.incr(0);
  stores.expire(0, 5 * STEP_MS);
  stores.converge();
  stores.set(0, undefined);
  stores.incr(0);
  for (let window = 0; window < 3; window++) {
    stores.nowMs += 10 * STEP_MS;
    stores.incr(2);
    stores.expire(2, 5 * STEP_MS);
  }
  stores.nowMs += 10 * STEP_MS;
  expect(stores.converge()).toBe(1);
});

test('a counter with lifetimes that ends early is malformed', () => {
  const stores = new Stores();
  stores.incr(0);
  stores.expire(0, STEP_MS);
  stores.incr(0);
  expect(stores.record(0)!.counter!.lifetimes).toBeDefined();
  const bytes = stores.encode(0);
  for (let end = 0; end < bytes.length; end++)
    expect(() => stores.codec.readToEnd(readerOf(bytes.subarray(0, end)))).toThrow(MalformedMessageError);
});
