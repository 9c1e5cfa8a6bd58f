import { ByteWriter } from '../../lib/byte-writer.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { type CommandMemory, UNLIMITED_MEMORY } from './command-memory.ts';

/** The cost of handling one value, as opposed to one byte. */
export const VALUE_UNITS = 100;

const SLICE_UNITS = 1_000_000;
const BASE_LIMIT = 50_000_000;
const LIMIT_PER_BYTE = 256;
const MAX_LIMIT = 1_000_000_000;

/**
 * Counts the work of one command, to divide it into time slices and to stop it if it is out of proportion to its input.
 * A unit is one scanned byte. Replicas must stop at the same point, so all costs are part of the log version.
 */
export class Meter {
  readonly memory: CommandMemory;
  #sliceUnits = 0;
  #limitedUnits = 0;
  #limit = BASE_LIMIT;

  constructor(memory = UNLIMITED_MEMORY) {
    this.memory = memory;
  }

  /** A short-lived writer whose capacity counts towards `memory`. */
  writer(capacity: number): ByteWriter {
    this.memory.hold(capacity);
    const out = new ByteWriter(capacity, true);
    out.willGrow = bytes => this.memory.hold(bytes);
    return out;
  }

  /** Raises the limit for an input of this size. */
  allow(bytes: number): void {
    this.#limit = Math.min(MAX_LIMIT, this.#limit + LIMIT_PER_BYTE * bytes);
  }

  /** @returns whether the caller should yield. @throws CommandError at the limit. */
  spend(units: number): boolean {
    this.#limitedUnits += units;
    if (this.#limitedUnits > this.#limit)
      throw new CommandError(`ERR the command needs more than ${this.#limit} steps: use a more specific path`);
    return this.spendLinear(units);
  }

  /** Like `spend`, for work that the size of the input bounds. It does not count towards the limit. */
  spendLinear(units: number): boolean {
    this.#sliceUnits += units;
    return this.#sliceUnits >= SLICE_UNITS;
  }

  /** Starts the next time slice. @returns the units of the last one. */
  endSlice(): number {
    const units = this.#sliceUnits;
    this.#sliceUnits = 0;
    return units;
  }
}
