/** Ends a compiled run. The script then starts again in WebAssembly. It is shared, to save the stack trace. */
export const FALLBACK = new Error('The script must run in WebAssembly');

export function fallBack(): never {
  throw FALLBACK;
}

/** Upper bounds on the steps that Lua takes in WebAssembly, including their share of garbage collection. */
export const STEPS = {
  instruction: 32,
  /** For each argument, result or element that is moved. */
  value: 16,
  /** The calls of the C API that a library makes for one value. */
  stackValue: 60,
  call: 100,
  allocation: 150,
  /** Converting a number of moderate size from or to text. */
  numberText: 1_000,
} as const;

/** Far below the limits of Lua and of JavaScript's stack. */
const MAX_DEPTH = 40;
/** The limit on the arguments or results of a call. Lua's own is 8,000. */
export const MAX_VALUES = 2_000;
/** Lua's libraries build a longer string from pieces, and intern those too. The meter cannot bound that. */
export const MAX_BUILT_LENGTH = 1_024;
const LENGTH_CLASSES = 64;

/** What a run's strings can collide with in Lua's string table: the script's constants, and the names in libraries. */
export interface KnownStrings {
  readonly longestChain: number;
  readonly maxLength: number;
}

/**
 * Bounds the steps that the current run would have taken in WebAssembly, and falls back before they can reach any of
 * the limits there. A byte of memory costs at least a step, so that also bounds memory.
 */
export class Meter {
  /** Generated code subtracts from this directly, and checks it in loops and calls. */
  left = 0;
  #depth = 0;
  #known: KnownStrings = { longestChain: 0, maxLength: 0 };
  #strings = 0;
  readonly #stringsOfLength = new Int32Array(LENGTH_CLASSES);

  begin(steps: number, known: KnownStrings): void {
    this.left = steps;
    this.#depth = 0;
    this.#known = known;
    this.#strings = 0;
    this.#stringsOfLength.fill(0);
  }

  spend(steps: number): void {
    this.left -= steps;
    if (this.left < 0) fallBack();
  }

  enter(): void {
    if (++this.#depth > MAX_DEPTH) fallBack();
  }

  leave(): void {
    this.#depth--;
  }

  /**
   * Charges for a new string. Lua interns all strings, and hashes only a sample of their bytes. So in the worst case it
   * visits every earlier string, and compares all bytes of those that have the same length.
   */
  intern(length: number): void {
    const { longestChain, maxLength } = this.#known;
    const compared = this.#stringsOfLength[length % LENGTH_CLASSES]!++ + (length <= maxLength ? longestChain : 0);
    this.spend(STEPS.allocation + longestChain + this.#strings++ + length + compared * (length + 1));
  }
}

/** A compiled run never yields and never starts another, so one meter serves all of them. */
export const meter = new Meter();
