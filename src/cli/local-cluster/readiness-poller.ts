/**
 * Polls whether all nodes are ready. While one is not, only that one is polled, so that a hundred starting nodes need
 * not each respond ten times per second.
 */
export class ReadinessPoller<T> {
  readonly #nodes: readonly T[];
  readonly #isReady: (node: T) => Promise<boolean>;
  /** The index of a node that was not ready at the last poll. */
  #laggard = 0;

  constructor(nodes: readonly T[], isReady: (node: T) => Promise<boolean>) {
    this.#nodes = nodes;
    this.#isReady = isReady;
  }

  /** Whether every node reported ready in this poll. */
  async allReady(): Promise<boolean> {
    if (!(await this.#isReady(this.#nodes[this.#laggard]!))) return false;
    const results = await Promise.all(this.#nodes.map(node => this.#isReady(node)));
    const missing = results.indexOf(false);
    if (missing >= 0) this.#laggard = missing;
    return missing < 0;
  }
}
