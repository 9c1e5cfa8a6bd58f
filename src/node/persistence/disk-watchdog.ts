/** Caps the time counted between two ticks: no response could arrive while the process was blocked. */
const LONGEST_TICK_MS = 100;

/** Detects a hung disk, which reports no error. */
export class DiskWatchdog {
  readonly #timeoutMs: number;
  #outstanding = 0;
  #backlogBytes = 0;
  /** Monotonic. */
  #tickedMs = 0;
  #waitedMs = 0;
  /** How long a request has been outstanding without any visible progress. */
  #stalledMs = 0;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** Whether a request has been outstanding without progress for the whole timeout. */
  get isHung(): boolean {
    return this.#stalledMs >= this.#timeoutMs;
  }

  /** A clock that hardly advances while the process is blocked. */
  get waitedMs(): number {
    return this.#waitedMs;
  }

  onRequest(): void {
    this.#outstanding++;
  }

  onResponse(): void {
    this.#outstanding--;
    this.#stalledMs = 0;
  }

  /**
   * Call this in each tick. @param backlogBytes what the disk still has to write. A shrinking backlog counts as
   * progress.
   */
  observe(nowMs: number, backlogBytes: number): void {
    const isProgressing = this.#outstanding === 0 || backlogBytes < this.#backlogBytes;
    const elapsedMs = Math.min(nowMs - this.#tickedMs, LONGEST_TICK_MS);
    this.#waitedMs += elapsedMs;
    this.#stalledMs = isProgressing ? 0 : this.#stalledMs + elapsedMs;
    this.#backlogBytes = backlogBytes;
    this.#tickedMs = nowMs;
  }
}
