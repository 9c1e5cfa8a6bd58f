import type { OutputLimit } from '../../config/redis/output-limits.ts';

/** Applies an `OutputLimit` to one client. */
export class OutputLimiter {
  readonly #measure: () => void;
  /** Set while the client is above the soft limit. */
  #timer: NodeJS.Timeout | undefined;
  #isOverdue = false;

  /** @param measure must call `isExceeded`. It is called when the soft limit's time is up. */
  constructor(measure: () => void) {
    this.#measure = measure;
  }

  /** Call this whenever the unread bytes change. @returns whether the client must be disconnected. */
  isExceeded({ hardBytes, softBytes, softMs }: OutputLimit, unreadBytes: number): boolean {
    if (hardBytes > 0 && unreadBytes >= hardBytes) return true;
    if (softBytes === 0 || unreadBytes < softBytes) this.reset();
    else this.#timer ??= setTimeout(() => this.#expire(), Math.min(softMs, MAX_TIMER_MS)).unref();
    return this.#isOverdue;
  }

  reset(): void {
    if (this.#timer === undefined) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#isOverdue = false;
  }

  #expire(): void {
    this.#isOverdue = true;
    this.#measure();
  }
}

/** Node.js fires a longer timer immediately. */
const MAX_TIMER_MS = 2 ** 31 - 1;
