import { deepStrictEqual, ok } from 'node:assert';
import { isUtf8 } from 'node:buffer';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import type { Steps } from '../../../src/lib/steps.ts';
import { CommandError } from '../../../src/protocol/resp/command-error.ts';
import { Meter } from '../../../src/types/dataset/meter.ts';
import { parsePath } from '../../../src/types/json/path/parse-path.ts';
import { select } from '../../../src/types/json/path/select.ts';
import { rootOf } from '../../../src/types/json/text/json-node.ts';
import { FLOAT_FORMATS } from '../../../src/types/json/text/numbers.ts';
import { parseJson } from '../../../src/types/json/text/parse-json.ts';

const NUMBERS = '0 -0 1 -1 1.0 1.50 0.000001 1e3 1E-7 1e308 5e-324 9223372036854775807 18446744073709551616'.split(' ');
/** After this name, V8's `JSON.parse` misreads others that begin with an escape. Damage can produce it. */
const LONE_BACKSLASH = /"\\(?:\\|u005c)"\s*:/i;
const STRINGS = String.raw`"a" "b" "\u0061" "" "é😀" "\ud83d\ude00" "\"" "z\\" ",]}" "\n\/\u0000" "__proto__"`.split(
  ' ',
);
const REGEX_PARTS = String.raw`a b . * + ? | ( ) (a+)+ (?i) [^a] [a-z] {2} {1,30} ^ $ \\d \\pL \\b`.split(' ');
const NOISE = String.raw`{ } [ ] ( ) " ' \ \u \ud800 , : . .. - e 0 @ $ ? [?@ ! * && length(`.split(' ');

/** Generates JSON and paths from their grammars, and damages some. */
export class Inputs {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  below(bound: number): number {
    return this.#random.uint32() % bound;
  }

  one<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }

  #some(most: number, separator: string, make: () => string): string {
    return Array.from({ length: this.below(most + 1) }, make).join(separator);
  }

  #scalar(): string {
    if (this.below(100) === 0) return `"${'x\\"'.repeat(this.one([1_000, 3_000, 30_000]))}"`;
    const decimal = `${this.below(2_000) - 1_000}.${this.below(1e9)}`;
    return this.one(this.one([NUMBERS, STRINGS, ['true', 'false', 'null', decimal]]));
  }

  json(depth = 4): string {
    if (depth === 0 || this.below(5) === 0) return this.#scalar();
    const separator = this.one([',', ' ,\n']);
    if (this.below(2) === 0) return `[${this.#some(5, separator, () => this.json(depth - 1))}]`;
    return `{${this.#some(5, separator, () => `${this.one(STRINGS)}:${this.json(depth - 1)}`)}}`;
  }

  path(start = this.one(['$', '$', '']), depth = 2): string {
    const shorthand = (): string => this.one(['.a', '.b', '.*', '..a', '..*']);
    const bracketed = (): string =>
      `${this.one(['', '..'])}[${this.#some(3, ',', () => this.#selector(depth)) || '*'}]`;
    return start + this.#some(3, '', () => this.one([shorthand, bracketed])());
  }

  #selector(depth: number): string {
    if (depth > 0 && this.below(3) === 0) return `?${this.#test(depth - 1)}`;
    const index = (): number => this.below(9) - 4;
    return this.one([this.one(STRINGS), `${index()}`, `${index()}:`, `${index()}:${index()}:${index()}`]);
  }

  #test(depth: number): string {
    const query = (): string => this.path(this.one(['@', '@', '$']), depth);
    const regex = (): string => `"${this.#some(6, '', () => this.one(REGEX_PARTS))}"`;
    return this.one([
      query,
      () => `${query()}${this.one(['==', '!=', '<', '>='])}${this.below(2) ? query() : this.#scalar()}`,
      () => `${this.one(['length', 'count', 'value'])}(${query()})>1`,
      () => `@ =~ ${regex()}`,
      () => `match(@,${regex()})`,
      () => `!(${this.#test(depth)}${this.one(['&&', '||'])}${this.#test(depth)})`,
    ])();
  }

  damaged(text: string | Buffer): Buffer {
    let bytes = Buffer.from(text);
    while (this.below(5) < 2) {
      const at = this.below(bytes.length + 1);
      const noise = this.one(NOISE).repeat(this.one([0, 1, 1, 1, 200, 10_000]));
      const inserted = this.below(3) === 0 ? Buffer.of(this.below(256)) : Buffer.from(noise);
      bytes = Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + this.one([0, 0, 1, 3, 1e6]))]);
    }
    return bytes;
  }
}

/** Runs metered steps to their end. @returns the result, or the refusal. */
function attempt<T>(begin: (meter: Meter) => Steps<T>): T | CommandError {
  try {
    const meter = new Meter();
    for (const steps = begin(meter); ; meter.endSlice()) {
      const step = steps.next();
      if (step.done) return step.value;
    }
  } catch (error) {
    if (error instanceof CommandError) return error;
    throw error;
  }
}

function referenceValue(input: Buffer): unknown {
  try {
    return isUtf8(input) ? JSON.parse(input.toString()) : undefined;
  } catch {
    return undefined;
  }
}

/** Compares one document with `JSON.parse`, and evaluates paths on it. @returns how many paths selected something. */
export function fuzz(seed: number): number {
  const inputs = new Inputs(seed);
  const input = inputs.damaged(inputs.json());
  if (LONE_BACKSLASH.test(input.toString('latin1'))) return 0;
  const expected = referenceValue(input);
  const parsed = attempt(meter => parseJson(input, meter));
  if (parsed instanceof CommandError) {
    ok(expected === undefined || /out of range|surrogate|recursion|at most/.test(parsed.message), parsed.message);
    return 0;
  }
  deepStrictEqual(JSON.parse(parsed.text.toString()), expected);
  const again = attempt(meter => parseJson(parsed.text, meter));
  ok(!(again instanceof CommandError) && again.text.equals(parsed.text), 'the canonical form is not stable');
  attempt(meter => parseJson(input, meter, inputs.one(Object.values(FLOAT_FORMATS))));
  const results = Array.from({ length: 5 }, () =>
    attempt(function* (meter) {
      const { segments } = parsePath(inputs.damaged(inputs.path()));
      const root = yield* rootOf(parsed.text, meter);
      const nodes = yield* select(root, segments);
      for (const node of [...nodes].slice(0, 20)) JSON.parse(node.view().toString());
      return nodes.length > 0;
    }),
  );
  return results.filter(result => result === true).length;
}
