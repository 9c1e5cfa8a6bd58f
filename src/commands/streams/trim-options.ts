import { SINCE } from '../../protocol/redis/log-version.ts';
import { STAR } from '../../protocol/resp/ascii.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { REFERENCE_POLICIES, type ReferencePolicy } from '../../types/streams/references.ts';
import { NODE_ENTRIES } from '../../types/streams/stream.ts';
import { parseId, type StreamId } from '../../types/streams/stream-id.ts';
import { integerOf, isKeyword, isSymbol, keywordIn } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';

/** The trimming strategy of `XADD` and `XTRIM`. */
export interface Trim {
  /** The `MAXLEN` (a number) or the `MINID` (an ID). */
  readonly keeps: number | StreamId;
  /** Whether only whole nodes are removed (`Stream.wholeNodes`). */
  readonly isApproximate: boolean;
  /** The limit on entries that an approximate trim removes; 0 means unlimited. */
  readonly limit: number;
  readonly policy: ReferencePolicy;
}

/** `IDMP` or `IDMPAUTO` of `XADD`. */
export interface IdempotentAdd {
  readonly producer: Buffer;
  /** Undefined if it is derived from the entry. */
  readonly message: Buffer | undefined;
}

export interface TrimOptions {
  readonly trim: Trim | undefined;
  /** `NOMKSTREAM` of `XADD`. */
  readonly mustExist: boolean;
  readonly idempotent: IdempotentAdd | undefined;
  /** The index of the first argument after the options. */
  readonly end: number;
}

const TILDE = 0x7e;
const EQUALS = 0x3d;

const TWO_STRATEGIES = 'ERR syntax error, MAXLEN and MINID options at the same time are not compatible';
const DEFAULT_LIMIT = 100 * NODE_ENTRIES;

/** Parses the options after the key, with errors in Redis's order. @throws CommandError */
export function parseTrimOptions(args: readonly Buffer[], isAdd: boolean, logVersion: number): TrimOptions {
  let keeps: Trim['keeps'] | undefined;
  let isApproximate = false;
  let limit: number | undefined;
  let mustExist = false;
  let policy: ReferencePolicy | undefined;
  let idempotent: IdempotentAdd | undefined;
  let i = 2;
  for (; i < args.length; i++) {
    const option = args[i]!;
    if (isAdd && isSymbol(option, STAR)) break;
    const more = args.length - 1 - i;
    const isLength = isKeyword(option, 'maxlen');
    if ((isLength || isKeyword(option, 'minid')) && more > 0) {
      if (keeps !== undefined) throw new CommandError(TWO_STRATEGIES);
      const operator = more > 1 && args[i + 1]!.length === 1 ? args[i + 1]![0] : undefined;
      isApproximate = operator === TILDE;
      if (isApproximate || operator === EQUALS) i++;
      const threshold = args[++i]!;
      keeps = isLength ? atLeastZero(threshold, 'MAXLEN') : parseId(threshold);
    } else if (isKeyword(option, 'limit') && more > 0) limit = atLeastZero(args[++i]!, 'LIMIT');
    else if (isAdd && isKeyword(option, 'nomkstream')) mustExist = true;
    else if (logVersion >= SINCE.redis88 && policy === undefined && keywordIn(option, REFERENCE_POLICIES))
      policy = keywordIn(option, REFERENCE_POLICIES);
    else if (logVersion >= SINCE.redis88 && isAdd && isKeyword(option, 'idmpauto') && more > 0)
      idempotent = idempotentAdd(idempotent, args[++i]!, undefined);
    else if (logVersion >= SINCE.redis88 && isAdd && isKeyword(option, 'idmp') && more > 1)
      idempotent = idempotentAdd(idempotent, args[++i]!, args[++i]!);
    else if (isAdd) break;
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (keeps === undefined && limit)
    throw new CommandError('ERR syntax error, LIMIT cannot be used without specifying a trimming strategy');
  if (keeps === undefined && !isAdd)
    throw new CommandError('ERR syntax error, XTRIM must be called with a trimming strategy');
  if (limit !== undefined && !isApproximate)
    throw new CommandError('ERR syntax error, LIMIT cannot be used without the special ~ option');
  const trim =
    keeps === undefined
      ? undefined
      : { keeps, isApproximate, limit: limit ?? DEFAULT_LIMIT, policy: policy ?? 'keepref' };
  return { trim, mustExist, idempotent, end: i };
}

function idempotentAdd(
  earlier: IdempotentAdd | undefined,
  producer: Buffer,
  message: Buffer | undefined,
): IdempotentAdd {
  if (earlier !== undefined) throw new CommandError('ERR syntax error, IDMP/IDMPAUTO specified multiple times');
  if (producer.length === 0)
    throw new CommandError(`ERR syntax error, ${message ? 'IDMP' : 'IDMPAUTO'} requires a non-empty producer ID`);
  if (message?.length === 0) throw new CommandError('ERR syntax error, IDMP requires a non-empty idempotent ID');
  return { producer, message };
}

function atLeastZero(argument: Buffer, option: string): number {
  const value = integerOf(argument);
  if (value < 0) throw new CommandError(`ERR The ${option} argument must be >= 0.`);
  return value;
}
