import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Increment, Sum } from '../../storage/operations/increment.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import type { LiveValue, Outcome } from '../../storage/operations/outcome.ts';
import type { ModuleTypeName } from '../../storage/records/value-type.ts';
import type { Chunks, ExpiringHash, Hash, List, MemberSet, SortedMap, SortedSet } from '../collections/interfaces.ts';
import type { CommandMemory } from './command-memory.ts';
import type { DiskQuota } from './disk-quota.ts';
import type { KeyEvent } from './key-events.ts';

/** Writes the reply to a read. `found` is valid only during the call. Avoid closures: reads should not allocate. */
export type ReadReply = (reply: ReplyWriter, found: LiveValue | undefined) => void;

export type WriteReply = (reply: ReplyWriter, outcome: Written) => void;

export type ReadsReply = (reply: ReplyWriter, found: readonly (LiveValue | undefined)[]) => void;

export type WritesReply = (reply: ReplyWriter, outcomes: readonly Written[]) => void;

export type Written = Extract<Outcome, { status: 'written' }>;

/** A time-sliced computation on a value. A step takes at most about 2 µs, and a slice has 1,000 steps. */
export interface LongRead {
  readonly steps: number;
  /** Runs the steps in [from, to). @returns true to stop early. */
  run(from: number, to: number): boolean;
  reply(reply: ReplyWriter): void;
}

/**
 * What a read needs: `value` or `length` (strings only), or `key` for type and expiry (any type). `object` is like
 * `value`, but other types are not an error.
 */
export type ReadMode = 'value' | 'length' | 'key' | 'object';

/**
 * The keys of the selected keyspace, accessed with the connection's R and W. Each call replies exactly once, possibly
 * later, in the connection's reply order: `project` writes the reply on success; otherwise it is an error.
 */
export interface KeyAccess {
  /** Whether the keyspace has an LFU policy, and the command may see `LiveValue.hits`. */
  readonly showsHits?: boolean;
  /** For `length` and `key`, `writeValue` must not be called. */
  read(key: Buffer, wanted: ReadMode, project: ReadReply): void;
  /**
   * Reads a string and processes it in time slices. Other clients run in between, but their writes do not affect it.
   *
   * @param forCollection the command to pass to `CrdtKeys.call` instead if the key holds a collection.
   */
  readInSlices(
    key: Buffer,
    begin: (value: Uint8Array | undefined) => LongRead,
    forCollection?: readonly Buffer[],
  ): void;
  /** Without `wantsValue` only existence, length and expiry are known. */
  readAll(keys: readonly Buffer[], wantsValue: boolean, project: ReadsReply): void;
  /** A SET without options. */
  set(key: Buffer, value: Buffer): void;
  write(key: Buffer, mutation: Mutation, project: WriteReply): void;
  /**
   * Writes nothing unless all values fit in memory. `mutationOf` gets the index of a key, and is called lazily because
   * there may be a million keys.
   */
  writeAll(keys: readonly Buffer[], mutationOf: (index: number) => Mutation, project: WritesReply): void;
}

interface CollectionOf extends Readonly<Record<ModuleTypeName, Chunks>> {
  readonly hash: Hash;
  readonly list: List;
  readonly set: MemberSet;
  readonly zset: SortedSet;
  /** `streams/stream.ts` describes the contents. */
  readonly stream: SortedMap;
}

/** The keys of one node's `Dataset`. Commands run on it serially, so each can read and write atomically. */
export interface DatasetKeys extends KeyAccess {
  /** The highest version of the log entries applied so far (`log-version.ts`). The same on all replicas. */
  readonly logVersion: number;
  readonly memory: CommandMemory;
  readonly quota: DiskQuota;
  /** Whether the `quota` takes the rewriting of this much of an existing value, and of at most all of it. */
  fitsRewrite(key: Buffer, bytes: number): boolean;
  /** Refuses the command unless `fitsRewrite`, or it has changed a key. By default for the whole value. @throws DiskQuotaError */
  requireRewrite(key: Buffer, bytes?: number): void;
  /** A 32-bit hash that clients cannot predict. */
  hashOf(bytes: Uint8Array): number;
  /** The size of a key's value; 0 if it is missing. Does not count as a lookup. */
  bytesOf(key: Buffer): number;
  /** The key's live value, valid until any key changes. */
  find(key: Buffer): LiveValue | undefined;
  /** Like `find`. @throws CommandError if the value is not a string. */
  findString(key: Buffer): LiveValue | undefined;
  /**
   * Opens the key's collection, empty if the key is missing, until the command ends. Changes are then stored, and an
   * empty collection is deleted. Reopen a key after it has been modified.
   *
   * @throws CommandError if the key has another type.
   */
  open<T extends keyof CollectionOf>(key: Buffer, type: T): CollectionOf[T];
  /** Like `open`, for a command that may give fields an expiry. Only in strong keyspaces, from log version 3 on. */
  openExpiringHash(key: Buffer): ExpiringHash;
  /**
   * Creates an empty collection that replaces the key's value, of any type, when the command ends. If it is still empty
   * then, the key is deleted. Open all sources first, because the key may be one of them.
   *
   * @param expiryAtMs a future time in Unix milliseconds, or `NEVER` (the default).
   */
  create<T extends keyof CollectionOf>(key: Buffer, type: T, expiryAtMs?: number): CollectionOf[T];
  createExpiringHash(key: Buffer, expiryAtMs?: number): ExpiringHash;
  /** Stores the changed collections now, and closes them. Opening a collection takes time for each uncommitted one. */
  commit(): void;
  /** Accounts for other work as if this many elements were visited. The count must be the same on all replicas. */
  countVisits(count: number): void;
  /** A temporary set that belongs to no key and is freed when the command ends. */
  scratchSet(): MemberSet;
  /** A deterministic random integer in [0, bound), the same on all replicas. */
  random(bound: number): number;
  /**
   * Processes [0, count) in time slices: the first now, the rest in later event-loop iterations. No other command
   * touches the keys in between. Use it for anything that may exceed 1,000 elements.
   *
   * @param slice receives a half-open range.
   */
  inSlices(count: number, slice: (from: number, to: number) => void, done?: () => void): void;
  /** A time-sliced search: stops at the first slice that returns true, and passes `done` whether one did. */
  searchInSlices(
    count: number,
    isFound: (from: number, to: number) => boolean,
    done: (wasFound: boolean) => void,
  ): void;
  /**
   * @param value must not be modified afterwards.
   * @param expiry Unix milliseconds, `NEVER`, or `keep` to retain the current expiry.
   */
  put(key: Buffer, value: Uint8Array, expiry: number | 'keep'): void;
  /**
   * Increments a counter, unless its value is not a short integer (`parseShortInteger`). This is faster than
   * `increment`.
   *
   * @returns the sum; undefined if nothing has changed.
   */
  addShort(key: Buffer, amount: number): number | undefined;
  /** Any other increment. It changes nothing if it returns an error. @throws CommandError for another type. */
  increment(key: Buffer, increment: Increment): Sum;
  /** Overwrites bytes at an offset, padding with zeros if needed. Keeps the expiry. @returns the new length. */
  writeInto(key: Buffer, offset: number, bytes: Uint8Array): number;
  /** @param event defaults to `del`. @returns whether the key had a live value. */
  remove(key: Buffer, event?: KeyEvent): boolean;
  /** Moves the value and expiry of an existing key to another key. */
  move(from: Buffer, to: Buffer): void;
  /** Like `move`, but keeps the source. `done` is called once, possibly synchronously. */
  copy(from: Buffer, to: Buffer, done: () => void): void;
  /** Whether the current command was called by a script. */
  readonly isInScript: boolean;
  /**
   * Whether `bytes` more fit within the keyspace's memory limit. Check this before the command's first write. Always true
   * inside a transaction or script, which is checked as a whole.
   */
  hasMemoryFor(bytes: number): boolean;
  /**
   * Publishes a keyspace event after the command. Only for events that `Description.event` does not cover. For a
   * collection it replaces the command's default event.
   *
   * @param event defaults to the command's event.
   */
  notify(key: Buffer, event?: KeyEvent): void;
}
