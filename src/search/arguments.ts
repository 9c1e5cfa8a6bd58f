import { totalLength } from '../lib/sum.ts';
import { fail, unsupported } from './errors.ts';
import { asNumber } from './value.ts';

const MAX_ARGUMENTS = 1 << 17;
const MAX_BYTES = 16 << 20;
const PARSED_ARGUMENT_BYTES = 192;

/** @throws CommandError if the command is too large. */
export function decodeArguments(args: readonly Buffer[]): readonly string[] {
  if (args.length > MAX_ARGUMENTS || totalLength(args) > MAX_BYTES)
    fail(`ERR a search command has at most ${MAX_ARGUMENTS} arguments and ${MAX_BYTES} bytes`);
  return args.map(argument => argument.toString('latin1'));
}

/** The heap of a command's arguments, and of the options, fields and steps that are parsed from them. */
export function heapBytesOfCommand(args: readonly string[]): number {
  return args.reduce((bytes, { length }) => bytes + PARSED_ARGUMENT_BYTES + length, 0);
}

export function parseCount(text: string): number | undefined {
  return /^\+?\d{1,19}$/.test(text) ? Number(text) : undefined;
}

/** Reads options from left to right. Its errors name the last keyword. */
export class Arguments {
  readonly #args: readonly string[];
  #at: number;
  #option = 'the command';

  constructor(args: readonly string[], start = 0) {
    this.#args = args;
    this.#at = start;
  }

  get hasMore(): boolean {
    return this.#at < this.#args.length;
  }

  /** The next argument in upper case. */
  keyword(): string {
    this.#option = this.text().toUpperCase();
    return this.#option;
  }

  /** An argument in upper case, without consuming it; empty after the last. */
  peek(ahead = 0): string {
    return this.#args[this.#at + ahead]?.toUpperCase() ?? '';
  }

  /** Consumes the next argument if it is one of these keywords. */
  accept<K extends string>(...keywords: readonly K[]): K | undefined {
    const next = this.#args[this.#at]?.toUpperCase();
    return keywords.includes(next as K) ? (this.keyword() as K) : undefined;
  }

  oneOf<K extends string>(...keywords: readonly K[]): K {
    return this.accept(...keywords) ?? this.reject(`Expected one of ${keywords.join(', ')}`);
  }

  text(): string {
    return this.#args[this.#at++] ?? this.reject('Expected an argument, but none provided');
  }

  count(min = 0, max = Number.POSITIVE_INFINITY): number {
    return this.#within(parseCount(this.text()), min, max);
  }

  number(min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY): number {
    return this.#within(asNumber(this.text()), min, max);
  }

  #within(number: number | undefined, min: number, max: number): number {
    if (number === undefined) this.reject('Could not convert argument to expected type');
    return number >= min && number <= max ? number : this.reject('Value is outside acceptable bounds');
  }

  /** A count, and that many arguments. */
  list(): readonly string[] {
    const list: string[] = [];
    for (let left = this.count(); left > 0; left--) list.push(this.text());
    return list;
  }

  /** Like `list`, for further parsing. */
  nested(): Arguments {
    const nested = new Arguments(this.list());
    nested.#option = this.#option;
    return nested;
  }

  end(): void {
    if (this.hasMore) fail(`Unknown argument \`${this.text()}\``);
  }

  reject(reason: string): never {
    return fail(`Bad arguments for ${this.#option}: ${reason}`);
  }

  /** Rejects the last keyword. @param ofRedis the options that only Redis has here. */
  rejectKeyword(...ofRedis: readonly string[]): never {
    if (ofRedis.includes(this.#option)) unsupported(this.#option);
    return fail(`Unknown argument \`${this.#args[this.#at - 1]}\``);
  }
}

/** The inverse of `decodeArguments`. */
export function encodeArguments(args: readonly string[]): readonly Buffer[] {
  return args.map(arg => Buffer.from(arg, 'latin1'));
}
