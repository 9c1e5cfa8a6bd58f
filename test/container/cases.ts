import type { Args } from '../black-box/resp.ts';

export const MIB = 2 ** 20;

/** One expensive form of a command. It is tried with ever smaller sizes until the node accepts it. */
export interface Case {
  readonly name: string;
  readonly maxSize: number;
  /** A pipeline. */
  commands(size: number): readonly Args[];
  /** Whether the data of the scenario must be written again afterwards. */
  readonly destroys?: boolean;
  /** Whether no size has to be accepted. */
  readonly mayBeRefused?: boolean;
}

export interface Scenario {
  readonly name: string;
  /** Whether keys are evicted to make room for large arguments. */
  readonly isCache?: boolean;
  /** Writes the data for the cases. Other keys fill the rest of the memory. */
  data(): Iterable<Args>;
  /** What they write to the key `to` is deleted after each. */
  readonly cases: readonly Case[];
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/**
 * Expands a command. `#` stands for the size, `<bytes>` for a string of that size, and `(words)...` for that many
 * repetitions, in which `%` counts from `first`.
 */
export function expand(line: string, size: number, first = 1): Args {
  const [before, repeated, after] = line.split(/ \((.+)\)\.\.\. ?/);
  const wordsOf = (text: string | undefined): string[] =>
    text ? text.split(' ').map(word => word.replace('#', String(size)).replace('<bytes>', () => 'x'.repeat(size))) : [];
  const [args, words] = [wordsOf(before), wordsOf(repeated)];
  for (let i = 0; words.length > 0 && i < size; i++)
    for (const word of words) args.push(word.replaceAll('%', String(first + i)));
  return args.concat(wordsOf(after));
}

/** Cases from lines for `expand`. `A|B args` stands for two lines, and `;` separates the commands of a pipeline. */
export function upTo(maxSize: number, ...lines: readonly string[]): Case[] {
  return lines
    .flatMap(line =>
      line
        .split(' ', 1)[0]!
        .split('|')
        .map(name => line.replace(/^\S+/, name)),
    )
    .map(name => ({ name, maxSize, commands: size => name.split('; ').map(line => expand(line, size)) }));
}

/** Cases whose cost depends only on the data. */
export function once(...lines: readonly string[]): Case[] {
  return upTo(1, ...lines).map(each => ({ ...each, mayBeRefused: true }));
}

export function destroying(cases: readonly Case[]): Case[] {
  return cases.map(each => ({ ...each, destroys: true }));
}

/** A transaction that repeats a command. */
export function transaction(maxSize: number, line: string): Case {
  return {
    name: `MULTI; (${line})...; EXEC`,
    maxSize,
    commands: size => [['MULTI'], ...times(size, i => line.replace('%', String(i)).split(' ')), ['EXEC']],
  };
}

/** A script that finds the size in `n`. */
export function script(maxSize: number, code: string): Case {
  return { name: `EVAL ${code}`, maxSize, commands: size => [['EVAL', `local n = ${size} ${code}`, '0']] };
}

/** Commands with this many repetitions in all, as for `expand`. */
export function* batches(count: number, line: string, size = 1_000): Generator<Args> {
  for (let first = 1; first <= count; first += size) yield expand(line, size, first);
}
