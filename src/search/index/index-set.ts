import type { ChangeListener } from '../../data/changes.ts';
import type { PageTable } from '../../data/collections/pages/page-table.ts';
import type { Databases } from '../../data/databases.ts';
import { getOrCreate } from '../../lib/get-or-create.ts';
import { sha1Hex } from '../../lib/sha.ts';
import type { Steps } from '../../lib/steps.ts';
import type { ValueType } from '../../store/records/value-type.ts';
import { Pace, STEPS_PER_SLICE } from '../pace.ts';
import { type Catalog, type Definition, encodeCatalog, findDefinition, NO_INDEXES } from '../schema/catalog.ts';
import { Schema } from '../schema/schema.ts';
import { type IndexPorts, LiveIndex } from './live-index.ts';

const MOVED_PER_STEP = 500;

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
  readonly #pace = new Pace();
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
  /** Pages that may have memory to give back, in the order of their turns. */
  readonly #fragmented = new Set<PageTable>();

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
      this.#fragmented.add(index.content.pages);
    }
    this.#changed.clear();
  }

  /** Whether an index may lack documents. */
  get isBuilding(): boolean {
    return this.#adopted !== this.#catalog() || this.#busy.values().some(({ isBuilding }) => isBuilding);
  }

  get hasBackgroundWork(): boolean {
    return this.#busy.size > 0 || this.#adopted !== this.#catalog();
  }

  /** One time slice of building an index or a graph. Call this between entries. @returns false if there was no work. */
  work(mayBuild: boolean): boolean {
    this.#adopt();
    const index = this.#busy.values().find(each => mayBuild || !each.isBuilding);
    if (index === undefined) return false;
    const steps = index.build();
    let left = STEPS_PER_SLICE;
    while (left > 0 && !steps.next().done) left--;
    if (left > 0) index.linkVectors();
    this.#busy.delete(index);
    if (index.isBuilding || index.hasBacklog) this.#busy.add(index);
    return true;
  }

  /** One step of defragmenting memory. Call this between entries. */
  compact(): void {
    const [pages] = this.#fragmented;
    if (pages === undefined) return;
    const { reservedBytes } = pages;
    pages.compact(MOVED_PER_STEP);
    this.#fragmented.delete(pages);
    if (pages.memory.slab.evacuatingCount > 0 || pages.reservedBytes < reservedBytes) this.#fragmented.add(pages);
  }

  /** Frees all indexes of a replica that is given up. */
  dispose(): void {
    this.#adopt(NO_INDEXES);
  }

  #adopt(catalog = this.#catalog()): Catalog {
    if (catalog === this.#adopted) return catalog;
    const valid = this.#all.values().filter(({ index }) => !this.#obsolete.has(index));
    const unused = new Map(valid.map(({ fingerprint, index }) => [fingerprint, index]));
    this.#all = new Map();
    for (const definition of catalog) {
      const fingerprint = sha1Hex(encodeCatalog([{ ...definition, aliases: [] }]));
      this.#all.set(definition, {
        definition,
        fingerprint,
        index: unused.get(fingerprint) ?? this.#create(definition),
      });
      unused.delete(fingerprint);
    }
    for (const index of [...unused.values(), ...this.#obsolete]) this.#drop(index);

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
    const index = new LiveIndex(new Schema(args), this.#databases.at(dbIndex), this.#ports, this.#pace);
    if (index.isBuilding) this.#busy.add(index);
    return index;
  }

  #drop(index: LiveIndex): void {
    if (index.failure === undefined) index.dispose();
    for (const set of [this.#obsolete, this.#changed, this.#busy]) set.delete(index);
    this.#fragmented.add(index.content.pages);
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
          if (index.noteChange(key)) this.#changed.add(index);
          else this.#replace([index]);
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
