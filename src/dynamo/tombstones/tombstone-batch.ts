import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { CollectReply, CollectRequest, CollectStep, TombstoneEntry } from '../wire/tombstone-messages.ts';

/** Tombstones of slots with the same replicas, as they pass through the three steps of `tombstone-collector.ts`. */
export class TombstoneBatch {
  #entries: readonly TombstoneEntry[];
  #step: CollectStep = 'propose';
  #lowWatermark: Stamp = Number.POSITIVE_INFINITY;
  /** For each entry, 1 while every replica that has responded to `propose` holds it. */
  readonly #held: Uint8Array;

  constructor(entries: readonly TombstoneEntry[]) {
    this.#entries = entries;
    this.#held = new Uint8Array(entries.length).fill(1);
  }

  get request(): Pick<CollectRequest, 'step' | 'lowWatermark' | 'entries'> {
    const entries = this.#step === 'barrier' ? [] : this.#entries;
    return { step: this.#step, lowWatermark: this.#lowWatermark, entries };
  }

  /** Whether this is a response to the current step. */
  fits({ step, held }: CollectReply): boolean {
    return step === this.#step && (step !== 'propose' || held.length === this.#held.length);
  }

  count(reply: CollectReply): void {
    if (!this.fits(reply)) return;
    const { step, lowWatermark, held } = reply;
    if (step === 'propose') for (let i = 0; i < held.length; i++) this.#held[i]! &= held[i]!;
    if (step === 'barrier') this.#lowWatermark = Math.min(this.#lowWatermark, lowWatermark);
  }

  /**
   * Call this when all replicas have responded to the current step.
   *
   * @returns false if no step follows: the tombstones are removed everywhere, or none was held by all replicas.
   */
  advance(): boolean {
    if (this.#step === 'remove') return false;
    if (this.#step === 'propose') this.#entries = this.#entries.filter((_, i) => this.#held[i] === 1);
    this.#step = this.#step === 'propose' ? 'barrier' : 'remove';
    return this.#entries.length > 0;
  }
}
