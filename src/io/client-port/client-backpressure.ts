import { Backpressure } from '../backpressure.ts';

/** After this many paused ticks clients are served for one tick, even if the disk hangs or peers keep it busy. */
const MAX_PAUSED_TICKS = 15;

/** Backpressure: pauses client commands while the bus or the disk is congested, for at most 15 consecutive ticks. */
export class ClientBackpressure {
  readonly #setPaused: (on: boolean) => void;
  readonly #pressure = new Backpressure(() => this.#update());
  #isPaused = false;
  #pausedTicks = 0;

  /** @param setPaused called to pause and to resume clients. */
  constructor(setPaused: (on: boolean) => void) {
    this.#setPaused = setPaused;
  }

  set(source: object, isCongested: boolean): void {
    this.#pressure.set(source, isCongested);
  }

  /** Call this every tick. */
  tick(): void {
    this.#pausedTicks = this.#isPaused ? this.#pausedTicks + 1 : 0;
    this.#update();
  }

  #update(): void {
    const { on } = this.#pressure;
    if (!on) this.#pausedTicks = 0;
    const isPaused = on && this.#pausedTicks < MAX_PAUSED_TICKS;
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    this.#setPaused(isPaused);
  }
}
