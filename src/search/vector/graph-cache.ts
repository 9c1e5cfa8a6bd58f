import type { CacheFiles } from '../../lib/ports/cache-files.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Log } from '../../lib/ports/log.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { sum } from '../../lib/sum.ts';
import { encodeSkeleton, SkeletonDecoder } from './graph-file.ts';
import { mOf, type Skeleton } from './hnsw.ts';
import { FEW_VECTORS, type VectorIndex } from './vector-index.ts';

const CHECK_MS = 1_000;
/** How long a graph outlives its index. */
const ORPHAN_MS = 10_000;
/** A graph is saved when this share of it has changed, and its last save is this old. So the cost follows the change. */
const SAVE_RULES = [
  { share: 1 / 32, ms: 5_000 },
  { share: 1 / 256, ms: 60_000 },
] as const;

interface Owner {
  readonly index: VectorIndex;
  /** The index may have got work for `maintain`. */
  wake(): void;
}

class Entry {
  readonly name: string;
  owner: Owner | undefined;
  /** For the next owner. */
  skeleton: Skeleton | undefined;
  hasFile = false;
  /** Whether the file is being read or written. The owner is paused meanwhile. */
  isBusy = false;
  /** The owner's `changes` that the file includes. Negative if it lacks some of an earlier owner. */
  savedChanges = 0;
  /** Since the last save, or without an owner since one was last expected. */
  ageMs = 0;

  constructor(name: string) {
    this.name = name;
  }

  get unsavedChanges(): number {
    return (this.owner?.index.changes ?? 0) - this.savedChanges;
  }
}

/**
 * Keeps the HNSW graphs of a node beyond the life of their indexes: in memory for an index that replaces another, and
 * in files for the next process (decision 0050).
 */
export class GraphCache {
  readonly #files: CacheFiles | undefined;
  readonly #log: Log;
  readonly #entries = new Map<string, Entry>();
  /** The entries to save. The first is being saved. */
  readonly #due = new Set<Entry>();
  #nextCheckMs = 0;
  #hasFailed = false;

  /** @param files undefined on a node without a disk. */
  constructor(files: CacheFiles | undefined, log: Log) {
    this.#files = files;
    this.#log = log;
    for (const name of files?.inherited ?? []) this.#entryOf(name).hasFile = true;
  }

  get isSaving(): boolean {
    return this.#due.size > 0;
  }

  /**
   * Gives a new index the graph of its predecessor, if there was one.
   *
   * @param path identifies the field on this node.
   * @returns the function to call before the index is disposed. The graph of an index that has failed is discarded.
   */
  attach(path: readonly (number | string)[], owner: Owner): (hasFailed: boolean) => void {
    const { type, dimensions, metric, m, efConstruction } = owner.index.spec;
    const identity = JSON.stringify([...path, type, dimensions, metric, m, efConstruction]);
    const entry = this.#entryOf(sha1Hex(Buffer.from(identity)));
    entry.owner = owner;
    if (entry.isBusy) owner.index.isPaused = true;
    else if (entry.hasFile && entry.skeleton === undefined) this.#load(entry, owner.index);
    else this.#resume(entry);
    return hasFailed => entry.owner === owner && this.#detach(entry, hasFailed);
  }

  /** @param expectsIndexes whether a replica is catching up, and so may be about to attach its indexes. */
  tick(clock: Pick<Clock, 'monotonicMs'>, expectsIndexes: () => boolean): void {
    if (this.#entries.size === 0 || clock.monotonicMs() < this.#nextCheckMs) return;
    this.#nextCheckMs = clock.monotonicMs() + CHECK_MS;
    const keepsOrphans = expectsIndexes();
    for (const entry of this.#entries.values()) {
      if (entry.isBusy) continue;
      entry.ageMs += CHECK_MS;
      if (entry.owner !== undefined) this.#check(entry, entry.owner.index);
      else if (keepsOrphans) entry.ageMs = 0;
      else if (entry.ageMs >= ORPHAN_MS) {
        this.#deleteFile(entry);
        this.#entries.delete(entry.name);
      }
    }
  }

  /** Starts to save all graphs that have changed, before a shutdown. */
  saveAll(): void {
    for (const entry of this.#entries.values()) if (entry.unsavedChanges > 0) this.#requestSave(entry);
  }

  #entryOf(name: string): Entry {
    return this.#entries.getOrInsertComputed(name, () => new Entry(name));
  }

  #detach(entry: Entry, hasFailed: boolean): void {
    if (hasFailed) this.#deleteFile(entry);
    else entry.skeleton ??= entry.owner!.index.skeleton;
    entry.savedChanges = -entry.unsavedChanges;
    entry.owner = undefined;
    entry.ageMs = 0;
    if (entry.skeleton === undefined && !entry.hasFile && !entry.isBusy) this.#entries.delete(entry.name);
  }

  #check(entry: Entry, { linkedCount, isRestoring }: VectorIndex): void {
    if (isRestoring) return;
    if (linkedCount <= FEW_VECTORS) return this.#deleteFile(entry);
    if (SAVE_RULES.some(({ share, ms }) => entry.unsavedChanges >= share * linkedCount && entry.ageMs >= ms))
      this.#requestSave(entry);
  }

  #load(entry: Entry, index: VectorIndex): void {
    const decoder = new SkeletonDecoder(mOf(index.spec));
    entry.isBusy = index.isPaused = true;
    this.#files!.read(entry.name, decoder.accept.bind(decoder), reason => {
      if (reason === undefined) entry.skeleton = decoder;
      else this.#log.warn('cannot read a saved vector graph, so it is built again', { file: entry.name, reason });
      this.#resume(entry);
    });
  }

  #requestSave(entry: Entry): void {
    if (this.#files === undefined || entry.isBusy) return;
    if (this.#due.add(entry).size === 1) this.#saveNext();
  }

  #saveNext(): void {
    for (const entry of this.#due) {
      const index = entry.owner?.index;
      if (index !== undefined && !index.isRestoring && index.linkedCount > FEW_VECTORS) return this.#save(entry, index);
      this.#due.delete(entry);
    }
  }

  #save(entry: Entry, index: VectorIndex): void {
    const [skeleton, changes] = [index.skeleton!, entry.unsavedChanges];
    const bytes = skeleton.fingerprints.bytes + sum(skeleton.layers.map(({ table }) => table.bytes));
    entry.isBusy = index.isPaused = true;
    entry.ageMs = 0;
    this.#files!.write(entry.name, bytes, encodeSkeleton(skeleton), reason => {
      if (reason === undefined) {
        entry.hasFile = true;
        entry.savedChanges += changes;
      } else if (!this.#hasFailed) this.#log.warn('cannot save a vector graph, so a restart takes longer', { reason });
      this.#hasFailed = reason !== undefined;
      this.#resume(entry);
      this.#due.delete(entry);
      this.#saveNext();
    });
  }

  #resume(entry: Entry): void {
    const { owner, skeleton } = entry;
    entry.isBusy = false;
    if (owner === undefined) return;
    entry.skeleton = undefined;
    if (skeleton !== undefined) owner.index.restore(skeleton);
    owner.index.isPaused = false;
    owner.wake();
  }

  #deleteFile(entry: Entry): void {
    if (entry.hasFile) this.#files!.delete(entry.name);
    entry.hasFile = false;
  }
}
