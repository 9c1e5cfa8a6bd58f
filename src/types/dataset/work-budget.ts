import { workMeter } from '../../lib/time-slices.ts';

/** The units of one time slice: about 5 ms, and several times that while V8 recompiles. */
const UNITS_PER_SLICE = 2_500;
const ELEMENTS_PER_UNIT = 10;
/** What a script pays for each element that its commands visit. */
const STEPS_PER_ELEMENT = 15;

export const NO_SCRIPT = (): void => {};

/**
 * Counts the work of the current time slice, because commands may not read a clock. A unit is one key lookup, one KiB
 * written, or ten elements visited.
 */
export class WorkBudget {
  /** Charges Lua steps to the script that called the running command. Throws if the script has none left. */
  chargeScript: (steps: number) => void = NO_SCRIPT;
  /** The elements visited so far. Unlike the units, a command adds the same number on all replicas. */
  visited = 0;
  #units = 0;

  /** Whether it is time to yield to the event loop. */
  get isSpent(): boolean {
    return this.#units >= UNITS_PER_SLICE;
  }

  renew(): void {
    this.#units = 0;
  }

  spend(units: number): void {
    this.#units += units;
  }

  /** Accounts for elements that are about to be visited. */
  visit(count: number): void {
    this.visited += count;
    this.#units += count / ELEMENTS_PER_UNIT;
    workMeter.units += Math.ceil(count / ELEMENTS_PER_UNIT);
    this.chargeScript(STEPS_PER_ELEMENT * count);
  }
}
