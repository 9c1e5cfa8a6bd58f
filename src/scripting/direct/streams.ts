import { SLICE_SIZE } from '../../commands/core/time-slicing.ts';
import type { CommandKeys } from '../../commands/execution/command-keys.ts';
import { trimmedCount } from '../../commands/streams/trim.ts';
import { parseTrimOptions, type Trim } from '../../commands/streams/trim-options.ts';
import { newId } from '../../commands/streams/xadd-xrange.ts';
import { isSymbol } from '../../commands/syntax/arguments.ts';
import { STAR } from '../../protocol/resp/ascii.ts';
import { Stream } from '../../types/streams/stream.ts';
import { textOfId } from '../../types/streams/stream-id.ts';
import { DECLINED, type DirectHandlers } from './direct-handler.ts';

export const STREAM_HANDLERS: DirectHandlers = {
  xadd(keys, args) {
    const { trim, mustExist, idempotent, end } = parseTrimOptions(args, true, keys.logVersion);
    const parts = args.slice(end + 1);
    if (parts.length < 2 || parts.length % 2 !== 0 || !isSymbol(args[end]!, STAR)) return DECLINED;
    if (mustExist || idempotent !== undefined) return DECLINED;
    const map = keys.open(args[1]!, 'stream');
    const excess = trim === undefined ? 0 : maxExcess(map.size + 1, trim);
    if (excess > SLICE_SIZE) return DECLINED;
    const stream = new Stream(map);
    const id = newId(stream, undefined, keys.dataset.shared.nowMs, keys.logVersion);
    stream.append(id, parts);
    if (excess > 0) removeOldest(keys, stream, trim!);
    return textOfId(id);
  },

  xtrim(keys, args) {
    const trim = parseTrimOptions(args, false, keys.logVersion).trim!;
    const map = keys.open(args[1]!, 'stream');
    const excess = maxExcess(map.size, trim);
    if (excess > SLICE_SIZE) return DECLINED;
    return excess > 0 ? removeOldest(keys, new Stream(map), trim) : 0;
  },
};

/** A bound on the entries that a plain `MAXLEN` removes; otherwise infinite. @param mapSize includes consumer groups. */
function maxExcess(mapSize: number, { keeps, policy }: Trim): number {
  return typeof keeps === 'number' && policy === 'keepref' ? mapSize - keeps : Number.POSITIVE_INFINITY;
}

function removeOldest(keys: CommandKeys, stream: Stream, trim: Trim): number {
  const count = trimmedCount(stream, trim, keys.logVersion);
  stream.trim(0, count);
  return count;
}
