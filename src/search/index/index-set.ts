import { getOrCreate } from '../../lib/get-or-create.ts';
import { sha1Hex } from '../../lib/sha.ts';
import type { Steps } from '../../lib/steps.ts';
import { Pace, PER_TASK, STEPS_PER_SLICE } from '../../lib/time-slices.ts';
import type { ValueType } from '../../storage/records/value-type.ts';
import { PageTable } from '../../types/collections/pages/page-table.ts';
import type { ChangeListener } from '../../types/dataset/changes.ts';
import type { Databases } from '../../types/dataset/databases.ts';
import { type Catalog, type Definition, encodeCatalog, findDefinition, NO_INDEXES } from '../schema/catalog.ts';
import { Schema } from '../schema/schema.ts';
import { type IndexHost, type IndexPorts, LiveIndex } from './live-index.ts';

/** The pages of all indexes of a replica, so that a small index takes little memory. */
class IndexPages extends PageTable {
  /** They go neither to disk nor into snapshots, so their changes are not tracked. */
  override beforeChange(): void {}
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
  /** Undefined until the first index. */
  #host: IndexHost | undefined;
  /** The catalog that `#all` was made from; undefined if an index has to be replaced. */
  #adopted: Catalog | undefined = NO_INDEXES;
  #all = new Map<Definition, DefinedIndex>();
  #unlisten: readonly (() => void)[] = [];
  /** Those that no longer follow their dataset. */
  readonly #obsolete = new Set<LiveIndex>();
  /** Those with changes of the current entry. */
  readonly #changed = new Set<LiveIndex>();
  /** Those that may have background work, in the order of their turns. */
  readonly #busy = new Set<LiveIndex>();

  constructor(databases: Databases, catalog: () => Catalog, ports: IndexPorts) {
    this.#databases = databases;
    this.#catalog = catalog;
    this.#ports = ports;
  }

  /** @param name that of the index, or an alias. */
  find(dbIndex: number, name: string): DefinedIndex | undefined {
    const definition = findDefinition(this.#adopt(), dbIndex, name);
    return definition && this.#all.get(definition);
  }

  get isBehind(): boolean {
    return this.#changed.size > 0 || this.#adopted !== this.#catalog();
  }

  /** Call this at the end of an entry. Unlike other steps in this folder, these are whole time slices. */
  *catchUp(): Steps<void> {
    this.#adopt();
    let steps = 0;
    for (const index of this.#changed) {
      for (const _ of index.catchUp()) if (++steps % STEPS_PER_SLICE === 0) yield;
      if (index.hasBacklog) this.#busy.add(index);
    }
    this.#changed.clear();
  }

  /** Whether an index may lack documents. */
  get isBuilding(): boolean {
    return this.#adopted !== this.#catalog() || this.#busy.values().some(({ isBuilding }) => isBuilding);
  }

  get hasBackgroundWork(): boolean {
    return this.#busy.size > 0 || this.#adopted !== this.#catalog() || this.#host?.pages.hasReleased === true;
  }

  /** One time slice of freeing or building an index. Call this between entries. @returns false if there was no work. */
  work(mayBuild: boolean): boolean {
    this.#adopt();
    if (this.#host?.pages.freeReleased(PER_TASK.elements)) return true;
    const index = this.#busy.values().find(each => mayBuild || !each.isBuilding);
    if (index === undefined) return false;
    const steps = index.isBuilding ? index.build() : index.renumber();
    let left = STEPS_PER_SLICE;
    while (left > 0 && !steps.next().done) left--;
    if (left > 0) index.linkVectors();
    this.#busy.delete(index);
    if (index.isBuilding || index.hasBacklog) this.#busy.add(index);
    return true;
  }

  /** One step of defragmenting memory. Call this between entries. */
  compact(): void {
    this.#host?.pages.compact(PER_TASK.records);
  }

  /** Frees all indexes of a replica that is given up. */
  dispose(): void {
    this.#adopt(NO_INDEXES);
  }

  #adopt(catalog = this.#catalog()): Catalog {
    if (catalog === this.#adopted) return catalog;
    const fingerprints = catalog.map(definition => sha1Hex(encodeCatalog([{ ...definition, aliases: [] }])));
    const kept = this.#keepOnly(new Set(fingerprints));
    this.#all = new Map();
    for (const [i, definition] of catalog.entries()) {
      const fingerprint = fingerprints[i]!;
      this.#all.set(definition, { definition, fingerprint, index: kept.get(fingerprint) ?? this.#create(definition) });
    }

    for (const unlisten of this.#unlisten) unlisten();
    const byDataset = Map.groupBy(
      this.#all.values().map(({ index }) => index),
      ({ dataset }) => dataset,
    );
    this.#unlisten = Array.from(byDataset, ([dataset, indexes]) => dataset.listen(this.#listenerOf(indexes)));
    this.#adopted = catalog;
    return catalog;
  }

  #create({ dbIndex, args }: Definition): LiveIndex {
    const dataset = this.#databases.at(dbIndex);
    this.#host ??= {
      ...this.#ports,
      pages: new IndexPages({ hashKey: dataset.store.hashKey }),
      pace: new Pace(),
      // The others are built again, on cleared pages.
      failed: () => this.#replace(Array.from(this.#all.values(), ({ index }) => index).filter(hasPages)),
    };
    const index = new LiveIndex(new Schema(args), dataset, this.#host);
    if (index.isBuilding) this.#busy.add(index);
    return index;
  }

  /** Drops the other indexes, and the obsolete ones. @returns the remaining ones by their fingerprints. */
  #keepOnly(fingerprints: ReadonlySet<string>): ReadonlyMap<string, LiveIndex> {
    const kept = new Map<string, LiveIndex>();
    for (const { fingerprint, index } of this.#all.values())
      if (fingerprints.has(fingerprint) && !this.#obsolete.has(index)) kept.set(fingerprint, index);
      else this.#drop(index);
    if (!kept.values().some(hasPages)) this.#host?.pages.clear();
    return kept;
  }

  #drop(index: LiveIndex): void {
    if (hasPages(index)) index.releasePages();
    index.dispose();
    for (const set of [this.#obsolete, this.#changed, this.#busy]) set.delete(index);
  }

  #replace(indexes: readonly LiveIndex[]): void {
    for (const index of indexes) this.#obsolete.add(index);
    this.#adopted = undefined;
  }

  #listenerOf(indexes: readonly LiveIndex[]): ChangeListener {
    const byPrefix = new Map<string, LiveIndex[]>();
    for (const index of indexes)
      for (const prefix of index.schema.prefixes) getOrCreate(byPrefix, prefix, () => []).push(index);
    const lengths = [...new Set(byPrefix.keys().map(({ length }) => length))];
    const types = new Set<ValueType | undefined>(indexes.map(({ schema }) => schema.keyType));
    const note = (bytes: Buffer): void => {
      const key = bytes.toString('latin1');
      for (const length of lengths)
        for (const index of byPrefix.get(key.slice(0, length)) ?? []) {
          if (this.#obsolete.has(index)) continue;
          index.noteChange(key);
          this.#changed.add(index);
        }
    };
    return {
      changed(_slot, key, previous, type) {
        if (types.has(previous) || types.has(type)) note(key);
      },
      expiryChanged: (_slot, key) => note(key),
      cleared: () => this.#replace(indexes),
      swapped: () => this.#replace(indexes),
    };
  }
}

function hasPages({ failure }: LiveIndex): boolean {
  return failure === undefined;
}
