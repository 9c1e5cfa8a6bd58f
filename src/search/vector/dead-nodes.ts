import { IntTable } from './int-table.ts';

/** The nodes of a graph that have lost their vectors, in a queue. The oldest are free, and links may lead to the rest. */
export class DeadNodes {
  /** For each node, the one that died next. */
  readonly #next = new IntTable(1);
  #oldest = 0;
  #newest = 0;
  #size = 0;
  #freeCount = 0;

  get bytes(): number {
    return this.#next.bytes;
  }

  /** The number of nodes to which links may lead. */
  get linkedCount(): number {
    return this.#size - this.#freeCount;
  }

  get firstFree(): number | undefined {
    return this.#freeCount > 0 ? this.#oldest : undefined;
  }

  /** Makes room for the nodes below a number. @throws RangeError */
  reserve(nodeLimit: number): void {
    this.#next.reserve(nodeLimit);
  }

  add(node: number): void {
    if (this.#size++ === 0) this.#oldest = node;
    else this.#next.set(this.#newest, 0, node);
    this.#newest = node;
  }

  /** Allows the reuse of the `count` oldest nodes that were still linked. */
  release(count: number): void {
    this.#freeCount += count;
  }

  /** Removes `firstFree`. */
  takeFree(): number | undefined {
    const node = this.firstFree;
    if (node === undefined) return undefined;
    this.#oldest = this.#next.get(node, 0);
    this.#size--;
    this.#freeCount--;
    return node;
  }
}
