import { SLICE_SIZE } from '../../commands/core/time-slicing.ts';
import { type End, push } from '../../commands/lists/list-command.ts';
import { FIRST_RANGE } from '../../commands/lists/lpos-lrem.ts';
import { parseShortInteger } from '../../protocol/resp/int64.ts';
import type { List } from '../../types/collections/interfaces.ts';
import { type Bulk, bulkOf, DECLINED, type DirectHandlers } from './direct-handler.ts';

export const LIST_HANDLERS: DirectHandlers = {
  llen: (keys, args) => keys.open(args[1]!, 'list').size,
  lpush: (keys, args) => pushAll(keys.open(args[1]!, 'list'), 'left', args),
  rpush: (keys, args) => pushAll(keys.open(args[1]!, 'list'), 'right', args),
  lpop: (keys, args) => (args.length > 2 ? DECLINED : popShort(keys.open(args[1]!, 'list'), 'left')),
  rpop: (keys, args) => (args.length > 2 ? DECLINED : popShort(keys.open(args[1]!, 'list'), 'right')),

  /** Visits the same ranges as `searchList`. */
  lrem(keys, args) {
    const count = parseShortInteger(args[2]!);
    if (count !== 1 && count !== -1) return DECLINED;
    const list = keys.open(args[1]!, 'list');
    const { size } = list;
    if (size > SLICE_SIZE) return DECLINED;
    for (let from = 0, to = 0; from < size; from = to) {
      to = Math.min(size, Math.max(FIRST_RANGE, 2 * from));
      const positions = list.positionsOf(args[3]!, count > 0 ? from : size - to, to - from);
      if (positions.length === 0) continue;
      list.remove(positions.at(count > 0 ? 0 : -1)!, 1);
      return 1;
    }
    return 0;
  },

  rpoplpush(keys, args) {
    if (args[1]!.length === args[2]!.length && args[1]!.equals(args[2]!)) return DECLINED;
    const source = keys.open(args[1]!, 'list');
    if (source.size === 0) return null;
    const destination = keys.open(args[2]!, 'list');
    const element = popShort(source, 'right');
    if (element) push(destination, 'left', element);
    return element;
  },
};

function pushAll(list: List, end: End, args: readonly Buffer[]): number {
  for (let i = 2; i < args.length; i++) push(list, end, args[i]!);
  return list.size;
}

function popShort(list: List, end: End): Bulk | typeof DECLINED {
  if (list.size === 0) return null;
  const position = end === 'left' ? 0 : list.size - 1;
  const element = bulkOf(list.at(position));
  if (element !== DECLINED) list.remove(position, 1);
  return element;
}
