import { CommandError } from '../../protocol/resp/command-error.ts';
import { MAX_INT64 } from '../../protocol/resp/int64.ts';
import type { StreamId } from '../../types/streams/stream-id.ts';
import { RELEASED } from '../../types/streams/stream-values.ts';
import type { DatasetCommand } from '../core/command.ts';
import { replyCount } from '../core/replies.ts';
import { stepInSlices } from '../core/time-slicing.ts';
import { integerFrom, integerOf, isKeyword, keywordIn } from '../syntax/arguments.ts';
import { quote } from '../syntax/errors.ts';
import { buildIndex, openStream, parseIds, REDIS_88_DEFAULTS, refuseGroup } from './stream-command.ts';

/** How each mode changes the delivery count. */
const MODES = {
  silent: (deliveries: bigint) => (deliveries > 0n ? deliveries - 1n : 0n),
  fail: (deliveries: bigint) => deliveries,
  fatal: () => MAX_INT64,
} as const;

export const XNACK: DatasetCommand = {
  ...REDIS_88_DEFAULTS,
  name: 'xnack',
  usage: 'key group (SILENT|FAIL|FATAL) IDS (numids id...) [RETRYCOUNT count] [FORCE]',
  keyFlags: ['RW', 'update'],
  summary: 'Release pending entries, so that any consumer can claim them at once',
  since: '8.8.0',
  run(context) {
    const { args, keys } = context;
    const stream = openStream(keys, args[1]!);
    const group = stream.group(args[2]!);
    if (group === undefined) return refuseGroup(context, args[1]!, args[2]!);
    const { mode, texts, retryCount, isForced } = parseOptions(args);
    const release = (id: StreamId): boolean => {
      const pending = group.pending(id);
      if (pending === undefined && !(isForced && stream.has(id))) return false;
      if (stream.state.idempotency === undefined) stream.changeIdempotency({});
      const deliveries = retryCount ?? MODES[mode](pending?.deliveries ?? 0n);
      group.setPending(id, { consumer: RELEASED, deliveredMs: 0, deliveries });
      return true;
    };
    parseIds(keys, texts, ids =>
      stepInSlices(keys, buildIndex(keys, group), () => replyCount(context, ids.length, i => release(ids[i]!))),
    );
  },
};

interface Options {
  readonly mode: keyof typeof MODES;
  /** The unparsed IDs. */
  readonly texts: readonly Buffer[];
  readonly retryCount: bigint | undefined;
  /** Whether to also release entries that are not pending. */
  readonly isForced: boolean;
}

/** @throws CommandError */
function parseOptions(args: readonly Buffer[]): Options {
  const mode = keywordIn(args[3]!, ['silent', 'fail', 'fatal']);
  if (mode === undefined) throw new CommandError('ERR mode must be SILENT, FAIL, or FATAL');
  let texts: readonly Buffer[] | undefined;
  let retryCount: bigint | undefined;
  let isForced = false;
  for (let i = 4; i < args.length; i++) {
    const option = args[i]!;
    if (isKeyword(option, 'force')) isForced = true;
    else if (isKeyword(option, 'ids') && i + 1 < args.length) {
      const count = integerFrom(1, args[++i]!, 'ERR numids must be a positive integer');
      if (i + count >= args.length) throw new CommandError("ERR number of IDs doesn't match numids");
      texts = args.slice(i + 1, i + 1 + count);
      i += count;
    } else if (isKeyword(option, 'retrycount') && i + 1 < args.length) {
      if (integerOf(args[++i]!) < 0) throw new CommandError('ERR Invalid RETRYCOUNT value, must be >= 0');
      retryCount = BigInt(args[i]!.toString('latin1'));
    } else throw new CommandError(`ERR Unrecognized XNACK option '${quote(option)}'`);
  }
  if (texts === undefined) throw new CommandError('ERR syntax error, expected IDS keyword');
  return { mode, texts, retryCount, isForced };
}
