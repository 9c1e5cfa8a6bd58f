/** The other members dial a restarted node within 2 s, or later while the network to its machine recovers. */
const MISTAKE_WINDOW_MS = 15_000;

/**
 * Detects an accidental bootstrap: a member restarted without `--join` and without its data bootstraps a new
 * single-node cluster, while its old cluster still lists and dials it.
 *
 * If that happens within 15 s of the bootstrap, the process must exit, because writes to it are lost to the cluster.
 * After that, clients may depend on this node, so it keeps running and only logs the rejected peer. Times are monotonic
 * milliseconds.
 */
export class AccidentalBootstrap {
  #bootstrappedMs: number | undefined;
  #reason: string | undefined;

  /** Call this periodically while the node is the only member of its cluster. */
  alone(nowMs: number): void {
    this.#bootstrappedMs ??= nowMs;
  }

  /** Another cluster lists this single node as a member. */
  expectedElsewhere(reason: string, nowMs: number): void {
    if (nowMs - (this.#bootstrappedMs ?? nowMs) < MISTAKE_WINDOW_MS) this.#reason ??= reason;
  }

  /** Why this process must exit, or undefined. */
  get exitReason(): string | undefined {
    return this.#reason;
  }
}
