import { sha1Hex } from '../../lib/sha.ts';
import type { Steps } from '../../lib/steps.ts';
import { Pace, PER_TASK, Slice, STEPS_PER_SLICE } from '../../lib/time-slices.ts';
import type { Databases } from '../../types/dataset/databases.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { type Catalog, type Definition, differenceOf, encodeCatalog, NO_INDEXES } from '../schema/catalog.ts';
import { Schema } from '../schema/schema.ts';
import { IndexPages } from './index-pages.ts';
import { KeyFeed } from './key-feed.ts';
import { type IndexHost, type IndexPorts, LiveIndex } from './live-index.ts';

/** Even a text of short, distinct words is indexed at this rate, and takes at most this much memory for its size. */
const MIN_BYTES_PER_STEP = 128;
const MAX_BYTES_PER_BYTE = 16;

/** The keys of an index are listed in one step. */
const MAX_COVERED_KEYS = 30_000;

/** The keys of an index that the current entry has written. */
interface Writes {
  readonly count: number;
  readonly lastKey: Buffer;
}

/** An index with what it was made from. */
export interface DefinedIndex {
  readonly definition: Definition;
  /** Equal for equal definitions, whatever their aliases. */
  readonly fingerprint: string;
  readonly index: LiveIndex;
}

/** The indexes of one replica, as its catalog defines them. A dataset without an index has no listener. */
export class IndexSet {
  readonly #databases: Databases;
  readonly #catalog: () => Catalog;
  readonly #ports: IndexPorts;
  /** Undefined until the first index. All share its pages, so that a small one takes little memory. */
  #host: IndexHost | undefined;
  #adopted = NO_INDEXES;
  /** By the `qualified` names and aliases of `#adopted`. */
  readonly #byName = new Map<string, DefinedIndex>();
  readonly #feeds = new Map<Dataset, KeyFeed>();
  /** All that have not failed. */
  readonly #intact = new Set<LiveIndex>();
  /** Those that have to be built again. */
  readonly #obsolete = new Set<LiveIndex>();
  readonly #writes = new Map<LiveIndex, Writes>();
  /** What may have background work, in the order of their turns. */
  readonly #busy = new Set<LiveIndex | KeyFeed>();

  constructor(databases: Databases, catalog: () => Catalog, ports: IndexPorts) {
    this.#databases = databases;
    this.#catalog = catalog;
    this.#ports = ports;
  }

  /** @param name that of the index, or an alias. */
  find(dbIndex: number, name: string): DefinedIndex | undefined {
    this.#adopt();
    return this.#byName.get(qualified(dbIndex, name));
  }

  /** At least the keys with the schema's prefixes and type, in any order. Undefined if only a scan can find them. */
  keysCoveredBy({ keyType, prefixes }: Schema, dataset: Dataset): Iterable<string> | undefined {
    this.#adopt();
    const directory = this.#feeds.get(dataset)?.directory;
    if (directory !== undefined) return directory.keysWith(prefixes);
    const isAlike = ({ schema, dataset: own }: LiveIndex): boolean =>
      own === dataset && schema.keyType === keyType && JSON.stringify(schema.prefixes) === JSON.stringify(prefixes);
    return this.#intact.values().find(isAlike)?.coveredKeys(MAX_COVERED_KEYS);
  }

  /** Undefined until `work` has followed a change of the catalog. */
  get all(): Iterable<LiveIndex> | undefined {
    return this.#isOutdated ? undefined : this.#intact;
  }

  get isBehind(): boolean {
    return this.#writes.size > 0 || this.#isOutdated;
  }

  /** Call this at the end of an entry. Unlike other steps in this folder, these are whole time slices. */
  *catchUp(): Steps<void> {
    this.#adopt();
    let steps = 0;
    for (const [index, writes] of this.#writes) {
      const work = index.readers === 0 ? follow(index, writes) : this.#limitLag(index);
      for (const _ of work) if (++steps % STEPS_PER_SLICE === 0) yield;
      this.wake(index);
    }
    this.#writes.clear();
  }

  /** Backpressure: writes wait for the queries of a frozen index before its size is too far off for the memory limit. */
  *#limitLag(index: LiveIndex): Steps<void> {
    if (MAX_BYTES_PER_BYTE * Math.abs(index.unindexedBytes) <= this.#ports.headroom().maxLagBytes) return;
    yield* this.#ports.finishReadersOf(index);
    yield* index.catchUp();
  }

  /** Call this when the index may have got background work. */
  wake(index: LiveIndex): void {
    if (index.hasBacklog) this.#busy.add(index);
  }

  /** Whether an index may lack documents. */
  get isBuilding(): boolean {
    return this.#isOutdated || this.#feeds.values().some(({ isBuilding }) => isBuilding);
  }

  get hasBackgroundWork(): boolean {
    return this.#busy.size > 0 || this.#isOutdated || this.#host?.pages.hasReleased === true;
  }

  /**
   * Continues the build of an index while that is allowed. The steps may be abandoned.
   *
   * @param isUrgent for a transaction, which must not wait for other builds.
   */
  *build(index: LiveIndex, mayBuild: () => boolean, isUrgent = false): Steps<void> {
    const feed = this.#feeds.get(index.dataset)!;
    if (!mayBuild()) feed.dropDirectory();
    const steps = isUrgent ? feed.buildAlone(index) : feed.build();
    while (index.isBuilding && mayBuild() && !steps.next().done) yield;
  }

  /** One time slice of freeing or building indexes. Call this between entries. @returns false if there was no work. */
  work(mayBuild: boolean, slice = new Slice()): boolean {
    this.#adopt();
    if (this.#host?.pages.freeReleased(PER_TASK.elements)) return true;
    for (const task of this.#busy) {
      const isFeed = task instanceof KeyFeed;
      if (isFeed && !mayBuild) task.dropDirectory();
      if (isFeed ? !mayBuild && task.isBuilding : task.readers > 0) continue;
      const { done } = slice.run(isFeed ? task.build() : task.maintain());
      this.#busy.delete(task);
      if (!done) this.#busy.add(task);
      if (slice.isSpent) break;
    }
    return slice.steps > 0;
  }

  /** One step of defragmenting memory. Call this between entries. */
  compact(): void {
    this.#host?.pages.compact(PER_TASK.records);
    for (const feed of this.#feeds.values()) feed.compact();
  }

  /** Frees all indexes of a replica that is given up. */
  dispose(): void {
    this.#adopt(NO_INDEXES);
  }

  get #isOutdated(): boolean {
    return this.#adopted !== this.#catalog() || this.#obsolete.size > 0;
  }

  #adopt(catalog = this.#catalog()): void {
    if (catalog === this.#adopted && this.#obsolete.size === 0) return;
    const [removed, added] = this.#obsolete.size > 0 ? [this.#adopted, catalog] : differenceOf(this.#adopted, catalog);
    const wanted = new Map(added.map(each => [sha1Hex(encodeCatalog([{ ...each, aliases: [] }])), each]));
    const kept = new Map<string, LiveIndex>();
    for (const definition of removed) {
      const { fingerprint, index } = this.#byName.get(qualified(definition.dbIndex, definition.name))!;
      for (const name of namesOf(definition)) this.#byName.delete(name);
      if (wanted.has(fingerprint) && !this.#obsolete.has(index)) kept.set(fingerprint, index);
      else this.#drop(index);
    }
    if (this.#intact.size === 0) this.#host?.pages.clear();
    for (const [fingerprint, definition] of wanted) {
      const defined = { definition, fingerprint, index: kept.get(fingerprint) ?? this.#create(definition) };
      for (const name of namesOf(definition)) this.#byName.set(name, defined);
    }
    this.#adopted = catalog;
  }

  #create({ dbIndex, name, args }: Definition): LiveIndex {
    const { graphs, replicaName } = this.#ports;
    const dataset = this.#databases.at(dbIndex);
    this.#host ??= {
      ...this.#ports,
      pages: new IndexPages({ hashKey: dataset.store.hashKey }),
      pace: new Pace(),
      failed: index => {
        // The others are built again, on cleared pages.
        this.#intact.delete(index);
        this.#replace(this.#intact);
      },
    };
    const index = new LiveIndex(new Schema(args), dataset, this.#host);
    const feed = this.#feeds.getOrInsertComputed(dataset, () => this.#newFeed(dataset));
    this.#intact.add(index);
    feed.add(index);
    if (graphs !== undefined) index.cacheGraphs(graphs, [replicaName, dbIndex, name], () => this.wake(index));
    if (feed.isBuilding) this.#busy.add(feed);
    return index;
  }

  #newFeed(dataset: Dataset): KeyFeed {
    return new KeyFeed(dataset, {
      pace: this.#host!.pace,
      isMemoryScarce: () => this.#ports.headroom().isScarce,
      written: (index, lastKey, grownBytes) => {
        this.#writes.set(index, { count: (this.#writes.get(index)?.count ?? 0) + 1, lastKey });
        index.unindexedBytes += grownBytes;
      },
      fed: index => this.wake(index),
      replaced: indexes => this.#replace(indexes),
    });
  }

  #drop(index: LiveIndex): void {
    const feed = this.#feeds.get(index.dataset)!;
    feed.delete(index);
    if (feed.isEmpty) this.#feeds.delete(index.dataset);
    if (this.#intact.delete(index)) index.releasePages();
    index.dispose();
    for (const set of [this.#obsolete, this.#writes, this.#busy]) set.delete(index);
  }

  #replace(indexes: Iterable<LiveIndex>): void {
    for (const index of indexes) {
      index.dispose();
      this.#obsolete.add(index);
    }
  }
}

/** Does about as much work as the writes have caused, so they neither outrun the index nor wait for its backlog. */
function* follow(index: LiveIndex, writes: Writes): Steps<void> {
  let stepsLeft: number | undefined;
  for (const _ of index.catchUp(writes.count)) {
    stepsLeft ??= writes.count * (STEPS_PER_SLICE + documentBytesOf(index, writes) / MIN_BYTES_PER_STEP);
    if (--stepsLeft <= 0) return;
    yield;
  }
}

/** The size of the last written document. If that was deleted, what an average one takes in the index. */
function documentBytesOf({ dataset, bytes, content }: LiveIndex, { lastKey }: Writes): number {
  return dataset.valueSizeOf(lastKey)?.bytes ?? bytes / Math.max(1, content.documents.size);
}

function qualified(dbIndex: number, name: string): string {
  return `${dbIndex} ${name}`;
}

function namesOf({ dbIndex, name, aliases }: Definition): readonly string[] {
  return [name, ...aliases].map(each => qualified(dbIndex, each));
}
