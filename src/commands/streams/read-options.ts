import { SINCE } from '../../protocol/redis/log-version.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import { parseTimeout } from '../core/blocking.ts';
import { integerOf, isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';

/** The arguments of `XREAD` and `XREADGROUP`. */
export interface ReadOptions {
  /** Infinity for `BLOCK 0`; undefined without `BLOCK`. */
  readonly blockMs: number | undefined;
  /** The limit on entries per stream; Infinity without `COUNT`. */
  readonly count: number;
  readonly noAck: boolean;
  /** `CLAIM`: entries that have been pending for this long are delivered before new ones. */
  readonly minIdleMs: number | undefined;
  /** Only for `XREADGROUP`. */
  readonly reader: { readonly group: Buffer; readonly consumer: Buffer } | undefined;
  readonly keys: readonly Buffer[];
  /** One unparsed ID per key. */
  readonly ids: readonly Buffer[];
}

const onlyForGroups = (option: string): string =>
  `ERR The ${option} option is only supported by XREADGROUP. You called XREAD instead.`;

/**
 * Parses the arguments, with errors in Redis's order.
 *
 * @param replica where the command runs. Without it, every timeout that any log version accepts is valid.
 * @throws CommandError
 */
export function parseRead(
  args: readonly Buffer[],
  isGroup: boolean,
  replica?: Pick<DatasetKeys, 'isInScript' | 'logVersion'>,
): ReadOptions {
  const logVersion = replica?.logVersion ?? 0;
  let blockMs: number | undefined;
  let count = Number.POSITIVE_INFINITY;
  let noAck = false;
  let minIdleMs: number | undefined;
  let reader: ReadOptions['reader'];
  for (let i = 1; i < args.length; i++) {
    const option = args[i]!;
    const more = args.length - 1 - i;
    if (isKeyword(option, 'block') && more > 0) {
      if (replica?.isInScript) {
        const name = args[0]!.toString('latin1');
        throw new CommandError(`ERR ${name} command is not allowed with BLOCK option from scripts`);
      }
      blockMs = blockMsOf(args[++i]!, logVersion);
    } else if (isKeyword(option, 'count') && more > 0) {
      const given = integerOf(args[++i]!);
      count = given <= 0 ? Number.POSITIVE_INFINITY : given;
    } else if (isKeyword(option, 'streams') && more > 0) {
      if (more % 2 === 1) throw new CommandError(unbalanced(isGroup, logVersion));
      if (isGroup && reader === undefined) throw new CommandError('ERR Missing GROUP option for XREADGROUP');
      const idsAt = i + 1 + more / 2;
      return { blockMs, count, noAck, minIdleMs, reader, keys: args.slice(i + 1, idsAt), ids: args.slice(idsAt) };
    } else if (isKeyword(option, 'group') && more > 1) {
      if (!isGroup) throw new CommandError(onlyForGroups('GROUP'));
      reader = { group: args[++i]!, consumer: args[++i]! };
    } else if (isKeyword(option, 'noack')) {
      if (!isGroup) throw new CommandError(onlyForGroups('NOACK'));
      noAck = true;
    } else if (isKeyword(option, 'claim') && more > 0 && (replica === undefined || logVersion >= SINCE.redis88)) {
      if (!isGroup) throw new CommandError(onlyForGroups('CLAIM'));
      minIdleMs = integerOf(args[++i]!, 'ERR min-idle-time is not an integer or out of range');
      if (minIdleMs < 0) throw new CommandError('ERR min-idle-time must be a positive integer');
    } else throw new CommandError(SYNTAX_ERROR);
  }
  throw new CommandError(SYNTAX_ERROR);
}

function unbalanced(isGroup: boolean, logVersion: number): string {
  const [name, id] = logVersion < SINCE.redis72 ? ['XREAD', '$'] : isGroup ? ["'xreadgroup'", '>'] : ["'xread'", '$'];
  return `ERR Unbalanced ${name} list of streams: for each stream key an ID or '${id}' must be specified.`;
}

function blockMsOf(argument: Buffer, logVersion: number): number {
  const ms = parseTimeout(argument, logVersion);
  if (typeof ms === 'string') throw new CommandError(ms);
  return ms === 0 ? Number.POSITIVE_INFINITY : ms;
}
