import { describe, expect, it } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { HybridClock, stampAt } from '../../src/cluster/clocks/hybrid-clock.ts';
import { nextVersion } from '../../src/dynamo/coordinator/map-writes.ts';
import { fieldKeyOf, fieldMapKeyOf, isFieldMapKey } from '../../src/lib/field-key.ts';
import { shuffled } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { keysInSlot } from '../../src/records/crdt/all-keys.ts';
import { CrdtCollections } from '../../src/records/crdt/crdt-collections.ts';
import { nameOf } from '../../src/records/crdt/field-names.ts';
import { deletionOf, writeOf } from '../../src/records/crdt/record-changes.ts';
import { FieldMaps } from '../../src/storage/field-maps.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { ConflictJournal } from '../../src/storage/records/conflict-journal.ts';
import { decodeFieldMap } from '../../src/storage/records/field-map.ts';
import { DELETED, NEVER, type StoredRecord } from '../../src/storage/records/record.ts';
import { stampOf } from '../../src/storage/records/versions.ts';
import { seedCount } from '../support/long.ts';
import { plant } from '../support/plant.ts';

const SEEDS = seedCount(3_000, 60);
const START_MS = 1_800_000_000_000;
const KEY = Buffer.from('h');
const SLOT = slotOf(KEY);
const NAMES = ['a', 'b', 'c', 'd'].map(field => nameOf('hash', Buffer.from(field)));
const actors = new Actors();

interface Message {
  readonly key: Buffer;
  readonly record: StoredRecord;
}

class Replica {
  readonly stamps = new HybridClock();
  readonly self: number;
  readonly store: RecordStore;
  readonly collections: CrdtCollections;

  constructor(name: string) {
    this.self = actors.intern(name);
    const nextDot = () => ({ actor: this.self, stamp: this.stamps.next(0) });
    this.store = new RecordStore({ actors, hashKey: [1, 2], nextDot });
    this.collections = new CrdtCollections(this.store, new ConflictJournal(0));
  }

  clear(): this {
    this.store.clear();
    return this;
  }

  get records(): readonly Message[] {
    const { records } = this.store;
    const all: Message[] = [];
    this.store.scan(SLOT, 0, Infinity, ref => all.push({ key: records.keyOf(ref), record: records.read(ref) }));
    return all;
  }

  /** What commands and quorum reads see. */
  get state(): unknown {
    const { stats, visible } = this.collections.stateOf(KEY, START_MS);
    const fields = this.collections.records.fieldsOf(KEY).map(({ name, value }) => `${name}=${value}`);
    return { fields: fields.sort(), size: visible.size, digest: stats?.digest, keys: keysInSlot(this, SLOT) };
  }

  receive(messages: readonly Message[]): this {
    for (const { key, record } of messages) {
      this.stamps.observe(stampOf(record));
      this.store.merge(SLOT, this.store.hashOf(key), key, record);
    }
    return this;
  }

  /** Sets or deletes a field as a coordinator does: in the map if it may and can, and otherwise as a record. */
  write(name: Buffer, value: string | undefined, wallMs: number, mayUseMap: boolean): Message | undefined {
    const { store, collections, self, stamps } = this;
    if (value === undefined && !collections.records.hasVersion(KEY, name)) return undefined;
    const key = fieldKeyOf(KEY, name);
    const held = collections.has(SLOT, KEY) ? store.fieldMaps.fieldsOf(SLOT, KEY) : [];
    if (held !== undefined && mayUseMap) {
      const change = value === undefined ? deletionOf(key) : writeOf(key, Buffer.from(value), wallMs);
      const { record } = nextVersion({ actors, stamps, self, clock: { stampMs: () => wallMs } }, held, [change]);
      const message = { key: fieldMapKeyOf(KEY), record };
      this.receive([message]);
      return message;
    }
    store.fieldMaps.promote(SLOT, KEY);
    const place = [SLOT, store.hashOf(key), key] as const;
    const ref =
      value === undefined
        ? store.setExpiry(...place, DELETED, stamps.next(wallMs), self)
        : store.putValue(...place, Buffer.from(value), stamps.next(wallMs), self, NEVER);
    return { key, record: store.records.read(ref) };
  }
}

const replicas = ['n1', 'n2', 'n3'].map(name => new Replica(name));
const [observer, reference] = [new Replica('observer'), new Replica('reference')];

/** Random writes at replicas whose clocks differ, some of which promote the map. */
function historyOf(random: SeededRandom, writes: number): readonly Message[] {
  const below = (bound: number): number => random.uint32() % bound;
  const messages: Message[] = [];
  for (const replica of replicas) replica.clear();
  for (let step = 0; messages.length < writes; step++) {
    const replica = replicas[below(replicas.length)]!;
    if (below(2) === 0) replica.receive(below(4) === 0 ? replicas[below(3)]!.records : messages.filter(() => below(2)));
    const value = below(3) === 0 ? undefined : String(step);
    const message = replica.write(NAMES[below(4)]!, value, START_MS + step + below(10), below(writes) > 0);
    if (message !== undefined) messages.push(message);
  }
  return messages;
}

/** The same versions as a record per field. */
function asFieldRecords(messages: readonly Message[]): readonly Message[] {
  return messages.flatMap(({ key, record }): readonly Message[] => {
    if (!isFieldMapKey(key)) return [{ key, record }];
    const { fields } = decodeFieldMap(actors, Buffer.from(record.value!));
    return fields.map(field => ({ key: fieldKeyOf(KEY, field.name), record: field }));
  });
}

function* permutationsOf<T>(items: readonly T[]): Generator<readonly T[]> {
  if (items.length === 0) yield [];
  for (const [i, item] of items.entries())
    for (const rest of permutationsOf(items.toSpliced(i, 1))) yield [item, ...rest];
}

function expectConvergence(seed: number): void {
  const random = new SeededRandom(seed);
  const messages = historyOf(random, 24);
  const { state } = reference.clear().receive(asFieldRecords(messages));
  expect(observer.clear().receive(shuffled(random, [...messages, ...messages])).state, `seed ${seed}`).toEqual(state);
  // Anti-entropy alone, among replicas that have promoted the map at different times, or never.
  for (let round = 0; round < 3; round++)
    for (const from of replicas) for (const to of replicas) to.receive(from.records);
  for (const replica of replicas) expect(replica.state, `seed ${seed}`).toEqual(state);
  expect(new Set(replicas.map(({ store }) => String(store.digests.bySlot.of(SLOT)))).size, `seed ${seed}`).toBe(1);
}

function expectAllToConverge(): void {
  for (let seed = 1; seed <= SEEDS; seed++) expectConvergence(seed);
}

describe('A field map and a record per field', () => {
  it('converge to the same value in every order of delivery', () => {
    for (let seed = 1; seed <= SEEDS / 3; seed++) {
      const messages = historyOf(new SeededRandom(seed), 4);
      const { state } = reference.clear().receive(asFieldRecords(messages));
      for (const order of permutationsOf(messages))
        expect(observer.clear().receive(order).state, `seed ${seed}`).toEqual(state);
    }
  });

  it('converge in long histories, with duplicates, and by anti-entropy to equal digests', expectAllToConverge);

  it('lose the same fields in a flush, whenever it arrives', () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = new SeededRandom(seed);
      const messages = shuffled(random, historyOf(random, 16));
      const upTo = Math.max(stampAt(START_MS), messages[0]!.record.dot.stamp);
      const [mapped, plain] = [new Replica('mapped'), new Replica('plain')];
      const before = random.uint32() % messages.length;
      mapped.receive(messages.slice(0, before)).store.flush(upTo);
      plain.receive(asFieldRecords(messages)).store.flush(upTo);
      expect(mapped.receive(messages.slice(before)).state, `seed ${seed}`).toEqual(plain.state);
    }
  });

  it('differ if the later of two concurrent maps wins', () => {
    const { merge } = FieldMaps.prototype;
    const lastWins: typeof merge = function (this: FieldMaps, slot, hash, key, record) {
      const [held] = observer.records.filter(each => isFieldMapKey(each.key));
      const loses = this === observer.store.fieldMaps && held !== undefined && held.record.dot.stamp > record.dot.stamp;
      return loses ? 'behind' : merge.call(this, slot, hash, key, record);
    };
    plant(FieldMaps.prototype, 'merge', { value: lastWins });
    expect(expectAllToConverge).toThrow(/seed/);
  });

  it('differ if a field record does not promote the map', () => {
    plant(FieldMaps.prototype, 'promote', { value: () => {} });
    expect(expectAllToConverge).toThrow();
  });
});
