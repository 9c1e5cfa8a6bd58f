import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { MemberSet, SortedSet } from '../../types/collections/interfaces.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { OPEN_KEY_BYTES } from '../../types/dataset/require-memory.ts';
import { integerFrom, integerOf, isKeyword, keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { parseScore } from './member-range.ts';

/** One input of `ZUNION`, `ZINTER` or `ZDIFF`. */
export interface WeightedSet {
  readonly members: Pick<SortedSet, 'size' | 'score' | 'visit'>;
  weight: number;
}

export type Aggregate = 'sum' | 'min' | 'max' | 'count';

/** The parsed form of `numkeys key… [option…]`. */
export interface SetQuery {
  readonly sets: readonly WeightedSet[];
  readonly aggregate: Aggregate;
  readonly withScores: boolean;
  /** Infinity without a limit. */
  readonly limit: number;
}

export type SetOption = 'weights' | 'aggregate' | 'withscores' | 'limit';

/**
 * Opens the sets, and parses the options after them. A plain set counts as a sorted set with scores of 1.
 *
 * @param args starting at `numkeys`.
 * @param name the command's name, for errors.
 * @throws CommandError on invalid input, possibly from a later slice.
 */
export function openSets(
  keys: DatasetKeys,
  args: readonly Buffer[],
  name: string,
  allowed: readonly SetOption[],
  done: (query: SetQuery) => void,
): void {
  const count = integerOf(args[0]!);
  if (count < 1) throw new CommandError(`ERR at least 1 input key is needed for '${name}' command`);
  if (count >= args.length) throw new CommandError(SYNTAX_ERROR);
  keys.memory.hold(OPEN_KEY_BYTES * count, 'heap');
  const sets: WeightedSet[] = [];
  const open = (from: number, to: number): void => {
    for (let i = from; i < to; i++) sets.push({ members: openAny(keys, args[1 + i]!), weight: 1 });
  };
  keys.inSlices(count, open, () => done(parseOptions(args.slice(1 + count), sets, allowed, keys.logVersion)));
}

function openAny(keys: DatasetKeys, key: Buffer): WeightedSet['members'] {
  return keys.find(key)?.type === 'set' ? withScores(keys.open(key, 'set')) : keys.open(key, 'zset');
}

function withScores(set: MemberSet): WeightedSet['members'] {
  return {
    size: set.size,
    score: member => (set.has(member) ? 1 : undefined),
    visit: (from, count, each) => set.visit(from, count, member => each(member, 1)),
  };
}

function parseOptions(
  args: readonly Buffer[],
  sets: WeightedSet[],
  allowed: readonly SetOption[],
  logVersion: number,
): SetQuery {
  let aggregate: Aggregate = 'sum';
  let withScores = false;
  let limit = 0;
  for (let i = 0; i < args.length; i++) {
    const option = keywordIn(args[i]!, allowed);
    const left = args.length - i - 1;
    if (option === 'weights' && left >= sets.length) {
      for (const set of sets) set.weight = weightOf(args[++i]!, logVersion);
    } else if (option === 'aggregate' && left >= 1) aggregate = aggregateOf(args[++i]!, logVersion);
    else if (option === 'limit' && left >= 1) limit = integerFrom(0, args[++i]!, "ERR LIMIT can't be negative");
    else if (option === 'withscores') withScores = true;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return { sets, aggregate, withScores, limit: limit === 0 ? Number.POSITIVE_INFINITY : limit };
}

function weightOf(argument: Buffer, logVersion: number): number {
  const weight = parseScore(argument, logVersion);
  if (weight === undefined) throw new CommandError('ERR weight value is not a float');
  return weight;
}

function aggregateOf(argument: Buffer, logVersion: number): Aggregate {
  if (logVersion >= SINCE.redis88 && isKeyword(argument, 'count')) return 'count';
  const aggregate = keywordIn(argument, ['sum', 'min', 'max']);
  if (aggregate === undefined) throw new CommandError(SYNTAX_ERROR);
  return aggregate;
}
