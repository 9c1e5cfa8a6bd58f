import { type VectorSpec, vectorBytes } from './vector-spec.ts';

/** The vector data that a CPU reads from random addresses in about 0.2 ms. */
const BYTES_PER_STEP = 1_500_000;
/** The fixed cost of a distance, with its lookups and heap operations, as bytes that take equally long. */
const OVERHEAD_BYTES = 768;

/** Divides work into steps without a clock. The unit of work is one distance. */
export class StepBudget {
  spent = 0;
  readonly #perStep: number;
  #stepStart = 0;

  constructor(spec: VectorSpec) {
    this.#perStep = Math.ceil(BYTES_PER_STEP / (vectorBytes(spec) + OVERHEAD_BYTES));
  }

  /** Whether the step is used up. If so, the next one begins. */
  shouldYield(): boolean {
    if (this.spent - this.#stepStart < this.#perStep) return false;
    this.#stepStart = this.spent;
    return true;
  }
}
