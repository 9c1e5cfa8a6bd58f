import { type ExecutionContext, INITIAL_CONTEXT } from './execution-context.ts';
import { WorkBudget } from './work-budget.ts';

/** What the datasets of one keyspace have in common, because one command or script may use several of them. */
export class SharedState {
  readonly work = new WorkBudget();
  readonly #bytes: () => number;
  context = INITIAL_CONTEXT;
  /** The number of changes so far. */
  version = 0;
  /** A running hash of all changes, which reveals replicas that have diverged. */
  digest = 0;
  /** The bytes of keys and values written so far. */
  writtenBytes = 0;
  /** From log version 6 on: the values that were stored again only because their expiry has changed. */
  rewrittenBytes = 0;
  /** Whether a lookup in this context found a key that is live by the log's time but expired by the local clock. */
  hasReadExpiring = false;
  /** The TTL of keys that the current request writes without one; 0 for none. */
  defaultTtlMs = 0;
  /** Whether the memory limit has been checked for the current request as a whole, and does not apply to its commands. */
  isAdmitted = false;
  /** Whether this node evicts by frequency. It may differ between replicas, so only a reply may depend on it. */
  isLfu: () => boolean = () => false;

  /** @param bytes the size that the memory limit applies to. */
  constructor(bytes: () => number) {
    this.#bytes = bytes;
  }

  /** Sets the inputs of the following commands. */
  enter(context: ExecutionContext): void {
    this.context = context;
    this.hasReadExpiring = false;
  }

  /** The Unix time that commands see. */
  get nowMs(): number {
    const { time, local } = this.context;
    return Math.max(time.ms, local?.nowMs ?? 0) + time.offsetMs;
  }

  /** For a write that takes its expiry from another key: a key without one must not get one by moving. */
  withoutDefaultTtl(write: () => void): void {
    const { defaultTtlMs } = this;
    this.defaultTtlMs = 0;
    try {
      write();
    } finally {
      this.defaultTtlMs = defaultTtlMs;
    }
  }

  /** The size that the memory limit applies to. */
  get bytes(): number {
    return this.#bytes();
  }

  hasMemoryFor(bytes: number): boolean {
    const { limitBytes } = this.context;
    return limitBytes === 0 || this.isAdmitted || this.#bytes() + bytes <= limitBytes;
  }
}
