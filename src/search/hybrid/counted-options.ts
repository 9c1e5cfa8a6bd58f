import { type Arguments, parseCount } from '../arguments.ts';
import { fail } from '../errors.ts';
import { asNumber } from '../value.ts';

/** The options of a clause such as `KNN 4 K 10 EF_RUNTIME 50`. */
export class CountedOptions<Name extends string> {
  readonly #values = new Map<Name, string>();

  /** @param count the number of arguments; by default the next argument. @throws CommandError */
  constructor(args: Arguments, clause: string, names: readonly Name[], count = parsePositiveCount(args)) {
    if (count % 2 > 0) fail(`Invalid argument count: ${clause} takes pairs of a name and a value`);
    for (let i = 0; i < count; i += 2) {
      if (!args.hasMore) fail(`Expected arguments ${count}, but ${i} were provided`);
      const name = args.accept(...names) ?? rejectIn(clause, args);
      if (this.#values.has(name)) fail(`Duplicate ${name} argument`);
      this.#values.set(name, args.hasMore ? args.text() : fail(`Missing argument value for ${name}`));
    }
  }

  text(name: Name): string | undefined {
    return this.#values.get(name);
  }

  number(name: Name, isValid: (number: number) => boolean = Number.isFinite): number | undefined {
    const text = this.#values.get(name);
    if (text === undefined) return undefined;
    const number = asNumber(text);
    return number !== undefined && isValid(number) ? number : fail(`Invalid ${name} value`);
  }

  /** A positive integer. */
  count(name: Name): number | undefined {
    return this.number(name, number => Number.isInteger(number) && number > 0);
  }
}

function parsePositiveCount(args: Arguments): number {
  return parseCount(args.text()) || fail('Invalid argument count: expected an unsigned integer above 0');
}

export function rejectIn(clause: string, args: Arguments): never {
  return fail(`Unknown argument \`${args.text()}\` in ${clause}`);
}

export function rejectDialect(args: Arguments): void {
  if (args.accept('DIALECT'))
    fail(
      'DIALECT is not supported in FT.HYBRID or any of its subqueries. Please check the documentation on search-default-dialect configuration.',
    );
}
