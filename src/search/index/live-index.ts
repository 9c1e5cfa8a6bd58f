import type { Log } from '../../lib/ports/log.ts';
import type { Steps } from '../../lib/steps.ts';
import { COST, type Pace } from '../../lib/time-slices.ts';
import { END_OF_KEYS, FIRST_POSITION, pageOf, type ScanPosition } from '../../storage/operations/key-page.ts';
import { TreeMemberSet } from '../../types/collections/btree/tree-member-set.ts';
import { TreeSortedSet } from '../../types/collections/btree/tree-sorted-set.ts';
import type { PageTable } from '../../types/collections/pages/page-table.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { expiredUntilMs } from '../../types/dataset/execution-context.ts';
import { DocumentReader } from '../documents/document-reader.ts';
import type { Schema } from '../schema/schema.ts';
import type { Stemmer } from '../text/stems.ts';
import { IndexContent } from './index-content.ts';
import { scratchBytes } from './scratch.ts';

const MAX_HEAP_KEYS = 256;
const MAX_HEAP_KEY_BYTES = 256;

/** The keys that an index has to read again. One script may change millions, so all but a few wait outside the heap. */
class ChangedKeys {
  readonly #few = new Set<string>();
  readonly #rest: TreeMemberSet;

  constructor(pages: PageTable) {
    this.#rest = new TreeMemberSet(pages);
  }

  get isEmpty(): boolean {
    return this.#few.size === 0 && this.#rest.size === 0;
  }

  add(key: string): void {
    if (this.#few.size < MAX_HEAP_KEYS && key.length <= MAX_HEAP_KEY_BYTES) this.#few.add(key);
    else if (!this.#few.has(key)) this.#rest.add(scratchBytes(key));
  }

  /** Removes each key as it yields it. Keys that are added meanwhile may remain. */
  *drain(): Generator<string, void> {
    for (const key of this.#few) {
      this.#few.delete(key);
      yield key;
    }
    for (const { tree } = this.#rest; tree.size > 0; ) {
      const cursor = tree.at(tree.size - 1);
      const key = tree.keyAt(cursor).toString('latin1');
      tree.remove(cursor);
      yield key;
    }
  }

  release(): void {
    this.#rest.release();
  }
}

const SCANNED_PER_PAGE = 32;

export interface IndexPorts {
  readonly stemmer: Stemmer;
  readonly log: Log;
  /** Whether the key is still arriving from another shard. It changes again when it is complete. */
  isPartial(dbIndex: number, key: Buffer): boolean;
}

/** What the indexes of a replica share. */
export interface IndexHost extends IndexPorts {
  readonly pages: PageTable;
  readonly pace: Pace;
  /** An index has thrown, perhaps in the middle of a change to the pages. */
  failed(): void;
}

/** Keeps the content of an index equal to the keys of a dataset: it scans them once, and then follows their changes. */
export class LiveIndex {
  readonly schema: Schema;
  readonly content: IndexContent;
  readonly dataset: Dataset;
  readonly rejections = { count: 0, lastProblem: 'N/A', lastKey: 'N/A' };
  /** An exception has left the content unusable. The keys are not affected, so the replica carries on. */
  failure: string | undefined;
  readonly #host: IndexHost;
  /** Keys by the log time at which they, or one of their indexed fields, expire. */
  readonly #deadlines: TreeSortedSet;
  readonly #changed: ChangedKeys;
  /** Works through `#changed`. It outlives an abandoned query, so that no document stays half updated. */
  #updates: Steps<void> | undefined;
  #scanned: ScanPosition;
  /** This index's part of the shared pages. */
  #pageBytes: number;
  #countedBytes = 0;

  constructor(schema: Schema, dataset: Dataset, host: IndexHost) {
    const { pages } = host;
    const { usedBytes } = pages;
    this.schema = schema;
    this.dataset = dataset;
    this.content = new IndexContent(schema, pages, host.stemmer, host.pace);
    this.#host = host;
    this.#deadlines = new TreeSortedSet(pages);
    this.#changed = new ChangedKeys(pages);
    this.#scanned = dataset.store.accounts.keyCount === 0 ? END_OF_KEYS : FIRST_POSITION;
    this.#pageBytes = pages.usedBytes - usedBytes;
    this.#count();
  }

  get bytes(): number {
    return this.#countedBytes;
  }

  /** From 0 to 1. */
  get progress(): number {
    return this.#scanned / END_OF_KEYS;
  }

  get isBuilding(): boolean {
    return this.#scanned < END_OF_KEYS && this.failure === undefined;
  }

  get hasBacklog(): boolean {
    if (this.failure !== undefined) return false;
    return this.#updates !== undefined || this.content.documents.isSparse || this.content.sumOfVectors('backlog') > 0;
  }

  noteChange(key: string): void {
    this.#guarded(() => this.#changed.add(key));
  }

  hasExpiredBy(ms: number): boolean {
    return this.failure === undefined && this.#deadlines.size > 0 && this.#deadlines.countBelow(ms, true) > 0;
  }

  /** Indexes the changed keys. The steps may be abandoned, and entries may be applied between them. */
  *catchUp(): Steps<void> {
    while (this.failure === undefined && (this.#updates !== undefined || !this.#changed.isEmpty)) {
      this.#guarded(() => {
        this.#updates ??= this.#updateChanged();
        if (this.#updates.next().done) this.#updates = undefined;
      });
      this.#count();
      this.dataset.store.releaseCursor();
      if (this.#updates !== undefined) yield;
    }
  }

  /** Like `catchUp`, and removes what has expired but has yet to be deleted. */
  *refresh(): Steps<void> {
    const ms = expiredUntilMs(this.dataset.context);
    for (yield* this.catchUp(); this.hasExpiredBy(ms); yield* this.catchUp())
      this.#deadlines.visit(0, 1, key => this.noteChange(key.toString('latin1')));
  }

  /** Continues the scan. Its steps are like those of `catchUp`. */
  *build(): Steps<void> {
    const { dataset, schema } = this;
    for (yield* this.catchUp(); this.isBuilding; yield* this.catchUp()) {
      const page = pageOf(
        dataset.store,
        this.#scanned,
        SCANNED_PER_PAGE,
        ref => dataset.typeOf(ref) === schema.keyType,
      );
      this.#scanned = page.next;
      for (const key of page.keys.map(bytes => bytes.toString('latin1')))
        if (schema.hasPrefixOf(key)) this.noteChange(key);
      this.#updates = this.#updateChanged();
      if (this.content.pace.spend(SCANNED_PER_PAGE * COST.lookup)) yield;
    }
  }

  /** Gives the last documents lower ids, after most others were deleted. Its steps are like those of `catchUp`. */
  *renumber(): Steps<void> {
    const { documents, pace } = this.content;
    for (yield* this.catchUp(); this.failure === undefined && documents.isSparse; yield* this.catchUp()) {
      this.#updates = this.#reinsertLast();
      if (pace.spend(6 * COST.lookup)) yield;
    }
  }

  *#reinsertLast(): Steps<void> {
    const { documents } = this.content;
    const key = documents.keyOf(documents.idLimit - 1);
    yield* this.content.update(key, undefined);
    this.#changed.add(key);
    yield* this.#updateChanged();
  }

  /** About a millisecond of inserting vectors into their graphs. */
  linkVectors(): void {
    this.#guarded(() =>
      this.content.vectors
        .values()
        .find(({ backlog }) => backlog > 0)
        ?.maintain(),
    );
    this.#count();
  }

  *#updateChanged(): Steps<void> {
    const { pace } = this.content;
    for (const name of this.#changed.drain()) {
      const key = Buffer.from(name, 'latin1');
      const reader = new DocumentReader(this.dataset, this.schema, pace);
      const isPartial = this.#host.isPartial(this.dataset.dbIndex, key);
      yield* this.content.update(name, isPartial ? undefined : yield* reader.read(key));
      if (Number.isFinite(reader.validUntilMs)) this.#deadlines.set(key, reader.validUntilMs);
      else if (this.#deadlines.size > 0) this.#deadlines.delete(key);
      if (reader.problem !== undefined)
        Object.assign(this.rejections, {
          count: this.rejections.count + 1,
          lastProblem: reader.problem,
          lastKey: name,
        });
      if (pace.spend(6 * COST.lookup + 2 * reader.bytes)) yield;
    }
  }

  #guarded(change: () => void): void {
    if (this.failure !== undefined) return;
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
      this.#host.failed();
    }
  }

  #count(bytes = this.failure === undefined ? this.#pageBytes + this.content.unpagedBytes : 0): void {
    this.dataset.indexBytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
  }

  releasePages(): void {
    this.#changed.release();
    this.#deadlines.release();
    this.content.releasePages();
  }

  /** Frees the memory beside the pages. */
  dispose(): void {
    this.#updates = undefined;
    this.content.dispose();
    this.#count(0);
  }
}
