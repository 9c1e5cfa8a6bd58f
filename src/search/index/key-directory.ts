import { sum } from '../../lib/sum.ts';
import { PER_TASK } from '../../lib/time-slices.ts';
import { BTree } from '../../types/collections/btree/btree.ts';
import { SORTED_KEYS } from '../../types/collections/btree/layout.ts';
import type { Dataset } from '../../types/dataset/dataset.ts';
import { IndexPages } from './index-pages.ts';
import { scratchBytes } from './scratch.ts';

/** The names of a dataset's hashes and JSON documents in byte order. The store can only scan all keys for a prefix. */
export class KeyDirectory {
  readonly #dataset: Dataset;
  readonly #pages: IndexPages;
  readonly #tree: BTree;
  #countedBytes = 0;

  constructor(dataset: Dataset) {
    this.#dataset = dataset;
    this.#pages = new IndexPages({ hashKey: dataset.store.hashKey });
    this.#tree = new BTree(this.#pages, SORTED_KEYS);
  }

  set(key: Buffer, exists: boolean): void {
    const cursor = this.#tree.find(key);
    if (!exists) this.#tree.remove(cursor);
    else if (!cursor.isFound) this.#tree.insert(cursor, key);
    this.#count(this.#pages.usedBytes);
  }

  /** About the number of `keysWith` these prefixes. */
  estimate(prefixes: readonly string[]): number {
    return sum(prefixes.map(prefix => this.#countBelow(`${prefix}\xff`) - this.#countBelow(prefix)));
  }

  /** Yields a key once for each of its prefixes. The directory may change meanwhile. */
  *keysWith(prefixes: readonly string[]): Generator<string, undefined> {
    for (const prefix of prefixes)
      for (let key = this.#firstFrom(prefix); key?.startsWith(prefix); key = this.#firstFrom(`${key}\0`)) yield key;
  }

  #firstFrom(key: string): string | undefined {
    const position = this.#countBelow(key);
    return position < this.#tree.size ? this.#tree.keyAt(this.#tree.at(position)).toString('latin1') : undefined;
  }

  #countBelow(key: string): number {
    return this.#tree.positionOf(this.#tree.find(scratchBytes(key)));
  }

  /** One step of defragmenting memory. */
  compact(): void {
    this.#pages.compact(PER_TASK.records);
  }

  dispose(): void {
    this.#pages.clear();
    this.#count(0);
  }

  #count(bytes: number): void {
    this.#dataset.indexBytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
  }
}
