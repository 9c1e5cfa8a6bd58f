// @module-tag slow
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SLOT_COUNT } from '../../src/protocol/redis/slots.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { NEVER, type StoredRecord } from '../../src/storage/records/record.ts';
import { aRecord, plain, someActors } from './records/records.ts';
import { ReferenceStore } from './reference-store.ts';

const HOME_ACTOR = 0;

/** Ordinary keys, and keys that a comparison other than byte by byte would confuse, all in two slots. */
const KEYS: readonly Buffer[] = [
  Buffer.alloc(0),
  Buffer.from('__proto__'),
  Buffer.from('constructor'),
  Buffer.from([0xff, 0x00, 0xfe]),
  Buffer.from([0xff, 0x00, 0xfd]),
  Buffer.from('0'),
  Buffer.from('4294967295'),
  Buffer.alloc(8 * 1024, 'k'),
  Buffer.alloc(8 * 1024 + 1, 'k'),
  Buffer.concat([Buffer.alloc(8 * 1024, 'k'), Buffer.from('l')]),
  ...Array.from({ length: 40 }, (_, i) => Buffer.from(`key:${i}`)),
];
const slotOfKey = (key: number) => (key % 3 === 0 ? 0 : SLOT_COUNT - 1);
const keysIn = (slot: number) => KEYS.map((_, key) => key).filter(key => slotOfKey(key) === slot);

const aKey = fc.nat(KEYS.length - 1);
const aSize = fc.oneof(
  { weight: 8, arbitrary: fc.nat(120) },
  { weight: 2, arbitrary: fc.constantFrom(0, 1000, 16 * 1024, 16 * 1024 + 1, 40_000) },
);
const aTime = fc.integer({ min: 1, max: 3000 });
const aCommand = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('put' as const),
      key: aKey,
      size: fc.option(aSize, { nil: undefined }),
      expiry: fc.option(aTime, { nil: NEVER }),
      actor: fc.constantFrom(HOME_ACTOR, HOME_ACTOR, 3),
    }),
  },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('merge' as const), key: aKey, record: aRecord }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('echo' as const), pick: fc.nat() }) },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('expire' as const), key: aKey, atMs: fc.option(aTime, { nil: NEVER }) }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('remove' as const), key: aKey }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('drop' as const), key: aKey, wallMs: aTime }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('sweep' as const), wallMs: aTime }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('compact' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('flush' as const), writesLeft: fc.nat(4) }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant('drop-slot' as const),
      slot: fc.constantFrom(0, SLOT_COUNT - 1),
      budget: fc.nat(8),
    }),
  },
);
type Command = typeof aCommand extends fc.Arbitrary<infer T> ? T : never;

/** A store and its reference implementation under the same commands. */
class Pair {
  readonly actors = someActors();
  readonly store = new RecordStore({ actors: this.actors, hashKey: [1, 2] });
  readonly reference = new ReferenceStore(this.actors);
  /** Every record there ever was, so that it can be merged again later. */
  readonly past: { key: number; record: StoredRecord }[] = [];
  readonly hashOf: (key: number) => number;
  #stamp = 100;

  /** `weak` leaves only four different hashes, so that keys collide all the time. */
  constructor(weak: boolean) {
    const hashes = KEYS.map(key => this.store.hashOf(key));
    this.hashOf = key => (weak ? hashes[key]! & 0xc000_0000 : hashes[key]!) >>> 0;
  }

  at(key: number): [slot: number, hash: number, key: Buffer] {
    return [slotOfKey(key), this.hashOf(key), KEYS[key]!];
  }

  run(command: Command): void {
    const { store, reference } = this;
    if (command.kind === 'sweep') {
      let dropped = 0;
      for (const key of reference.records.keys()) if (reference.dropExpiredValue(key, command.wallMs)) dropped++;
      expect(store.expiry.sweep(command.wallMs, 1000)).toBe(dropped);
      return;
    }
    if (command.kind === 'compact') {
      store.memory.compact(1000);
      return;
    }
    if (command.kind === 'flush') {
      store.flush(this.#stamp - command.writesLeft);
      reference.flush(this.#stamp - command.writesLeft);
      expect(store.accounts.keyCount + store.accounts.tombstoneCount).toBe(reference.records.size);
      return;
    }
    if (command.kind === 'drop-slot') return this.#dropSlot(command.slot, command.budget);
    if (command.kind === 'echo') {
      const old = this.past[command.pick % Math.max(1, this.past.length)];
      if (old !== undefined) this.run({ kind: 'merge', key: old.key, record: old.record });
      return;
    }
    this.#change(command);
    const held = reference.records.get(command.key);
    const ref = store.find(...this.at(command.key));
    expect(ref !== 0 ? plain(store.records.read(ref)) : undefined).toEqual(plain(held));
    if (held !== undefined) this.past.push({ key: command.key, record: held });
  }

  /** Also frees some of the records dropped now or before. */
  #dropSlot(slot: number, budget: number): void {
    const { store, reference } = this;
    const held = keysIn(slot).filter(key => reference.records.delete(key));
    expect(store.dropSlot(slot)).toBe(held.length);
    for (const key of held) expect(store.find(...this.at(key))).toBe(0);
    expect(store.freeDropped(budget)).toBeLessThanOrEqual(budget);
  }

  #change(command: Exclude<Command, { kind: 'sweep' | 'compact' | 'flush' | 'echo' | 'drop-slot' }>): void {
    const { store, reference } = this;
    const { key } = command;
    const held = reference.records.get(key);
    switch (command.kind) {
      case 'put': {
        const dot = { actor: command.actor, stamp: ++this.#stamp };
        const value = command.size === undefined ? undefined : Buffer.alloc(command.size, `${dot.stamp} `);
        const expiry = value === undefined ? NEVER : command.expiry;
        store.putValue(...this.at(key), value, dot.stamp, dot.actor, expiry);
        reference.putValue(key, value, dot, expiry);
        break;
      }
      case 'expire':
        if (held?.value === undefined) break;
        store.setExpiry(...this.at(key), command.atMs, ++this.#stamp, HOME_ACTOR);
        reference.setExpiry(key, command.atMs, { actor: HOME_ACTOR, stamp: this.#stamp });
        break;
      case 'merge':
        expect(store.merge(...this.at(key), command.record)).toBe(reference.merge(key, command.record));
        break;
      case 'remove':
        expect(store.remove(...this.at(key))).toBe(reference.records.delete(key));
        break;
      case 'drop':
        expect(store.expiry.dropExpiredValue(...this.at(key), command.wallMs)).toBe(
          reference.dropExpiredValue(key, command.wallMs),
        );
    }
  }

  checkWhole(): void {
    const { store, reference } = this;
    for (const [key, record] of reference.records) this.#checkRecord(key, record);
    const records = [...reference.records.values()];
    const isExpiring = ({ value, expiry }: StoredRecord) => value !== undefined && (expiry?.atMs ?? NEVER) !== NEVER;
    expect(store.accounts.keyCount).toBe(records.filter(({ value }) => value !== undefined).length);
    expect(store.accounts.tombstoneCount).toBe(records.filter(({ value }) => value === undefined).length);
    expect(store.accounts.expiringCount).toBe(records.filter(isExpiring).length);
    for (const slot of [0, SLOT_COUNT - 1]) {
      const keys = keysIn(slot).filter(key => reference.records.has(key));
      expect(store.digests.bySlot.of(slot)).toEqual(reference.digest(keys, this.hashOf));
      expect(store.accounts.recordsIn(slot)).toBe(keys.length);
      expect(store.accounts.keysIn(slot)).toBe(
        keys.filter(key => reference.records.get(key)!.value !== undefined).length,
      );
      const scanned: [number, string][] = [];
      for (let from = 0; from >= 0;) {
        from = store.scan(slot, from, 3, (ref, hash) =>
          scanned.push([hash, store.records.keyOf(ref).toString('latin1')]),
        );
      }
      expect(scanned.map(([hash]) => hash)).toEqual(keys.map(this.hashOf).sort((a, b) => a - b));
      expect(scanned.map(([, key]) => key).sort()).toEqual(keys.map(key => KEYS[key]!.toString('latin1')).sort());
    }
  }

  #checkRecord(key: number, record: StoredRecord): void {
    const { store, reference } = this;
    const ref = store.find(...this.at(key));
    expect(plain(store.records.read(ref))).toEqual(plain(record));
    expect(store.records.keyOf(ref).equals(KEYS[key]!)).toBe(true);
    expect({ actor: store.records.actorOf(ref), stamp: store.records.stampOf(ref) }).toEqual(record.dot);
    expect(store.records.newestStampOf(ref)).toBe(Math.max(record.dot.stamp, record.expiry?.dot.stamp ?? 0));
    expect(store.records.expiryAtMs(ref)).toBe(record.expiry?.atMs ?? NEVER);
    expect(store.records.isTombstone(ref)).toBe(record.value === undefined);
    expect(store.records.valueLength(ref)).toBe(record.value?.length ?? 0);
    expect(store.records.isLive(ref, 1500)).toBe(record.value !== undefined && !reference.isExpired(key, 1500));
    if (record.value === undefined) return;
    const written: Uint8Array[] = [];
    store.records.writeValue(ref, {
      bulkRange: (source, start, end) => written.push(source.subarray(start, end)),
      bulk: bytes => written.push(bytes),
    });
    expect(written.length).toBe(1);
    expect(Buffer.compare(record.value, written[0]!)).toBe(0);
  }
}

test('the store equals a Map under mergeRecords after any writes, merges, expiries, removals and moves', async () => {
  await fc.assert(
    fc.property(fc.boolean(), fc.array(aCommand, { maxLength: 120, size: 'max' }), (weak, commands) => {
      const pair = new Pair(weak);
      for (const command of commands) pair.run(command);
      pair.checkWhole();
      for (const key of [...pair.reference.records.keys()]) {
        expect(pair.store.remove(...pair.at(key))).toBe(true);
        pair.reference.records.delete(key);
      }
      pair.checkWhole();
      while (pair.store.freeDropped(50) > 0);
      expect(pair.store.memory.usedBytes).toBe(0);
    }),
    { numRuns: 150 },
  );
});

test('two stores that saw the same records in different orders are equal, and so are their digests', async () => {
  const someRecords = fc.array(fc.record({ key: fc.nat(5), record: aRecord }), { maxLength: 60 });
  const orders = someRecords.chain(records =>
    fc.tuple(fc.constant(records), fc.shuffledSubarray([...records, ...records], { minLength: records.length * 2 })),
  );
  await fc.assert(
    fc.property(orders, ([records, shuffled]) => {
      const [a, b] = [new Pair(false), new Pair(false)];
      for (const { key, record } of records) a.store.merge(...a.at(key), record);
      for (const { key, record } of shuffled) b.store.merge(...b.at(key), record);
      for (let key = 0; key <= 5; key++) {
        const [inA, inB] = [a.store.find(...a.at(key)), b.store.find(...b.at(key))];
        expect(inA !== 0 ? plain(a.store.records.read(inA)) : undefined).toEqual(
          inB !== 0 ? plain(b.store.records.read(inB)) : undefined,
        );
      }
      for (const slot of [0, SLOT_COUNT - 1]) {
        expect(a.store.digests.bySlot.of(slot)).toEqual(b.store.digests.bySlot.of(slot));
      }
    }),
  );
});

test('a store that lacks one dot of another has a different digest', async () => {
  await fc.assert(
    fc.property(fc.array(aRecord, { minLength: 1 }), fc.nat(), (records, pick) => {
      const [a, b] = [new Pair(false), new Pair(false)];
      records.forEach((record, i) => {
        const key = i % KEYS.length;
        a.store.merge(...a.at(key), record);
        if (i !== pick % records.length) b.store.merge(...b.at(key), record);
      });
      const dotsOf = (pair: Pair) =>
        KEYS.map((_, key) => pair.store.find(...pair.at(key))).map(
          ref => ref !== 0 && JSON.stringify([pair.store.records.dotOf(ref), pair.store.records.expiryOf(ref)?.dot]),
        );
      const areEqual = dotsOf(a).join() === dotsOf(b).join();
      const slots = [0, SLOT_COUNT - 1];
      expect(
        slots.every(slot => String(a.store.digests.bySlot.of(slot)) === String(b.store.digests.bySlot.of(slot))),
      ).toBe(areEqual);
    }),
  );
});
