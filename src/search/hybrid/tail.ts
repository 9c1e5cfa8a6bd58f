import { SCORE_PROPERTY } from '../aggregate/aggregate-request.ts';
import { Arguments } from '../arguments.ts';
import type { Projected } from '../documents/content.ts';
import { fail, unsupported } from '../errors.ts';
import { parseProjected, withoutAt } from '../query/options.ts';
import { DEFAULT_COMBINATION, parseCombination } from './combination.ts';
import { rejectDialect } from './counted-options.ts';

const DEFAULT_ROWS = 10;
const DEFAULT_LOAD = ['2', '@__key', `@${SCORE_PROPERTY}`];
const REPEATABLE = ['LOAD', 'APPLY'];

/**
 * Translates what follows the subqueries of `FT.HYBRID` to the options of `FT.AGGREGATE`. The differences: properties
 * need their `@`, most steps occur once, `LOAD` may stand anywhere, and `LOAD` and `LIMIT` have defaults.
 */
export class Tail {
  /** The fields that `LOAD` names. */
  readonly loaded: Projected[] = [];
  readonly combination = DEFAULT_COMBINATION;
  readonly #loads: (readonly string[])[] = [];
  readonly #steps: (readonly string[])[] = [];
  readonly #maxRows: number;

  /** @throws CommandError */
  constructor(args: Arguments, maxRows: number) {
    this.#maxRows = maxRows;
    const seen = new Set<string>();
    while (args.hasMore) {
      rejectDialect(args);
      const option = args.keyword();
      if (seen.has(option) && !REPEATABLE.includes(option)) fail(`${option}: Argument specified multiple times`);
      seen.add(option);
      if (option === 'LOAD') this.#parseLoad(args);
      else if (option === 'COMBINE') this.combination = parseCombination(args);
      else if (option === 'FORMAT') args.accept('STRING') ?? unsupported(`FORMAT ${args.text()}`);
      else if (option !== 'NOSORT') this.#steps.push([option, ...this.#operandsOf(option, args)]);
    }
    if (seen.has('NOSORT') && seen.has('SORTBY')) fail('NOSORT is not allowed with SORTBY');
    if (!seen.has('LOAD')) this.#parseLoad(new Arguments(DEFAULT_LOAD));
    const order = [...seen];
    if (!seen.has('NOSORT') && order.indexOf('LIMIT') <= order.indexOf('GROUPBY'))
      this.#steps.push(['LIMIT', '0', String(Math.min(DEFAULT_ROWS, maxRows))]);
  }

  get options(): readonly string[] {
    return ['WITHCOUNT', ...this.#loads.flat(), ...this.#steps.flat()];
  }

  #parseLoad(args: Arguments): void {
    const list = args.accept('*') ? undefined : args.list();
    this.#loads.push(['LOAD', ...(list ? counted(list) : ['*'])]);
    for (const field of parseProjected(new Arguments(list ?? []), name => propertyIn('LOAD', name)))
      this.loaded.push(field);
  }

  #operandsOf(option: string, args: Arguments): readonly string[] {
    switch (option) {
      case 'FILTER':
      case 'TIMEOUT':
        return [args.text()];
      case 'APPLY':
        return [args.text(), ...parseAlias(args)];
      case 'PARAMS':
        return counted(args.list());
      case 'GROUPBY':
        return [...counted(args.list()), ...parseReducers(args)];
      case 'SORTBY': {
        const keys = args.list();
        for (const key of keys) if (!/^(ASC|DESC)$/i.test(key)) propertyIn(option, key);
        return keys.length > 0 ? counted(keys) : fail('SORTBY: Invalid argument count');
      }
      case 'LIMIT': {
        const [offset, limit] = [args.count(), args.count()];
        if (limit > this.#maxRows) fail(`LIMIT exceeds maximum of ${this.#maxRows}`);
        return [String(offset), String(limit)];
      }
      default:
        return args.rejectKeyword('WITHCURSOR', 'EXPLAINSCORE');
    }
  }
}

function* parseReducers(args: Arguments): Generator<string, void> {
  while (args.accept('REDUCE')) {
    const [name, operands] = [args.keyword(), args.list()];
    if (operands.length > 0 && name !== 'COLLECT') propertyIn(name, operands[0]!);
    yield* ['REDUCE', name, ...counted(operands), ...parseAlias(args)];
  }
}

function parseAlias(args: Arguments): readonly string[] {
  return args.accept('AS') ? ['AS', args.text()] : [];
}

function counted(list: readonly string[]): readonly string[] {
  return [String(list.length), ...list];
}

function propertyIn(clause: string, name: string): string {
  if (/^[@$]/.test(name)) return withoutAt(name);
  return fail(`Missing prefix: name requires '@' prefix, JSON path require '$' prefix, got: ${name} in ${clause}`);
}
