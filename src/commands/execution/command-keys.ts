import { assert } from '../../lib/assert.ts';
import { type ByteRange, copyBytes } from '../../lib/byte-range.ts';
import { halfSipHash } from '../../lib/half-sip-hash.ts';
import type { Random } from '../../lib/ports/random.ts';
import { SeededRandom } from '../../lib/seeded-random.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { MINUS } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_DECIMAL_BYTES, writeDecimal } from '../../protocol/resp/decimal.ts';
import { parseShortInteger } from '../../protocol/resp/int64.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { bytesOf, DetachedValue } from '../../storage/operations/detached-value.ts';
import { type Increment, type Sum, sumOf } from '../../storage/operations/increment.ts';
import { conditionHolds, type Mutation, refusalOf, resolveExpiry } from '../../storage/operations/mutation.ts';
import type { LiveValue } from '../../storage/operations/outcome.ts';
import { MAX_EXPECTED, NO_RECORD } from '../../storage/record-store.ts';
import { absolute } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { CRDT_TYPES, type CrdtType, isModuleType } from '../../storage/records/value-type.ts';
import type { Opened } from '../../types/collections/collections.ts';
import { expiringHashOf, OpenExpiringHash } from '../../types/collections/field-expiry/open-expiring-hash.ts';
import type { ExpiringHash, MemberSet } from '../../types/collections/interfaces.ts';
import type {
  CollectionType,
  OpenCollection,
  Report,
  TypedCollection,
} from '../../types/collections/open-collection.ts';
import type { ChangeListener } from '../../types/dataset/changes.ts';
import type { CommandMemory } from '../../types/dataset/command-memory.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import type {
  DatasetKeys,
  LongRead,
  ReadMode,
  ReadReply,
  ReadsReply,
  WriteReply,
  WritesReply,
  Written,
} from '../../types/dataset/dataset-keys.ts';
import { type DiskQuota, DiskQuotaError } from '../../types/dataset/disk-quota.ts';
import { eventsOf, type KeyEvent } from '../../types/dataset/key-events.ts';
import { NO_SCRIPT } from '../../types/dataset/shared-state.ts';
import { MAX_REPLY_BYTES, needsStrong, replyTooLong } from '../syntax/errors.ts';
import type { CommandEvents } from './command-events.ts';

const APPLIED: Written = { status: 'written', applied: true, before: undefined };
const NOT_APPLIED: Written = { status: 'written', applied: false, before: undefined };

/** One step of a `LongRead` costs as much as visiting this many elements. */
const ELEMENTS_PER_STEP = 10;

/** Scratch space for the text of a counter, as one view for each length. */
const DIGITS = Buffer.alloc(MAX_DECIMAL_BYTES);
const DIGITS_OF_LENGTH = Array.from({ length: DIGITS.length + 1 }, (_, length) => DIGITS.subarray(0, length));

/** What the `Executor` provides. */
interface Execution extends Pick<DatasetKeys, 'memory' | 'inSlices' | 'searchInSlices'> {
  /** Whether the current command has changed anything, and so can no longer be refused. */
  hasChangedKeys(): boolean;
}

/** A dataset as the running command sees it: with its reply, keyspace notifications and a deterministic random source. */
export class CommandKeys implements DatasetKeys {
  /** The selected database. */
  dataset: Dataset;
  reply: ReplyWriter;
  events: CommandEvents | undefined;
  /** Such a request must not affect the random numbers of later ones. */
  isSkippedByOthers = false;
  /** With `isCrdt`: hears of each operation that is rejected because it needs a total order. */
  unsupported: ((error: string) => void) | undefined;
  readonly memory: CommandMemory;
  readonly #execution: Execution;
  readonly #isCrdt: boolean;
  #random: Random | undefined;
  #position = 0;
  /** Before log version 8, part of the random seed of local requests. */
  #localRequests = 0;
  /** Another dataset, in which the current command is building a collection. */
  #destination: Dataset | undefined;

  /** @param isCrdt whether to reject operations that need a total order: lists, streams and the like. */
  constructor(execution: Execution, dataset: Dataset, reply: ReplyWriter, isCrdt: boolean) {
    this.memory = execution.memory;
    this.#execution = execution;
    this.dataset = dataset;
    this.reply = reply;
    this.#isCrdt = isCrdt;
  }

  /**
   * @param events collects keyspace notifications; undefined if this node publishes none.
   * @param position distinguishes the request from the others of its log entry.
   */
  beginRequest(isSkippedByOthers: boolean, events: CommandEvents | undefined, position = 0): void {
    this.#random = undefined;
    this.#position = position;
    if (isSkippedByOthers) this.#localRequests++;
    this.isSkippedByOthers = isSkippedByOthers;
    this.events = events;
  }

  /** Later lookups and changes cause no keyspace notifications. */
  endRequest(): void {
    this.events = undefined;
  }

  commit(): void {
    const { collections } = this.dataset;
    if (this.events !== undefined) for (const changed of collections.changes) this.#notifyCollection(changed);
    collections.commit();
  }

  /** Runs the action with another database selected. */
  in<T>(dataset: Dataset, action: () => T): T {
    const selected = this.dataset;
    this.dataset = dataset;
    try {
      return action();
    } finally {
      this.dataset = selected;
    }
  }

  /** Drops the uncommitted collections and notifications of an aborted command. */
  discard(): void {
    this.dataset.collections.abandon();
    this.#destination?.collections.abandon();
    this.#destination = undefined;
    this.events?.drop();
  }

  // What commands see

  get logVersion(): number {
    return this.dataset.context.logVersion;
  }

  get isInScript(): boolean {
    return this.dataset.work.chargeScript !== NO_SCRIPT;
  }

  /** Hit counters differ between replicas, so a script must not see them. */
  get showsHits(): boolean {
    return !this.isInScript && this.dataset.shared.isLfu();
  }

  random(bound: number): number {
    this.#random ??= this.#randomOfRequest();
    return this.#random.uint32() % bound;
  }

  #randomOfRequest(): Random {
    const { version, nowMs, context, localRandom } = this.dataset.shared;
    if (context.logVersion < SINCE.entrySeeds)
      return new SeededRandom(version + nowMs + (this.isSkippedByOthers ? this.#localRequests : 0));
    if (context.entryId === undefined) return localRandom;
    return SeededRandom.of([...context.entryId, nowMs, this.#position]);
  }

  find(key: Buffer): LiveValue | undefined {
    return this.dataset.find(key);
  }

  findString(key: Buffer): LiveValue | undefined {
    return this.dataset.findString(key);
  }

  hashOf(bytes: Uint8Array): number {
    return halfSipHash(bytes, this.dataset.collections.pages.hashKey);
  }

  bytesOf(key: Buffer): number {
    return this.dataset.valueSizeOf(key)?.bytes ?? 0;
  }

  hasMemoryFor(bytes: number): boolean {
    return this.dataset.shared.hasMemoryFor(bytes);
  }

  get quota(): DiskQuota {
    return this.dataset.shared.quota;
  }

  fitsRewrite(key: Buffer, bytes: number): boolean {
    const { quota } = this;
    return quota.fits(bytes) || quota.fits(this.dataset.rewriteCostOf(key, bytes));
  }

  requireRewrite(key: Buffer, bytes = Number.POSITIVE_INFINITY): void {
    if (this.dataset.shared.quota.limits === undefined) return;
    if (!this.fitsRewrite(key, bytes) && !this.#execution.hasChangedKeys()) throw new DiskQuotaError();
  }

  /** Whether the `quota` takes a change of only the key's name or expiry. That writes all of a string again. */
  fitsRecord(key: Buffer): boolean {
    return this.dataset.shared.quota.limits === undefined || this.fitsRewrite(key, this.#recordBytesOf(key));
  }

  #requireRecord(key: Buffer): void {
    if (!this.fitsRecord(key)) this.requireRewrite(key, this.#recordBytesOf(key));
  }

  #recordBytesOf(key: Buffer): number {
    const { ref, start, end } = this.dataset.store.seek(key);
    return ref === NO_RECORD ? 0 : end - start;
  }

  inSlices(count: number, slice: (from: number, to: number) => void, done?: () => void): void {
    this.#execution.inSlices(count, slice, done);
  }

  searchInSlices(count: number, isFound: (from: number, to: number) => boolean, done: (found: boolean) => void): void {
    this.#execution.searchInSlices(count, isFound, done);
  }

  countVisits(count: number): void {
    this.dataset.work.visit(count);
  }

  notify(key: Buffer, event?: KeyEvent): void {
    this.events?.add(key, event);
  }

  #notifyCollection(collection: OpenCollection): void {
    const { key, isEmpty, expiry } = collection;
    const exists = !isEmpty && (expiry === 'keep' || expiry === NEVER || expiry > this.dataset.shared.nowMs);
    const change = { existed: this.dataset.has(key), exists };
    if (expiry === 'keep') this.events!.addCollection(key, change);
    else this.events!.addValue(key, change);
    if (expiringHashOf(collection)?.hasReplacedExpired) this.events!.addFirst(key, 'hexpired');
  }

  put(key: Buffer, value: Uint8Array, expiry: number | 'keep'): void {
    const existed = this.events !== undefined && this.dataset.has(key);
    // With an expiry in the past, this deletes the key.
    if (this.#isCrdt) this.#reportReplaced(key);
    this.dataset.put(key, value, expiry);
    this.events?.addValue(key, { existed, exists: this.dataset.has(key) });
  }

  addShort(key: Buffer, amount: number): number | undefined {
    const found = this.dataset.valueInPlace(key, 'string');
    const before = found === undefined ? 0 : shortIntegerIn(found);
    if (before === undefined) return undefined;
    this.dataset.put(key, digitsOf(before + amount), 'keep');
    if (found === undefined) this.events?.add(key, 'new');
    this.events?.add(key, 'incrby');
    return before + amount;
  }

  increment(key: Buffer, increment: Increment): Sum {
    const found = this.findString(key);
    const result = sumOf(found, increment);
    if ('error' in result) return result;
    // Commands run serially here, so an increment needs no CRDT counter.
    this.dataset.put(key, Buffer.from(result.sum), 'keep');
    this.#notifyOf(key, increment, found === undefined);
    return result;
  }

  writeInto(key: Buffer, offset: number, bytes: Uint8Array): number {
    this.requireRewrite(key);
    const existed = this.events !== undefined && this.dataset.has(key);
    const length = this.dataset.writeInto(key, offset, bytes);
    this.events?.addValue(key, { existed, exists: true });
    return length;
  }

  remove(key: Buffer, event: KeyEvent = 'del'): boolean {
    this.#reportReplaced(key);
    const existed = this.dataset.remove(key);
    if (existed) this.events?.add(key, event);
    return existed;
  }

  move(from: Buffer, to: Buffer): void {
    this.#requireRecord(from);
    if (this.#isCrdt) {
      const { type = 'string' } = this.find(from)!;
      if (type !== 'string') {
        // Only the fields that move are removed from the old key. Other replicas may have added more.
        const source = this.open(from, type as CrdtType);
        source.visit(0, Number.POSITIVE_INFINITY, field => source.collection.report?.(field, undefined));
      }
    }
    this.#reportReplaced(to);
    // Redis deletes the destination first, so it is always new.
    this.events?.add(to, 'new');
    this.events?.add(from, 'rename_from');
    this.events?.add(to, 'rename_to');
    this.dataset.shared.withoutDefaultTtl(() => this.dataset.move(from, to));
  }

  copy(from: Buffer, to: Buffer, done: () => void, destination = this.dataset): void {
    const found = this.find(from)!;
    const { type = 'string' } = found;
    const expiry = this.dataset.expiryToCopy(from);
    const store = (action: () => void): void =>
      destination.shared.withoutDefaultTtl(() => this.in(destination, action));
    if (type === 'string') {
      store(() => this.put(to, bytesOf(found), expiry));
      return done();
    }
    const source = this.dataset.collections.open(from, type);
    const copy: TypedCollection = this.in(destination, () =>
      source instanceof OpenExpiringHash ? this.createExpiringHash(to, expiry) : this.create(to, type, expiry),
    );
    const commit = (): void => {
      this.#destination = undefined;
      store(() => this.commit());
      done();
    };
    this.#destination = destination;
    const slice = (first: number, end: number): void => {
      if (copy instanceof OpenExpiringHash) copy.copyFrom(source as OpenExpiringHash, first, end - first);
      else copy.collection.copyFrom(source.collection, first, end - first);
    };
    this.inSlices(source.size, slice, commit);
  }

  // Collections

  open<T extends CollectionType>(key: Buffer, type: T): Opened[T] {
    return this.#reporting(key, this.dataset.collections.open(key, type));
  }

  openExpiringHash(key: Buffer): ExpiringHash {
    return this.#reporting(key, this.dataset.collections.openExpiringHash(key));
  }

  /** Has a collection report its elements if a listener wants them. */
  #reporting<C extends TypedCollection>(key: Buffer, opened: C): C {
    const { elementChanged } = this.dataset.listeners;
    if (elementChanged.length > 0 && isCrdtType(opened.type))
      opened.collection.report = reportTo(elementChanged, key, opened.type);
    return opened;
  }

  create<T extends CollectionType>(key: Buffer, type: T, expiryAtMs?: number): Opened[T] {
    if (this.#isCrdt && !isCrdtType(type))
      this.#requireOrder(isModuleType(type) ? `a value of the type ${type}` : `a ${type}`);
    this.#reportReplaced(key);
    return this.dataset.collections.create(key, type, expiryAtMs);
  }

  createExpiringHash(key: Buffer, expiryAtMs?: number): OpenExpiringHash {
    this.#reportReplaced(key);
    return this.dataset.collections.createExpiringHash(key, expiryAtMs);
  }

  scratchSet(): MemberSet {
    return this.dataset.collections.scratchSet();
  }

  #requireOrder(operation: string): void {
    if (!this.#isCrdt) return;
    this.unsupported?.(needsStrong(operation));
    throw new CommandError(needsStrong(operation));
  }

  #reportReplaced(key: Buffer): void {
    for (const listener of this.dataset.listeners.all) listener.replaced?.(key);
  }

  // KeyAccess

  read(key: Buffer, wanted: ReadMode, project: ReadReply): void {
    const isForStrings = wanted === 'value' || wanted === 'length';
    project(this.reply, isForStrings ? this.findString(key) : this.find(key));
  }

  readInSlices(key: Buffer, begin: (value: Uint8Array | undefined) => LongRead): void {
    const read = begin(this.findString(key)?.valueInPlace());
    const run = (from: number, to: number): boolean => {
      this.dataset.work.visit(ELEMENTS_PER_STEP * (to - from));
      return read.run(from, to);
    };
    this.searchInSlices(read.steps, run, () => read.reply(this.reply));
  }

  readAll(keys: readonly Buffer[], wantsValue: boolean, project: ReadsReply): void {
    const found: (LiveValue | undefined)[] = [];
    let bytes = 0;
    this.#forEach(
      keys,
      key => {
        const value = this.dataset.findStable(key);
        // As in Redis, MGET returns nil for other types.
        const isHidden = wantsValue && value?.type !== 'string';
        if (wantsValue && !isHidden) bytes += value?.length ?? 0;
        found.push(isHidden ? undefined : value);
      },
      () => {
        if (bytes > MAX_REPLY_BYTES) this.reply.error(replyTooLong(MAX_REPLY_BYTES, bytes));
        else project(this.reply, found);
      },
    );
  }

  set(key: Buffer, value: Buffer): void {
    this.put(key, value, NEVER);
    this.reply.ok();
  }

  write(key: Buffer, mutation: Mutation, project: WriteReply): void {
    const refusal = refusalOf(mutation, mutation.returnBefore ? this.find(key) : undefined);
    if (refusal !== undefined) this.reply.error(refusal.error);
    else project(this.reply, this.#change(key, mutation));
  }

  writeAll(keys: readonly Buffer[], mutationOf: (index: number) => Mutation, project: WritesReply): void {
    const outcomes: Written[] = [];
    this.#forEach(
      keys,
      (key, index) => outcomes.push(this.#change(key, mutationOf(index))),
      () => project(this.reply, outcomes),
    );
  }

  #forEach(keys: readonly Buffer[], action: (key: Buffer, index: number) => void, done: () => void): void {
    const slice = (from: number, to: number): void => {
      for (let i = from; i < to; i++) {
        // A few keys are not worth discarding the hashes of the commands that follow.
        if (i % MAX_EXPECTED === 0 && keys.length >= MAX_EXPECTED)
          this.dataset.store.prefetcher.lookAhead(keys.slice(i, i + MAX_EXPECTED));
        action(keys[i]!, i);
      }
    };
    this.inSlices(keys.length, slice, done);
  }

  #change(key: Buffer, mutation: Mutation): Written {
    assert(mutation.kind !== 'add', 'Cannot write an increment: a dataset has a method for it');
    const found = this.find(key);
    const applied = conditionHolds(mutation, found);
    const before = mutation.returnBefore ? found && DetachedValue.copyOf(found, true) : undefined;
    if (applied) {
      this.#apply(key, found === undefined ? resolveExpiry(mutation, found) : mutation);
      this.#notifyOf(key, mutation, found === undefined);
    }
    if (before === undefined) return applied ? APPLIED : NOT_APPLIED;
    return { status: 'written', applied, before };
  }

  #notifyOf(key: Buffer, mutation: Mutation, isNew: boolean): void {
    if (this.events === undefined) return;
    if (isNew) this.events.add(key, 'new');
    for (const event of eventsOf(mutation, this.dataset.shared.nowMs)) this.events.add(key, event);
    // The expiry time was in the past.
    if (mutation.kind === 'set' && !this.dataset.has(key)) this.events.add(key, 'expired');
  }

  #apply(key: Buffer, mutation: Exclude<Mutation, Increment>): void {
    if (mutation.kind === 'delete') this.dataset.remove(key);
    else if (mutation.kind === 'expire') {
      const { atMs } = mutation;
      if (atMs === NEVER || atMs > this.dataset.shared.nowMs) this.#requireRecord(key);
      this.dataset.expireAt(key, expiryIn(mutation, atMs));
    } else if (mutation.kind === 'raise' || mutation.expiry === 'keep' || mutation.staysPersistent)
      this.dataset.put(key, mutation.value, 'keep');
    else this.dataset.put(key, mutation.value, expiryIn(mutation, mutation.expiry));
  }
}

function expiryIn({ isAbsolute }: Mutation, atMs: number): number {
  return isAbsolute ? absolute(atMs) : atMs;
}

function isCrdtType(type: CollectionType): type is CrdtType {
  return CRDT_TYPES.includes(type as CrdtType);
}

function shortIntegerIn({ bytes, start, end }: ByteRange): number | undefined {
  if (end - start > DIGITS.length) return undefined;
  copyBytes(bytes, start, DIGITS, 0, end - start);
  return parseShortInteger(DIGITS_OF_LENGTH[end - start]!);
}

/** Valid until the next call. */
function digitsOf(integer: number): Buffer {
  DIGITS[0] = MINUS;
  return DIGITS_OF_LENGTH[writeDecimal(DIGITS, integer < 0 ? 1 : 0, Math.abs(integer))]!;
}

function reportTo(listeners: readonly ChangeListener[], key: Buffer, type: CrdtType): Report {
  return (element, value, origin) => {
    for (const listener of listeners) listener.elementChanged!({ key, type, element, value, origin });
  };
}
