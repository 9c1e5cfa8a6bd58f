import { IntTable } from './int-table.ts';

/**
 * The links of one layer of an HNSW graph.
 *
 * A node's number determines its layers. The bottom layer has a row for each node. Of every `m` consecutive rows of a
 * layer, a hash promotes one to the layer above. That gives the geometric distribution of HNSW, with dense tables and
 * without a random source.
 */
export class Layer {
  readonly maxLinks: number;
  /** A row is the number of links, then the linked nodes. */
  readonly table: IntTable;
  readonly #m: number;
  readonly #level: number;
  readonly #nodesPerRow: number;

  constructor(m: number, level: number) {
    this.maxLinks = level === 0 ? 2 * m : m;
    this.table = new IntTable(1 + this.maxLinks);
    this.#m = m;
    this.#level = level;
    this.#nodesPerRow = m ** level;
  }

  rowOf(node: number): number {
    return Math.floor(node / this.#nodesPerRow);
  }

  nodeAt(row: number): number {
    let node = row;
    for (let level = this.#level; level > 0; level--) node = node * this.#m + (hash(node, level) % this.#m);
    return node;
  }

  has(node: number): boolean {
    return this.nodeAt(this.rowOf(node)) === node;
  }

  /** A copy of the node's links. */
  linksOf(node: number): number[] {
    const page = this.table.pageOf(this.rowOf(node));
    const at = this.table.offsetOf(this.rowOf(node));
    const links: number[] = [];
    for (let i = 1; i <= page[at]!; i++) links.push(page[at + i]!);
    return links;
  }

  setLinks(node: number, links: readonly number[]): void {
    const row = this.rowOf(node);
    this.table.set(row, 0, links.length);
    this.table.pageOf(row).set(links, this.table.offsetOf(row) + 1);
  }
}

function hash(row: number, level: number): number {
  const mixed = Math.imul(row ^ (level << 26), 0x9e3779b1);
  return Math.imul(mixed ^ (mixed >>> 15), 0x85ebca6b) >>> 12;
}
