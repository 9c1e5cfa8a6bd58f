import { assert } from '../../lib/assert.ts';

/**
 * Deduplicates messages in constant memory, with the sliding window of IPsec's anti-replay service (RFC 4303, §3.4.3):
 * the highest number so far, and a bitmap of the numbers just below it. Numbers below the window count as seen, because
 * it is safe to drop a new message, but not to run an old one twice.
 */
export class ReplayWindow {
  readonly #bits: Uint32Array;
  readonly #size: number;
  #highest = 0;

  /** @param size a power of two from 32 on, and more than the number of messages that can be in flight. */
  constructor(size: number) {
    assert(
      size >= 32 && (size & (size - 1)) === 0,
      `Cannot make a replay window of ${size}: it is not a power of two from 32 on`,
    );
    this.#size = size;
    this.#bits = new Uint32Array(size / 32);
  }

  /** Records a number above 0. @returns false if it is a duplicate or below the window. */
  admit(number: number): boolean {
    if (number <= this.#highest - this.#size) return false;
    if (number > this.#highest) this.#slideTo(number);
    const at = number & (this.#size - 1);
    const mask = 1 << (at & 31);
    if ((this.#bits[at >>> 5]! & mask) !== 0) return false;
    this.#bits[at >>> 5]! |= mask;
    return true;
  }

  #slideTo(number: number): void {
    if (number - this.#highest >= this.#size) {
      this.#bits.fill(0);
    } else {
      for (let passed = this.#highest + 1; passed <= number; passed++) {
        const at = passed & (this.#size - 1);
        this.#bits[at >>> 5]! &= ~(1 << (at & 31));
      }
    }
    this.#highest = number;
  }
}

/** Twice the messages that a sender can have in flight, so that a delayed one is not mistaken for a duplicate. */
const WINDOW_SPAN = 2 ** 17;

/** Every restart creates a new sender, and the old ones send nothing more. */
const MAX_WINDOWS = 2048;

/** A window for each recent sender. */
export class ReplayWindows {
  #windows = new Map<number, ReplayWindow>();
  /** The windows of senders that have sent nothing since `#windows` was last emptied. */
  #earlier: ReadonlyMap<number, ReplayWindow> = new Map();

  admit(sender: number, number: number): boolean {
    let window = this.#windows.get(sender);
    if (window === undefined) {
      window = this.#earlier.get(sender) ?? new ReplayWindow(WINDOW_SPAN);
      if (this.#windows.size >= MAX_WINDOWS / 2) {
        this.#earlier = this.#windows;
        this.#windows = new Map();
      }
      this.#windows.set(sender, window);
    }
    return window.admit(number);
  }
}
