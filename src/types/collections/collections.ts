import { assert } from '../../lib/assert.ts';
import { areEqual, type ByteRange, rangeOf, viewOf } from '../../lib/byte-range.ts';
import { keepShape } from '../../lib/keep-shape.ts';
import type { Steps } from '../../lib/steps.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { NEVER } from '../../storage/records/record.ts';
import { type ModuleTypeName, type ValueType, WRONG_TYPE } from '../../storage/records/value-type.ts';
import type { CommandWork, SharedState } from '../dataset/shared-state.ts';
import { BrokenTreeError, openTrees } from './btree/open-tree.ts';
import {
  HASH_ENCODINGS,
  LIST_ENCODINGS,
  SET_ENCODINGS,
  SORTED_MAP_ENCODINGS,
  SORTED_SET_ENCODINGS,
  type Tree,
} from './encodings.ts';
import { ExpiringHashes } from './field-expiry/expiring-hashes.ts';
import { expiringHashOf, OpenExpiringHash } from './field-expiry/open-expiring-hash.ts';
import { PackedExpiringHash } from './field-expiry/packed-expiring-hash.ts';
import { TreeExpiringHash } from './field-expiry/tree-expiring-hash.ts';
import { OpenChunks } from './open-chunks.ts';
import {
  type CollectionHost,
  type CollectionType,
  firstRootIn,
  hasDeadlines,
  isTree,
  type OpenCollection,
} from './open-collection.ts';
import { OpenHash } from './open-hash.ts';
import { OpenList } from './open-list.ts';
import { OpenMemberSet } from './open-member-set.ts';
import { OpenSortedSet } from './open-sorted-set.ts';
import { OpenStream } from './open-stream.ts';
import type { PageNumber } from './pages/page-memory.ts';
import type { PageTable } from './pages/page-table.ts';
import { RestoredTrees } from './restored-trees.ts';
import { StoredTrees } from './stored-trees.ts';

export interface CollectionRecords {
  /** The key's live value, valid until the next lookup. @throws CommandError if it has another type. */
  valueInPlace(key: Buffer, type: ValueType): ByteRange | undefined;
  putCollection(collection: OpenCollection): void;
  remove(key: Buffer): void;
  /** Absent if visits are not metered. */
  readonly work?: CommandWork;
  /** The clock that hash fields expire by. Absent if none do. */
  readonly shared?: SharedState;
}

export interface Opened extends Readonly<Record<ModuleTypeName, OpenChunks>> {
  readonly hash: OpenHash;
  readonly list: OpenList;
  readonly set: OpenMemberSet;
  readonly zset: OpenSortedSet;
  readonly stream: OpenStream;
}

const NO_KEY = Buffer.alloc(0);

/** Changing an element costs as much as visiting this many. */
const VISITS_PER_CHANGE = 10;

/** `openRestored` yields after collections of this total size: a few milliseconds. */
const OPENED_BYTES_PER_STEP = 2 << 20;
/** What even the smallest collection adds to that. */
const BYTES_PER_OPENED_TREE = 4 << 10;

/**
 * The values of a dataset that are not strings, and the current command's uncommitted changes to them.
 */
export class Collections implements CollectionHost {
  readonly pages: PageTable;
  readonly expiringHashes: ExpiringHashes;
  readonly #records: CollectionRecords;
  /** Usually empty or one collection. */
  #changed: OpenCollection[] = [];
  readonly #scratch: OpenCollection[] = [];
  readonly #trees: StoredTrees;
  #restored: RestoredTrees | undefined;
  #opening: Steps<readonly Buffer[]> | undefined;
  /** Whether all pages have been dropped. The caller that persists pages resets it. */
  wasCleared = false;

  constructor(records: CollectionRecords, pages: PageTable) {
    this.#records = records;
    this.pages = pages;
    this.#trees = new StoredTrees(pages);
    this.expiringHashes = new ExpiringHashes(pages.hashKey);
  }

  /** The size of the large collections. The same on all replicas. */
  get treeBytes(): number {
    return this.#trees.bytes;
  }

  /** @throws CommandError if the key has a value of another type. */
  open<T extends CollectionType>(key: Buffer, type: T): Opened[T] {
    for (let i = this.#changed.length - 1; i >= 0; i--) {
      const changed = this.#changed[i]!;
      if (!areEqual(changed.key, key)) continue;
      if (changed.type !== type) throw new CommandError(WRONG_TYPE);
      return changed.typed as Opened[T];
    }
    return this.#make(key, type, this.#records.valueInPlace(key, type)) as Opened[T];
  }

  /** Opens the value of a record for reading. Unlike `open`, it counts as no use of the key. */
  peek<T extends CollectionType>(key: Buffer, type: T, value: ByteRange): Opened[T] {
    return this.#make(key, type, value) as Opened[T];
  }

  /**
   * An empty collection that replaces the key's value when the command ends. Collections that are already open stay
   * readable until then.
   */
  create<T extends CollectionType>(key: Buffer, type: T, expiry = NEVER): Opened[T] {
    const created = this.#make(key, type, undefined);
    created.collection.expiry = expiry;
    this.#changed.push(created.collection);
    return created as Opened[T];
  }

  /** Like `open`, for a command that may give fields an expiry. The command must not have changed the key yet. */
  openExpiringHash(key: Buffer): OpenExpiringHash {
    return this.#makeExpiring(key, this.#records.valueInPlace(key, 'hash'));
  }

  /** Like `create`. */
  createExpiringHash(key: Buffer, expiry = NEVER): OpenExpiringHash {
    const created = this.#makeExpiring(key, undefined);
    created.collection.expiry = expiry;
    this.#changed.push(created.collection);
    return created;
  }

  #makeExpiring(key: Buffer, value: ByteRange | undefined): OpenExpiringHash {
    return new OpenExpiringHash(key, value, this, this.#records.shared!);
  }

  #put(collection: OpenCollection): void {
    this.#records.putCollection(collection);
    const hash = expiringHashOf(collection);
    if (hash !== undefined) this.expiringHashes.set(collection.key, hash.earliest);
  }

  /** Renames a collection. The destination must not exist. */
  move(from: Buffer, to: Buffer, type: CollectionType, expiry: number): void {
    const value = Buffer.from(viewOf(this.#records.valueInPlace(from, type)!));
    const moved = this.#make(to, type, rangeOf(value)).collection;
    moved.expiry = expiry;
    // Unregistering the tree keeps `remove` from releasing its pages.
    const tree = isTree(value) ? this.#trees.take(firstRootIn(value)) : undefined;
    this.#records.remove(from);
    if (tree !== undefined) this.#trees.put(tree);
    this.#put(moved);
  }

  #make(key: Buffer, type: CollectionType, value: ByteRange | undefined): Opened[CollectionType] {
    switch (type) {
      case 'hash':
        if (value !== undefined && hasDeadlines(value.bytes, value.start)) return this.#makeExpiring(key, value);
        return new OpenHash(key, value, HASH_ENCODINGS, this);
      case 'list':
        return new OpenList(key, value, LIST_ENCODINGS, this);
      case 'set':
        return new OpenMemberSet(key, value, SET_ENCODINGS, this);
      case 'zset':
        return new OpenSortedSet(key, value, SORTED_SET_ENCODINGS, this);
      case 'stream':
        return new OpenStream(key, value, SORTED_MAP_ENCODINGS, this);
      default:
        return new OpenChunks(key, value, type, this);
    }
  }

  treeAt(root: PageNumber): Tree {
    return this.#trees.at(root);
  }

  changed(collection: OpenCollection): void {
    this.visiting(VISITS_PER_CHANGE);
    collection.changeCount++;
    if (this.#changed.length === 0 || !this.#changed.includes(collection)) this.#changed.push(collection);
  }

  visiting(count: number): void {
    this.#records.work?.visit(count);
  }

  /** A temporary set, which is freed when the command ends. */
  scratchSet(): OpenMemberSet {
    const host: CollectionHost = {
      pages: this.pages,
      treeAt: root => this.treeAt(root),
      changed: () => this.visiting(VISITS_PER_CHANGE),
      visiting: count => this.visiting(count),
    };
    const scratch = new OpenMemberSet(NO_KEY, undefined, SET_ENCODINGS, host);
    this.#scratch.push(scratch.collection);
    return scratch;
  }

  /** The collections that the current command has changed so far. */
  get changes(): readonly OpenCollection[] {
    return this.#changed;
  }

  get hasChanges(): boolean {
    return this.#changed.length > 0;
  }

  /**
   * Handles an aborted command. Changes to existing collections cannot be undone and are committed. Collections from
   * `create` are dropped.
   */
  abandon(): void {
    if (!this.hasChanges) return this.commit();
    const isNew = ({ expiry }: OpenCollection): boolean => expiry !== 'keep';
    const created = this.#changed.filter(isNew);
    for (const { tree } of created) tree?.release();
    this.#changed = this.#changed.filter(collection => !isNew(collection));
    this.commit();
  }

  /** Stores the command's changes. Call this when the command has finished. */
  commit(): void {
    if (this.#scratch.length > 0) for (const { tree } of this.#scratch.splice(0)) tree?.release();
    if (this.#changed.length === 0) return;
    for (const collection of this.#changed) {
      const { tree } = collection;
      if (tree !== undefined) this.#trees.put(tree);
      if (!collection.isEmpty) this.#put(collection);
      else {
        this.#records.remove(collection.key);
        // The tree may never have been stored, so `remove` has not released it.
        if (tree !== undefined) this.#trees.take(tree.roots[0]!)?.release();
      }
    }
    // Unlike `length = 0`, this keeps the array's capacity.
    while (this.#changed.length > 0) this.#changed.pop()!.close();
  }

  /** The size of a collection's elements, given the value of its record. */
  bytesOf(value: Buffer): number {
    return this.treeOf(rangeOf(value))?.bytes ?? value.length;
  }

  /** The size of the tree that a record's value names; undefined if the collection is packed into the value. */
  treeOf({ bytes, start }: ByteRange): { readonly bytes: number; readonly size: number } | undefined {
    return isTree(bytes, start) ? this.treeAt(firstRootIn(bytes, start)) : undefined;
  }

  /**
   * The record's value is about to be overwritten or deleted. Releases its tree, unless the new value is the same tree.
   */
  replaced({ bytes, start }: ByteRange, by: OpenCollection | undefined, key: Buffer = NO_KEY): void {
    if (hasDeadlines(bytes, start) && expiringHashOf(by) === undefined) this.expiringHashes.delete(key);
    if (!isTree(bytes, start)) return;
    const root = firstRootIn(bytes, start);
    if (by?.tree?.roots[0] !== root) this.#trees.take(root)?.release();
  }

  clear(): void {
    this.#trees.clear();
    this.pages.clear();
    this.expiringHashes.clear();
    this.wasCleared = true;
  }

  /** Registers a record from a snapshot or from disk. If it names a tree, `openRestored` will rebuild that. */
  restored(key: Buffer, type: CollectionType, value: Uint8Array): void {
    if (isTree(value)) {
      this.#restored ??= new RestoredTrees();
      this.#restored.add(key, type, value);
    } else if (hasDeadlines(value))
      this.expiringHashes.set(key, new PackedExpiringHash(rangeOf(Buffer.from(value))).earliest);
  }

  /** Runs one step of `openRestored` for an installed snapshot. @returns whether it has finished. */
  openSome(): boolean {
    if (this.#opening === undefined && this.#restored === undefined && this.pages.restored.isEmpty) return true;
    this.#opening ??= this.openRestored();
    const { done, value } = this.#opening.next();
    if (!done) return false;
    this.#opening = undefined;
    assert(value.length === 0, 'Cannot install a snapshot: pages are missing');
    return true;
  }

  /**
   * Rebuilds the large collections after all pages and records have been loaded.
   *
   * @returns the keys whose pages are damaged or missing.
   */
  *openRestored(): Steps<readonly Buffer[]> {
    const broken: Buffer[] = [];
    let openedBytes = 0;
    for (const { key, encodings, roots } of this.#restored?.drain() ?? []) {
      const { layouts, makeTree } = encodings;
      try {
        const tree = makeTree(this.pages, yield* openTrees(this.pages, layouts, roots));
        this.#trees.put(tree);
        openedBytes += BYTES_PER_OPENED_TREE + tree.bytes;
        if (tree instanceof TreeExpiringHash) this.expiringHashes.set(key, tree.earliest);
      } catch (error) {
        if (!(error instanceof BrokenTreeError)) throw error;
        broken.push(Buffer.from(key));
      }
      if (openedBytes < OPENED_BYTES_PER_STEP) continue;
      openedBytes = 0;
      yield;
    }
    this.#restored = undefined;
    yield* this.pages.freeUnclaimed();
    return broken;
  }
}

const NO_HOST = {} as CollectionHost;
keepShape(new OpenHash(NO_KEY, undefined, HASH_ENCODINGS, NO_HOST));
keepShape(new OpenList(NO_KEY, undefined, LIST_ENCODINGS, NO_HOST));
keepShape(new OpenMemberSet(NO_KEY, undefined, SET_ENCODINGS, NO_HOST));
keepShape(new OpenSortedSet(NO_KEY, undefined, SORTED_SET_ENCODINGS, NO_HOST));
keepShape(new OpenStream(NO_KEY, undefined, SORTED_MAP_ENCODINGS, NO_HOST));
