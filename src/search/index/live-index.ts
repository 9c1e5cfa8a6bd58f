import { TreeSortedSet } from '../../data/collections/tree/tree-sorted-set.ts';
import type { Dataset } from '../../data/dataset.ts';
import { expiredUntilMs } from '../../data/execution-context.ts';
import type { Steps } from '../../lib/steps.ts';
import type { Log } from '../../ports/log.ts';
import { END_OF_KEYS, FIRST_POSITION, pageOf, type ScanPosition } from '../../store/operations/key-page.ts';
import { DocumentReader } from '../documents/document-reader.ts';
import { LOOKUP_NS, type Pace } from '../pace.ts';
import type { Schema } from '../schema/schema.ts';
import type { Stemmer } from '../text/stems.ts';
import { IndexContent } from './index-content.ts';

const SCANNED_PER_PAGE = 32;

/** An entry that changes more keys than this, such as a long script, has the index built again. */
const MAX_CHANGED_KEYS = 1 << 20;

export interface IndexPorts {
  readonly stemmer: Stemmer;
  readonly log: Log;
  /** Whether the key is still arriving from another shard. It changes again when it is complete. */
  isPartial(dbIndex: number, key: Buffer): boolean;
}

/** Keeps the content of an index equal to the keys of a dataset: it scans them once, and then follows their changes. */
export class LiveIndex {
  readonly schema: Schema;
  readonly content: IndexContent;
  readonly dataset: Dataset;
  readonly rejections = { count: 0, lastProblem: 'N/A', lastKey: 'N/A' };
  /** An exception has left the content unusable. The keys are not affected, so the replica carries on. */
  failure: string | undefined;
  readonly #ports: IndexPorts;
  /** Keys by the log time at which they, or one of their indexed fields, expire. */
  readonly #deadlines: TreeSortedSet;
  /** The keys that have to be read again. */
  readonly #changed = new Set<string>();
  /** Works through `#changed`. It outlives an abandoned query, so that no document stays half updated. */
  #updates: Steps<void> | undefined;
  #scanned: ScanPosition;
  #countedBytes = 0;

  constructor(schema: Schema, dataset: Dataset, ports: IndexPorts, pace: Pace) {
    this.schema = schema;
    this.dataset = dataset;
    this.content = new IndexContent(schema, dataset.store.hashKey, ports.stemmer, pace);
    this.#ports = ports;
    this.#deadlines = new TreeSortedSet(this.content.pages);
    this.#scanned = dataset.store.accounts.keyCount === 0 ? END_OF_KEYS : FIRST_POSITION;
  }

  /** From 0 to 1. */
  get progress(): number {
    return this.#scanned / END_OF_KEYS;
  }

  get isBuilding(): boolean {
    return this.#scanned < END_OF_KEYS && this.failure === undefined;
  }

  get hasBacklog(): boolean {
    return this.failure === undefined && (this.#updates !== undefined || this.content.sumOfVectors('backlog') > 0);
  }

  /** @returns false if the index has fallen so far behind that it has to be replaced. */
  noteChange(key: string): boolean {
    return this.failure !== undefined || this.#changed.add(key).size <= MAX_CHANGED_KEYS;
  }

  hasExpiredBy(ms: number): boolean {
    return this.failure === undefined && this.#deadlines.size > 0 && this.#deadlines.countBelow(ms, true) > 0;
  }

  /** Indexes the changed keys. The steps may be abandoned, and entries may be applied between them. */
  *catchUp(): Steps<void> {
    while (this.#updates !== undefined || this.#changed.size > 0) {
      this.#guarded(() => {
        this.#updates ??= this.#updateChanged();
        if (this.#updates.next().done) this.#updates = undefined;
      });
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
      if (this.content.pace.spend(SCANNED_PER_PAGE * LOOKUP_NS)) yield;
    }
  }

  /** About a millisecond of inserting vectors into their graphs. */
  linkVectors(): void {
    this.#guarded(() =>
      this.content.vectors
        .values()
        .find(({ backlog }) => backlog > 0)
        ?.maintain(),
    );
  }

  *#updateChanged(): Steps<void> {
    const { pace } = this.content;
    for (const name of this.#changed) {
      this.#changed.delete(name);
      const key = Buffer.from(name, 'latin1');
      const reader = new DocumentReader(this.dataset, this.schema, pace);
      const isPartial = this.#ports.isPartial(this.dataset.dbIndex, key);
      yield* this.content.update(name, isPartial ? undefined : yield* reader.read(key));
      if (Number.isFinite(reader.validUntilMs)) this.#deadlines.set(key, reader.validUntilMs);
      else if (this.#deadlines.size > 0) this.#deadlines.delete(key);
      if (reader.problem !== undefined)
        Object.assign(this.rejections, {
          count: this.rejections.count + 1,
          lastProblem: reader.problem,
          lastKey: name,
        });
      if (pace.spend(6 * LOOKUP_NS + 2 * reader.bytes)) yield;
    }
  }

  #guarded(change: () => void): void {
    if (this.failure !== undefined) return;
    try {
      change();
      this.#count(this.content.bytes);
    } catch (error) {
      this.failure = String(error);
      this.#ports.log.error('a search index has failed: restart this node, or create the index again', {
        prefixes: this.schema.prefixes.join(),
        error: error instanceof Error ? (error.stack ?? this.failure) : this.failure,
      });
      this.dispose();
    }
    this.dataset.store.releaseCursor();
  }

  #count(bytes: number): void {
    this.dataset.indexBytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
  }

  dispose(): void {
    this.#changed.clear();
    this.#updates = undefined;
    this.content.dispose();
    this.#count(0);
  }
}
