import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import { END_OF_KEYS, FIRST_POSITION, pageOf } from '../../storage/operations/key-page.ts';
import type { ValueType } from '../../storage/records/value-type.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { JSON_TYPE_NAME } from '../../types/json/document.ts';
import { KeyDirectory } from './key-directory.ts';
import type { LiveIndex } from './live-index.ts';
import { PrefixTable } from './prefix-table.ts';
import { SharedScan } from './shared-scan.ts';

const KEYS_PER_PAGE = 32;

/** A database with this many indexes probably has one for each tenant, and keeps creating and dropping them. */
const MIN_INDEXES_FOR_DIRECTORY = 8;

export interface KeyFeedPorts {
  readonly pace: Pace;
  /** The directory only saves time, and must not cause evictions. */
  isMemoryScarce(): boolean;
  /** A write has given the index a key. @param grownBytes negative if the key has shrunk. */
  written(index: LiveIndex, key: Buffer, grownBytes: number): void;
  /** A build has given the index keys, or has ended. */
  fed(index: LiveIndex): void;
  /** The dataset has been flushed or swapped, so its indexes must be replaced. */
  replaced(indexes: Iterable<LiveIndex>): void;
}

/** A build from the directory. */
interface Listing {
  readonly keys: Iterator<string, undefined>;
  count: number;
}

/**
 * Tells the indexes of one dataset which keys to read: those that change, and for a new index those that exist. New
 * indexes share one scan, or need none if there is a directory.
 */
export class KeyFeed {
  readonly #dataset: Dataset;
  readonly #ports: KeyFeedPorts;
  readonly #indexes = new Set<LiveIndex>();
  readonly #byPrefix = new PrefixTable<LiveIndex>();
  readonly #scan = new SharedScan<LiveIndex | KeyDirectory>();
  /** In the order of their turns. */
  readonly #listings = new Map<LiveIndex, Listing>();
  readonly #unlisten: () => void;
  /** The size of the dataset before the current write. */
  #bytes: number;
  #directory: KeyDirectory | undefined;
  /** Indexes the last page of keys. It outlives the steps of `build`, so that no scan runs ahead of its indexes. */
  #indexing: Steps<void> | undefined;

  constructor(dataset: Dataset, ports: KeyFeedPorts) {
    this.#dataset = dataset;
    this.#ports = ports;
    this.#bytes = dataset.bytes;
    this.#unlisten = dataset.listen({
      changed: (_slot, key, previous, type) => {
        if (isDocument(previous) !== isDocument(type)) this.#directory?.set(key, isDocument(type));
        if (isDocument(previous) || isDocument(type)) this.#noteWrite(key, previous, type);
        this.#bytes = dataset.bytes;
      },
      expiryChanged: (_slot, key) => this.#noteWrite(key),
      cleared: () => ports.replaced(this.#indexes),
      swapped: () => ports.replaced(this.#indexes),
    });
  }

  get isEmpty(): boolean {
    return this.#indexes.size === 0;
  }

  get isBuilding(): boolean {
    return this.#scan.isActive || this.#listings.size > 0;
  }

  /** Undefined unless it has all keys. */
  get directory(): KeyDirectory | undefined {
    return this.#directory === undefined || this.#scan.has(this.#directory) ? undefined : this.#directory;
  }

  add(index: LiveIndex): void {
    const hasKeys = this.#dataset.store.accounts.keyCount > 0;
    this.#indexes.add(index);
    for (const prefix of index.schema.prefixes) this.#byPrefix.add(prefix, index);
    if (
      this.#directory === undefined &&
      this.#indexes.size >= MIN_INDEXES_FOR_DIRECTORY &&
      !this.#ports.isMemoryScarce()
    ) {
      this.#directory = new KeyDirectory(this.#dataset);
      if (hasKeys) this.#scan.join(this.#directory);
    }
    if (hasKeys) this.#startBuild(index);
  }

  #startBuild(index: LiveIndex): void {
    const { directory } = this;
    if (directory === undefined) {
      this.#scan.join(index);
      index.buildProgress = () => this.#scan.progressOf(index);
    } else {
      const listing = { keys: directory.keysWith(index.schema.prefixes), count: 0 };
      const total = directory.estimate(index.schema.prefixes);
      this.#listings.set(index, listing);
      index.buildProgress = () => listing.count / (1 + Math.max(total, listing.count));
    }
  }

  /** A feed that has become empty must not be used again. */
  delete(index: LiveIndex): void {
    this.#indexes.delete(index);
    for (const prefix of index.schema.prefixes) this.#byPrefix.delete(prefix, index);
    this.#scan.leave(index);
    this.#listings.delete(index);
    if (!this.isEmpty) return;
    this.#unlisten();
    this.dropDirectory();
  }

  /** The types are those before and after the write. Both are omitted for a change of the expiry. */
  #noteWrite(bytes: Buffer, previous?: ValueType, type?: ValueType): void {
    const key = bytes.toString('latin1');
    this.#byPrefix.visit(key, index => {
      const { keyType } = index.schema;
      if ((previous ?? type) !== undefined && previous !== keyType && type !== keyType) return;
      index.noteChange(key);
      this.#ports.written(index, bytes, this.#dataset.bytes - this.#bytes);
    });
  }

  /** Continues all builds. The steps may be abandoned, and entries may be applied between them. */
  *build(): Steps<void> {
    while (this.isBuilding) {
      this.#indexing ??= this.#index(this.#scan.isActive ? this.#scanPage() : this.#listPage());
      if (!this.#indexing.next().done) yield;
      else this.#indexing = undefined;
    }
  }

  /** Builds one index from the start, without waiting for the others. If the steps are abandoned, `build` goes on. */
  *buildAlone(index: LiveIndex): Steps<void> {
    const { schema } = index;
    for (const key of this.directory?.keysWith(schema.prefixes) ?? this.#allKeys()) {
      if (this.#ports.pace.spend(2 * COST.lookup)) yield;
      if (!schema.hasPrefixOf(key)) continue;
      index.noteChange(key);
      yield* index.catchUp(1);
    }
    this.#scan.leave(index);
    this.#listings.delete(index);
    this.#endBuild(index);
  }

  *#allKeys(): Generator<string, undefined> {
    for (let from = FIRST_POSITION; from < END_OF_KEYS;) {
      const { keys, next } = pageOf(this.#dataset.store, from, KEYS_PER_PAGE, () => true);
      for (const key of keys) yield key.toString('latin1');
      from = next;
    }
  }

  /** @param counts how many keys each index has got. */
  *#index(counts: ReadonlyMap<LiveIndex, number>): Steps<void> {
    for (const index of counts.keys()) this.#ports.fed(index);
    for (const [index, count] of counts) yield* index.catchUp(count);
    if (this.#ports.pace.spend(KEYS_PER_PAGE * 2 * COST.lookup)) yield;
  }

  #scanPage(): ReadonlyMap<LiveIndex, number> {
    const dataset = this.#dataset;
    const counts = new Map<LiveIndex, number>();
    const finished = this.#scan.advance(from => {
      const page = pageOf(dataset.store, from, KEYS_PER_PAGE, ref => isDocument(dataset.typeOf(ref)));
      for (const bytes of page.keys) {
        const key = bytes.toString('latin1');
        this.#directory?.set(bytes, true);
        this.#byPrefix.visit(key, index => {
          if (!index.isBuilding) return;
          index.noteChange(key);
          counts.set(index, (counts.get(index) ?? 0) + 1);
        });
      }
      return page;
    });
    for (const member of finished) if (!(member instanceof KeyDirectory)) this.#endBuild(member);
    return counts;
  }

  #listPage(): ReadonlyMap<LiveIndex, number> {
    const [index, listing] = this.#listings.entries().next().value!;
    this.#listings.delete(index);
    for (const end = listing.count + KEYS_PER_PAGE; listing.count < end && index.isBuilding; listing.count++) {
      const key = listing.keys.next().value;
      if (key === undefined) this.#endBuild(index);
      else index.noteChange(key);
    }
    if (index.isBuilding) this.#listings.set(index, listing);
    return new Map([[index, KEYS_PER_PAGE]]);
  }

  #endBuild(index: LiveIndex): void {
    index.buildProgress = undefined;
    this.#ports.fed(index);
  }

  /** One step of reclaiming memory. */
  compact(): void {
    if (this.#directory !== undefined && this.#ports.isMemoryScarce()) this.dropDirectory();
    this.#directory?.compact();
  }

  dropDirectory(): void {
    if (this.#directory === undefined) return;
    this.#scan.leave(this.#directory);
    this.#directory.dispose();
    this.#directory = undefined;
    for (const index of this.#listings.keys()) this.#startBuild(index);
    this.#listings.clear();
  }
}

function isDocument(type: ValueType | undefined): boolean {
  return type === 'hash' || type === JSON_TYPE_NAME;
}
