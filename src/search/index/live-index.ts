import { assert } from '../../lib/assert.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace, STEPS_PER_SLICE } from '../../lib/time-slices.ts';
import type { DeadlinePair } from '../../storage/records/deadline.ts';
import { DeadlineIndex } from '../../types/collections/field-expiry/deadline-index.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { expiredUntil } from '../../types/dataset/deadline-times.ts';
import { DocumentReader } from '../documents/document-reader.ts';
import type { Schema } from '../schema/schema.ts';
import type { Stemmer } from '../text/stems.ts';
import type { GraphCache } from '../vector/graph-cache.ts';
import type { VectorIndex } from '../vector/vector-index.ts';
import { ChangedKeys } from './changed-keys.ts';
import type { Headroom } from './headroom.ts';
import { IndexContent } from './index-content.ts';
import { IndexStatistics } from './index-statistics.ts';
import { RejectedKeys } from './rejected-keys.ts';

/** The most maintenance that a query waits for: about half a second. */
const MAX_OWED_STEPS = 2_500;

export interface IndexPorts {
  readonly stemmer: Stemmer;
  readonly log: Log;
  headroom(): Headroom;
  /** Runs the index's paused queries to their end. */
  finishReadersOf(index: LiveIndex): Steps<void>;
  /** Without it, each index rebuilds its graphs. */
  readonly graphs?: GraphCache | undefined;
  /** Distinguishes the replica from the others of its node, also after a restart. */
  readonly replicaName: string;
  /** Whether the key is still arriving from another shard. It changes again when it is complete. */
  isPartial(dbIndex: number, key: Buffer): boolean;
}

/** What the indexes of a replica share. */
export interface IndexHost extends IndexPorts {
  readonly pages: PageTable;
  readonly pace: Pace;
  /** The index has thrown, perhaps in the middle of a change to the pages. */
  failed(index: LiveIndex): void;
}

/**
 * Keeps the content of an index equal to the keys of a dataset, which a `KeyFeed` names. While it has readers, the
 * content is frozen, and changed keys wait.
 *
 * All steps of this class may be abandoned, and entries may be applied between them.
 */
export class LiveIndex {
  readonly schema: Schema;
  readonly content: IndexContent;
  readonly dataset: Dataset;
  readonly statistics = new IndexStatistics();
  /** An exception has left the content unusable. The keys are not affected, so the replica carries on. */
  failure: string | undefined;
  /** The number of queries that have paused between entries. */
  readers = 0;
  /** How much its keys have grown since the content last equalled them. Negative if they have shrunk. */
  unindexedBytes = 0;
  /** Set by the feed until it has named all existing keys. The result is below 1. */
  buildProgress: (() => number) | undefined;
  readonly #host: IndexHost;
  /** Keys by their deadlines and those of their indexed fields. */
  readonly #deadlines: DeadlineIndex;
  readonly #changed: ChangedKeys;
  readonly #rejected: RejectedKeys;
  /** These return the graphs to the cache. */
  readonly #detachers: ((hasFailed: boolean) => void)[] = [];
  /** The change of one document. It outlives abandoned steps, so that no document stays half updated. */
  #update: Steps<void> | undefined;
  /** The key of `#update`. It may be in none of the other sets. */
  #updatedKey = '';
  /** How far queries are ahead of the maintenance that they have kept waiting. */
  #owedSteps = 0;
  /** This index's part of the shared pages. */
  #pageBytes: number;
  #countedBytes = 0;
  #isDisposed = false;

  constructor(schema: Schema, dataset: Dataset, host: IndexHost) {
    const { pages } = host;
    const { usedBytes } = pages;
    this.schema = schema;
    this.dataset = dataset;
    this.content = new IndexContent(schema, pages, host.stemmer, host.pace);
    this.#host = host;
    this.#deadlines = new DeadlineIndex(pages);
    this.#changed = new ChangedKeys(pages);
    this.#rejected = new RejectedKeys(pages);
    this.#pageBytes = pages.usedBytes - usedBytes;
    this.#count();
  }

  get bytes(): number {
    return this.#countedBytes;
  }

  /** From 0 to 1. */
  get progress(): number {
    return this.buildProgress?.() ?? 1;
  }

  get isBuilding(): boolean {
    return this.buildProgress !== undefined;
  }

  /** Whether it has been dropped, or has failed. */
  get isDisposed(): boolean {
    return this.#isDisposed;
  }

  /** Whether `refresh` has work. */
  get isStale(): boolean {
    return this.#isBehind || this.hasExpiredBy(expiredUntil(this.dataset.context));
  }

  /** Whether `maintain` has work. */
  get hasBacklog(): boolean {
    return this.#isBehind || this.#needsMaintenance;
  }

  /** Whether `maintain` must run before the next query. Queries are slow without a graph, and would starve its build. */
  get isOverdue(): boolean {
    return this.#owedSteps >= STEPS_PER_SLICE && this.#needsMaintenance;
  }

  get #isBehind(): boolean {
    return !this.#isDisposed && (this.#update !== undefined || this.#changed.size > 0);
  }

  get #needsMaintenance(): boolean {
    if (this.#isDisposed || this.isBuilding) return false;
    return this.content.documents.isSparse || this.#vectorsToLink !== undefined;
  }

  get #vectorsToLink(): VectorIndex | undefined {
    for (const vectors of this.content.vectors.values()) if (vectors.needsMaintenance) return vectors;
    return undefined;
  }

  /** @param path identifies the index on this node. @param wake is called when `maintain` may have got work. */
  cacheGraphs(graphs: GraphCache, path: readonly (number | string)[], wake: () => void): void {
    for (const [{ name }, index] of this.content.vectors)
      if (index.spec.algorithm === 'HNSW') this.#detachers.push(graphs.attach([...path, name], { index, wake }));
  }

  /** Entitles maintenance to as many steps as a query has taken. */
  chargeQuery(steps: number): void {
    this.#owedSteps = this.#needsMaintenance ? Math.min(this.#owedSteps + steps, MAX_OWED_STEPS) : 0;
  }

  /**
   * At least the keys that have the index's prefixes and type, whatever its content. Undefined if it does not know all, or
   * has more than `maxKeys`.
   */
  coveredKeys(maxKeys: number): readonly string[] | undefined {
    const { documents } = this.content;
    if (this.#isDisposed || this.isBuilding || !this.#rejected.isComplete) return undefined;
    if (documents.size + this.#changed.size > maxKeys) return undefined;
    const updated = this.#update === undefined ? [] : [this.#updatedKey];
    return [...documents.keys(), ...this.#changed.all(), ...this.#rejected.all(), ...updated];
  }

  noteChange(key: string): void {
    this.#guarded(() => this.#changed.add(key));
  }

  hasExpiredBy(until: DeadlinePair): boolean {
    return !this.#isDisposed && this.#deadlines.size > 0 && this.#deadlines.due(until, 1).length > 0;
  }

  /** Indexes up to `count` changed keys, unless there are readers. */
  *catchUp(count = Number.POSITIVE_INFINITY): Steps<void> {
    let left = count + Number(this.#update !== undefined);
    const advance = (): void => {
      for (; left > 0 && this.#isBehind; left--) {
        this.#update ??= this.#read(this.#changed.take());
        if (!this.#update.next().done) return;
        this.#update = undefined;
      }
    };
    for (; ; yield) {
      if (this.readers === 0) this.#guarded(advance);
      if (!this.#isBehind) this.unindexedBytes = 0;
      this.#count();
      this.dataset.store.releaseCursor();
      if (this.#update === undefined || this.readers > 0) return;
    }
  }

  /** Indexes all changed keys, and removes what has expired but has yet to be deleted. */
  *refresh(): Steps<void> {
    for (yield* this.catchUp(); this.isStale; yield* this.catchUp()) {
      assert(this.readers === 0, 'Cannot refresh an index: a query is reading it');
      for (const key of this.#deadlines.due(expiredUntil(this.dataset.context), 1))
        this.noteChange(key.toString('latin1'));
    }
  }

  /** Indexes changed keys, makes the ids dense again, and links vectors, unless there are readers. */
  *maintain(): Steps<void> {
    for (yield* this.catchUp(); this.readers === 0 && this.#needsMaintenance; yield* this.catchUp()) {
      this.#owedSteps = Math.max(0, this.#owedSteps - 1);
      if (this.content.documents.isSparse) this.#update = this.#removeLast();
      else yield this.#linkVectors();
    }
  }

  /** Lets the last document get a lower id. */
  *#removeLast(): Steps<void> {
    const { documents } = this.content;
    const key = documents.keyOf(documents.idLimit - 1);
    this.#updatedKey = key;
    yield* this.content.update(key, undefined);
    this.#changed.add(key);
  }

  #linkVectors(): void {
    this.#guarded(() => this.#vectorsToLink!.maintain());
    this.#count();
  }

  *#read(name: string): Steps<void> {
    const { pace } = this.content;
    const key = Buffer.from(name, 'latin1');
    const reader = new DocumentReader(this.dataset, this.schema, pace);
    const isPartial = this.#host.isPartial(this.dataset.dbIndex, key);
    this.#updatedKey = name;
    const document = isPartial ? undefined : yield* reader.read(key);
    this.#rejected.set(name, document === undefined && (isPartial || reader.hasKeyType));
    yield* this.content.update(name, document);
    this.#deadlines.set(key, reader.deadlines);
    if (reader.problem !== undefined) this.statistics.reject(key, reader.problem, reader.field);
    if (pace.spend(6 * COST.lookup + 2 * reader.bytes)) yield;
  }

  #guarded(change: () => void): void {
    if (this.#isDisposed) return;
    const { pages } = this.#host;
    const { usedBytes } = pages;
    try {
      change();
      this.#pageBytes += pages.usedBytes - usedBytes;
    } catch (error) {
      this.failure = String(error);
      this.#host.log.error('a search index has failed: restart this node, or create the index again', {
        prefixes: this.schema.prefixes.join(),
        error: error instanceof Error ? (error.stack ?? this.failure) : this.failure,
      });
      this.dispose();
      this.#host.failed(this);
    }
  }

  #count(): void {
    const bytes = this.#isDisposed ? 0 : this.#pageBytes + this.content.unpagedBytes;
    this.dataset.indexBytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
  }

  releasePages(): void {
    this.#changed.release();
    this.#rejected.release();
    this.#deadlines.release();
    this.content.releasePages();
  }

  /** Frees the memory beside the pages. */
  dispose(): void {
    this.#isDisposed = true;
    this.#update = undefined;
    this.buildProgress = undefined;
    for (const detach of this.#detachers.splice(0)) detach(this.failure !== undefined);
    this.content.dispose();
    this.#count();
  }
}
