import { expect } from 'vitest';
import { halfSipHash } from '../../../src/lib/half-sip-hash.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { openTrees } from '../../../src/types/collections/btree/open-tree.ts';
import type { Encoding, Encodings, Tree } from '../../../src/types/collections/encodings.ts';
import type { PageSnapshot } from '../../../src/types/collections/pages/page-snapshot.ts';
import { PageTable, type PageTableOptions } from '../../../src/types/collections/pages/page-table.ts';

export interface Shape extends Omit<PageTableOptions, 'hashKey'> {
  readonly name: string;
}

const colliding = (bytes: Uint8Array): number => (bytes.length === 0 ? 0 : bytes[bytes.length - 1]! & 3);

/** Small pages make high trees of few elements. */
export const SHAPES: readonly Shape[] = [
  { name: 'the smallest pages', leafBytes: 64, fanOut: 4 },
  { name: 'small pages and equal hashes', leafBytes: 128, fanOut: 5, hash: colliding },
  { name: 'medium pages', leafBytes: 300, fanOut: 9 },
  { name: 'pages as in production', hash: bytes => (halfSipHash(bytes, [1, 2]) & 0xfff) * 0x10_0001 },
];

/** Opens a collection whose pages were restored. */
export function reopen<F extends Encoding>(forms: Encodings<F>, table: PageTable, roots: readonly number[]): F & Tree {
  return forms.makeTree(table, runAllSteps(openTrees(table, forms.layouts, roots)));
}

export class Rng {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  /** A uniform integer from 0 to `end` − 1. */
  below(end: number): number {
    return Math.floor((this.#random.uint32() / 2 ** 32) * end);
  }

  /** Mostly short, sometimes too long for a leaf. */
  text(): string {
    const length = this.below(40) === 0 ? this.below(3000) : this.below(24);
    return String.fromCharCode(97 + this.below(26)).repeat(length);
  }
}

type Pages = Map<number, string>;

/** A page table with a simulated disk, and with snapshots and compaction in progress. */
export class TestedPages {
  readonly table: PageTable;
  readonly #shape: Shape;
  readonly #rng: Rng;
  readonly #disk: Pages = new Map();
  readonly #snapshots = new Map<PageSnapshot, { readonly expected: Pages; readonly found: Pages }>();

  constructor(shape: Shape, rng: Rng) {
    this.#shape = shape;
    this.#rng = rng;
    this.table = this.#emptyTable();
  }

  /** Occasionally runs the background work that happens between commands. */
  step(): void {
    const rng = this.#rng;
    if (rng.below(20) === 0) this.#flush();
    if (rng.below(300) === 0 && this.#snapshots.size < 3) this.#beginSnapshot();
    if (rng.below(3) === 0) for (const snapshot of this.#snapshots.keys()) this.#readSnapshot(snapshot);
    if (rng.below(10) === 0) this.table.compact(50);
    if (rng.below(10) === 0) this.table.freeReleased(3);
  }

  /** A table of the pages that are on disk. */
  reopened(): PageTable {
    this.#flush();
    const table = this.#emptyTable();
    const pages = [...this.#disk];
    // Pages come back in any order.
    if (this.#rng.below(2) === 0) pages.reverse();
    for (const [page, content] of pages) table.restore(page, Buffer.from(content, 'latin1'));
    return table;
  }

  /** Finishes the snapshots; all pages must then be free. */
  expectEmpty(): void {
    while (this.#snapshots.size > 0) for (const snapshot of this.#snapshots.keys()) this.#readSnapshot(snapshot);
    while (this.table.freeReleased(100) > 0);
    expect(this.table.usedBytes).toBe(0);
    this.#flush();
    expect(this.#disk.size).toBe(0);
  }

  #emptyTable(): PageTable {
    return new PageTable({ hashKey: [3, 4], ...this.#shape });
  }

  #flush(): void {
    this.table.takeChanged((page, content, tail) => {
      if (content === undefined) this.#disk.delete(page);
      else this.#disk.set(page, textOf(content, tail));
    });
  }

  #beginSnapshot(): void {
    this.#flush();
    this.#snapshots.set(this.table.snapshot(), { expected: new Map(this.#disk), found: new Map() });
  }

  #readSnapshot(snapshot: PageSnapshot): void {
    const { expected, found } = this.#snapshots.get(snapshot)!;
    const next = snapshot.next();
    if (next !== undefined) {
      found.set(next.page, textOf(next.content, next.tail));
      return;
    }
    this.#snapshots.delete(snapshot);
    expect([...found.keys()]).toEqual([...expected.keys()].sort((a, b) => a - b));
    for (const [page, content] of expected) if (found.get(page) !== content) expect.fail(`page ${page} differs`);
  }
}

function textOf(content: Uint8Array, tail: Uint8Array = Buffer.alloc(0)): string {
  return Buffer.concat([content, tail]).toString('latin1');
}
