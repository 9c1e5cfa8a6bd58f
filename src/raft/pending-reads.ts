/** The read index for this member's own reads up to `number`. */
export interface ConfirmedRead {
  readonly number: number;
  readonly index: number;
}

/**
 * The reads of this process. Each waits until a leader has sent its read index, and then until the entry at that index
 * is applied.
 */
export class PendingReads {
  #last = 0;
  /** Read numbers, ascending. */
  #unconfirmed: number[] = [];
  #confirmed: ConfirmedRead[] = [];
  #isDue = false;
  #ticksSinceSent = 0;

  get size(): number {
    return this.#unconfirmed.length + this.#confirmed.length;
  }

  begin(): number {
    this.#unconfirmed.push(++this.#last);
    this.#isDue = true;
    return this.#last;
  }

  /** Resends the request every `repeatTicks` until a leader responds. Reads are idempotent, so this is safe. */
  tick(repeatTicks: number): void {
    if (++this.#ticksSinceSent >= repeatTicks) this.resend();
  }

  resend(): void {
    this.#isDue = this.#unconfirmed.length > 0;
  }

  /** The highest read number to request a read index for now; undefined if no request is due. */
  takeDue(): number | undefined {
    if (!this.#isDue) return undefined;
    this.#isDue = false;
    this.#ticksSinceSent = 0;
    return this.#unconfirmed.at(-1);
  }

  /** A leader has confirmed `index` as the read index of all reads up to `number`. */
  confirm(number: number, index: number): void {
    const isWaiting = (read: number) => read > number;
    for (const read of this.#unconfirmed) if (!isWaiting(read)) this.#confirmed.push({ number: read, index });
    this.#unconfirmed = this.#unconfirmed.filter(isWaiting);
  }

  /** The reads that can be answered once all entries up to `applied` are in the state machine. */
  takeReady(applied: number): number[] {
    if (this.#confirmed.length === 0) return [];
    const ready = this.#confirmed.filter(({ index }) => index <= applied);
    this.#confirmed = this.#confirmed.filter(({ index }) => index > applied);
    return ready.map(({ number }) => number);
  }
}
