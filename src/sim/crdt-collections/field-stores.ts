import { type Stamp, wallMsOf } from '../../cluster/clocks/hybrid-clock.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { clientKeyOf, fieldKeyOf, isFieldKey, isFieldMapKey, nameIn } from '../../lib/field-key.ts';
import { writesInDeletion } from '../../records/crdt/deletion-crdt.ts';
import { cutoffOf, hasPassed, type Lifetime, lifetimeIn, resolveLifetimes } from '../../records/crdt/expiry-crdt.ts';
import {
  expiryNameOf,
  fieldIn,
  isDeletionName,
  isExpiryName,
  registerIn,
  typeOfName,
} from '../../records/crdt/field-names.ts';
import { latin1Of } from '../../storage/records/counter-crdt.ts';
import { NEVER, type StoredRecord } from '../../storage/records/record.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import { CLOCKS_MS } from '../checkers/flushes.ts';
import { heldByReplicas, keyId, mappedFieldOf, type SimKey } from '../checkers/stored-key.ts';
import { storedKeyspace } from '../checkers/stored-keyspace.ts';
import { SIMULATED_KEYSPACES } from '../options.ts';
import type { ViolationKind } from '../violation.ts';
import type { SimProcess } from '../world/sim-process.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { type Collection, shortened } from './field-history.ts';
import type { Contents } from './field-order.ts';

/** The deadline for deleting expired fields: the longest short TTL plus several sweep attempts. */
const SWEEP_BOUND_MS = 60_000;

/** Before any cutoff. */
const DELETED_MS = -1;

/** A collection's record in a store. */
interface LiveRecord {
  readonly name: Buffer;
  readonly value: Uint8Array | undefined;
  readonly stamp: Stamp;
  /** `DELETED_MS` if a deletion register covers the field. */
  readonly writtenMs: number;
  /** The field's own expiry, or `NEVER`. */
  readonly atMs: number;
}

/** Checks of collections that inspect the stores. They scan the records, and do not trust the index. */
export class FieldStores {
  readonly #world: VirtualWorld;
  readonly #collections: readonly Collection[];
  /** The number of live records inspected. */
  recordsSeen = 0;

  constructor(world: VirtualWorld, collections: readonly Collection[]) {
    this.#world = world;
    this.#collections = collections;
  }

  /**
   * Records what may be lost with a process: each record whose version no remaining owner has, and everything if only
   * it had a flush or a deletion register. A durable keyspace loses nothing, unless the disk is lost.
   */
  processEnded(process: SimProcess, diskLost: boolean): void {
    const { machines, time } = this.#world;
    const { node, index } = process;
    const isRemoved = node.member.ringChanges?.droppedBecause !== undefined;
    const isDiskGone = diskLost || !(node.member.hasLeft || machines.intendedMembers().includes(index));
    const others = machines.running().filter(other => !other.node.member.hasLeft);
    for (const collection of this.#collections) {
      const { db } = collection.key;
      if (storedKeyspace(node, db) === undefined) continue;
      this.#checkIndex(process, collection);
      const isDurable = policyOf(db).durability === 'sync';
      const knowsFlush = (other: SimProcess): boolean => flushOf(other, db) >= flushOf(process, db);
      const hasOnlyDeletion = this.deletionRecordsOf(collection, [process]).some(each =>
        isOnlyAt(process, others, each),
      );
      const isAllLost = isRemoved || (isDurable ? isDiskGone : hasOnlyDeletion || !others.some(knowsFlush));
      for (const field of [collection.expiry, ...collection.fields.values()]) {
        const records = field === collection.expiry ? this.expiryRecordsOf(collection, [process]) : [field.record];
        if (!isAllLost && (isDurable || !records.some(record => isOnlyAt(process, others, record)))) continue;
        field.lostUpToMs = time.nowMs;
        if (policyOf(db).policy !== 'eventual') field.givenUpToMs = time.nowMs;
      }
    }
  }

  /** Checks the indexes until one has had live records: a flush or expiry may leave none for the end of the run. */
  checkFirstRecords(): void {
    if (this.recordsSeen > 0) return;
    for (const process of this.#world.machines.running())
      for (const collection of this.#collections)
        if (storedKeyspace(process.node, collection.key.db) !== undefined) this.#checkIndex(process, collection);
  }

  /** The first expiry register of the key, and those of later lifetimes that these processes store. */
  expiryRecordsOf({ key, expiry }: Collection, processes = this.#world.machines.running()): readonly SimKey[] {
    const names = processes.flatMap(each => recordsOf(each, key, true).filter(isExpiry)).map(({ name }) => name);
    return [...new Set([0, ...names.map(registerIn)])].map(register => {
      const name = register === 0 ? expiry.record.name : `${expiry.record.name} ${register}`;
      return { ...key, name, id: keyId(key.db, name), bytes: fieldKeyOf(key.bytes, expiryNameOf(register)) };
    });
  }

  /** The deletion registers of the key that these processes store. */
  deletionRecordsOf({ key }: Collection, processes = this.#world.machines.running()): readonly SimKey[] {
    const registers = processes.flatMap(each => recordsOf(each, key).filter(({ name }) => isDeletionName(name)));
    return registers.map(register => {
      const name = `${key.name} (deletion) ${fieldIn(register.name)}`;
      return { ...key, name, id: keyId(key.db, name), bytes: fieldKeyOf(key.bytes, register.name) };
    });
  }

  /** Returns the visible fields of a collection's converged replicas, and checks that no other node stores any of it. */
  agreed(collection: Collection): Contents {
    for (const process of this.#world.machines.running()) {
      this.#checkIndex(process, collection);
      if (!isOwner(process, collection.key) && recordsOf(process, collection.key).length > 0)
        this.#fail('misplaced', collection, `has fields on ${process.name}`);
    }
    const records = recordsOf(this.#ownersOf(collection)[0]!, collection.key);
    const cutoffMs = cutoffOf(resolveLifetimes(lifetimesIn(records)), this.#world.time.wallMs);
    return contentsSince(
      cutoffMs,
      records.filter(({ atMs }) => !hasPassed(atMs, this.#world.time.wallMs)),
      collection.type,
    );
  }

  /**
   * Advances time past the short TTLs. Writes have stopped and the replicas have converged, so each must delete exactly
   * the fields written before the expiry, and then the expiry registers, unless the key was recreated with a long TTL.
   * The same goes for deletion registers with their fields, and for the fields that have lost against a string.
   */
  awaitSweeps(): void {
    const world = this.#world;
    const soonMs = world.machines.fastestWallMs() + CLOCKS_MS;
    const due = this.#collections.flatMap(collection => {
      const records = recordsOf(this.#ownersOf(collection)[0]!, collection.key);
      const lifetimes = lifetimesIn(records);
      const stringMs = stringCutoffOf(this.#ownersOf(collection)[0]!, collection.key);
      const isRemoved = (each: LiveRecord): boolean =>
        isDeletionName(each.name) || (!isExpiry(each) && each.writtenMs < stringMs);
      if (lifetimes.length === 0 && !records.some(isRemoved)) return [];
      const expiry = resolveLifetimes(lifetimes);
      // A register that has revoked a cut stays as long as the fields that it has saved.
      const hasRevoked = lifetimes.some(({ cutoffMs }) => cutoffMs > expiry.cutoffMs) && lifetimes.length > 1;
      const cutoffMs = Math.max(cutoffOf(expiry, soonMs), stringMs);
      const isSpent = expiry.atMs === NEVER ? !hasRevoked : expiry.atMs <= soonMs;
      return { collection, records, cutoffMs, isSpent, isRemoved };
    });
    for (const { collection, records, cutoffMs, isSpent, isRemoved } of due) {
      const { key, type } = collection;
      const isSwept = (): boolean =>
        this.#ownersOf(collection).every(
          owner =>
            !storedKeyspace(owner.node, key.db)!.hasPartialDelta &&
            recordsOf(owner, key).every(each =>
              isExpiry(each) ? !isSpent : !isRemoved(each) && (isSpent || each.writtenMs >= cutoffMs),
            ),
        );
      if (world.passUntil(isSwept, SWEEP_BOUND_MS) === undefined)
        return this.#fail('not-collected', collection, `still has what has expired after ${SWEEP_BOUND_MS} ms`);
      const stamps = new Set(records.map(({ stamp }) => stamp));
      for (const owner of this.#ownersOf(collection)) {
        // A write or a removal that has timed out may take effect even now.
        const held = recordsOf(owner, key);
        const written = held.filter(({ stamp }) => !stamps.has(stamp));
        const removed = records.filter(
          ({ name }) => hasPendingRemoval(collection, name) && !held.some(each => each.name.equals(name)),
        );
        const expiring = records.filter(({ name }) => collection.fields.get(String(fieldIn(name)))?.expiries.length);
        const late = new Set([...written, ...removed, ...expiring].map(({ name }) => String(name)));
        const isEarly = ({ name }: LiveRecord): boolean => !late.has(String(name));
        const contents = contentsOf(held.filter(isEarly), type);
        const left = contentsSince(cutoffMs, records.filter(isEarly), type);
        if (textOf(contents) === textOf(left)) continue;
        const kind = contents.size < left.size ? 'lost-write' : 'come-back';
        this.#fail(
          kind,
          collection,
          `has [${shortened(textOf(contents))}] after its expiry, not [${shortened(textOf(left))}]`,
        );
      }
    }
  }

  /** Checks that the index and the cache, which commands use, match the records. */
  #checkIndex(process: SimProcess, collection: Collection): void {
    const { key, type } = collection;
    const { records, cache } = storedKeyspace(process.node, key.db)!.collections;
    const live = recordsOf(process, key);
    const held = contentsOf(live, type);
    this.recordsSeen += live.length;
    const compare = (what: string, told: unknown, truth: unknown): void => {
      if (told === truth) return;
      this.#fail(
        'divergence',
        collection,
        `has [${shortened(String(truth))}] on ${process.name}, but its ${what} has [${shortened(String(told))}]`,
      );
    };
    const names = (list: readonly { name: Buffer }[]): string => String(list.map(({ name }) => String(name)).sort());
    compare('index', names(records.liveOf(key.bytes)), names(live));
    const deadlines = live.filter(({ atMs }) => atMs !== NEVER);
    const due = records.deadlines?.dueOf(key.bytes, Infinity).map(name => ({ name })) ?? [];
    compare('index of deadlines', names(due), names(deadlines));
    const stats = records.index?.statsOf(key.bytes);
    const since = (cutoffMs: number): LiveRecord[] =>
      live.filter(each => typeOfName(each.name) !== undefined && each.writtenMs >= cutoffMs);
    compare('stats', stats?.[type] ?? 0, held.size);
    if (stats !== undefined)
      compare('stats of unexpired fields', stats.fields - stats.expired, since(stats.expiredBeforeMs).length);
    if (cache.find(key.bytes)?.type !== type) return;
    // The cache is reloaded when it has a field too many or too few because of the field's own expiry.
    const neverExpires = ({ name }: { name: Buffer }): boolean =>
      !collection.fields.get(String(fieldIn(name)))?.expiries.length;
    const unexpired = contentsOf(since(stats!.expiredBeforeMs).filter(neverExpires), type);
    compare('cache', textOf(contentsOf(cache.fieldsOf(key.bytes).filter(neverExpires), type)), textOf(unexpired));
  }

  #ownersOf({ key }: Collection): readonly SimProcess[] {
    return this.#world.machines.running().filter(process => isOwner(process, key));
  }

  #fail(kind: ViolationKind, { key }: Collection, what: string): void {
    this.#world.report({ kind, what: `${key.name} in db ${key.db} ${what}`, key });
  }
}

function recordsOf({ node }: SimProcess, { db, slot, bytes }: SimKey, withTombstones = false): LiveRecord[] {
  const store = storedKeyspace(node, db)?.store;
  // A process that has not joined the cluster has no store.
  if (store === undefined) return [];
  const records: (StoredRecord & { readonly name: Buffer })[] = [];
  const add = (name: Buffer, record: StoredRecord): void => {
    if (record.value !== undefined || withTombstones) records.push({ ...record, name });
  };
  store.scan(slot, 0, Number.POSITIVE_INFINITY, ref => {
    const key = store.records.keyOf(ref);
    if (!isFieldKey(key) || !bytes.equals(clientKeyOf(key))) return;
    if (!isFieldMapKey(key)) add(nameIn(key), store.records.read(ref));
    else if (!store.records.isPromotedMap(ref))
      for (const field of store.fieldMaps.at(ref).fields) add(field.name, field);
  });
  const deleted = records.flatMap(({ name, value }) =>
    value && isDeletionName(name) ? writesInDeletion(store.actors, Buffer.from(value)) : [],
  );
  return records.map(({ name, value, dot: { actor, stamp }, expiry, counter }) => {
    const isDeleted =
      typeOfName(name) !== undefined &&
      deleted.some(
        each => each.actor === actor && each.stamp >= stamp && each.isIncremented === (counter !== undefined),
      );
    return { name, value, stamp, writtenMs: isDeleted ? DELETED_MS : wallMsOf(stamp), atMs: expiry?.atMs ?? NEVER };
  });
}

/** The fields that were written before this time have lost against the key's string. */
function stringCutoffOf({ node }: SimProcess, { db, slot, bytes }: SimKey): number {
  const { store } = storedKeyspace(node, db)!;
  const ref = store.find(slot, store.hashOf(bytes), bytes);
  if (ref === 0) return 0;
  return Math.max(0, store.records.expiryAtMs(ref)) || (store.records.hasValue(ref) ? Number.POSITIVE_INFINITY : 0);
}

/** Whether a client has asked to remove the field with this record name, and got no acknowledgement. */
function hasPendingRemoval({ fields }: Collection, name: Buffer): boolean {
  const removals = fields.get(String(fieldIn(name)))?.removals ?? [];
  return removals.some(({ acknowledgedMs }) => acknowledgedMs === Number.POSITIVE_INFINITY);
}

function lifetimesIn(records: readonly LiveRecord[]): readonly Lifetime[] {
  return records
    .filter(isExpiry)
    .map(({ name, value, stamp }) => lifetimeIn(registerIn(name), Buffer.from(value!), stamp));
}

function contentsSince(cutoffMs: number, records: readonly LiveRecord[], type: CrdtType): Contents {
  return contentsOf(
    records.filter(({ writtenMs }) => writtenMs >= cutoffMs),
    type,
  );
}

function contentsOf(records: readonly Pick<LiveRecord, 'name' | 'value'>[], type: CrdtType): Contents {
  const fields = records.filter(({ name }) => typeOfName(name) === type);
  return new Map(fields.map(({ name, value }) => [String(fieldIn(name)), latin1Of(value!)]));
}

function textOf(contents: Contents): string {
  return String([...contents].map(([name, value]) => `${name}=${value}`).sort());
}

function policyOf(db: number): KeyspacePolicy {
  return SIMULATED_KEYSPACES.find(policy => policy.db === db)!;
}

function isExpiry({ name }: LiveRecord): boolean {
  return isExpiryName(name);
}

function isOwner({ node }: SimProcess, { db, slot }: SimKey): boolean {
  return storedKeyspace(node, db)?.placement.ownsSlot(slot) === true;
}

function flushOf({ node }: SimProcess, db: number): number {
  return storedKeyspace(node, db)?.store.flushedUpTo ?? 0;
}

/** Whether the process has a version of the record that no other owner has. */
function isOnlyAt(process: SimProcess, others: readonly SimProcess[], record: SimKey): boolean {
  const version = versionAt(process, record);
  if (version === undefined) return false;
  return !heldByReplicas(others, record).held.some(other => versionAt(other.process, record) === version);
}

function versionAt({ node }: SimProcess, { db, slot, bytes }: SimKey): string | undefined {
  const { store } = storedKeyspace(node, db)!;
  const hash = store.hashOf(bytes);
  const ref = store.find(slot, hash, bytes);
  if (ref !== 0) return String(store.digests.ofRecord(hash, ref));
  const field = mappedFieldOf(store, slot, bytes);
  return field && String(store.digests.ofVersion(hash, field.dot, field.expiry?.dot));
}
