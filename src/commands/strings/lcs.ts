import { NO_BYTES } from '../../lib/own-bytes.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { type DatasetCommand, TWO_KEYS } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { integerOf, isKeyword, keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { CommonSubsequence } from './common-subsequence.ts';

interface Options {
  readonly wantsLength: boolean;
  readonly wantsRanges: boolean;
  readonly withLengths: boolean;
  /** `MINMATCHLEN`. */
  readonly minLength: number;
}

export const LCS: DatasetCommand = {
  name: 'lcs',
  scope: 'dataset',
  usage: 'key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]',
  flags: ['readonly'],
  keys: TWO_KEYS,
  keyFlags: ['RO', 'access'],
  group: 'string',
  logVersion: SINCE.genericCommands,
  summary: 'Find the longest common subsequence of two strings',
  run(context) {
    const { args, keys, reply, keyspace } = context;
    const [a, b] = [stringAt(keys, args[1]!), stringAt(keys, args[2]!)];
    const options = parseOptions(args.slice(3));
    // Redis rejects inputs whose table of 32-bit integers would exceed this limit.
    if (4 * (a.length + 1) * (b.length + 1) > MAX_STRING_BYTES)
      throw new CommandError('ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len');
    keys.memory.hold(Math.ceil((a.length * b.length) / 8));
    const common = new CommonSubsequence(a, b);
    const compare = (from: number, to: number): void => {
      keyspace.countSteps(COST_OF_STEP * (to - from));
      common.compare(to - from);
    };
    const backtrack = (from: number, to: number): void => common.backtrack(to - from);
    keys.inSlices(common.stepsToCompare, compare, () => {
      if (options.wantsLength) return reply.integer(common.length);
      keys.inSlices(common.stepsToBacktrack, backtrack, () => replyWith(context, common, options));
    });
  },
};

/** The cost of one step, in the steps of `countSteps`. */
const COST_OF_STEP = 30;

function stringAt(keys: DatasetKeys, key: Buffer): Uint8Array {
  const found = keys.find(key);
  if (found === undefined) return NO_BYTES;
  if (found.type !== 'string') throw new CommandError('ERR The specified keys must contain string values');
  return found.valueInPlace();
}

/** @throws CommandError */
function parseOptions(args: readonly Buffer[]): Options {
  const given = new Set<string>();
  let minLength = 0;
  for (let i = 0; i < args.length; i++) {
    const flag = keywordIn(args[i]!, ['len', 'idx', 'withmatchlen']);
    if (flag !== undefined) given.add(flag);
    else if (isKeyword(args[i]!, 'minmatchlen') && i + 1 < args.length) minLength = integerOf(args[++i]!);
    else throw new CommandError(SYNTAX_ERROR);
  }
  const [wantsLength, wantsRanges] = [given.has('len'), given.has('idx')];
  if (wantsLength && wantsRanges)
    throw new CommandError('ERR If you want both the length and indexes, please just use IDX.');
  return { wantsLength, wantsRanges, withLengths: given.has('withmatchlen'), minLength };
}

function replyWith({ reply }: DatasetContext, common: CommonSubsequence, options: Options): void {
  if (!options.wantsRanges) return reply.bulk(common.bytes);
  const shown = common.ranges.filter(({ length }) => length >= options.minLength);
  const matches = shown.map(({ inA, inB, length }) => {
    const ranges = [inA, inB].map(start => [start, start + length - 1]);
    return options.withLengths ? [...ranges, length] : ranges;
  });
  writeData(reply, { matches, len: common.length });
}
