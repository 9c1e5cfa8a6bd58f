// Creates a CRDT collection that is too large for one script, unless its key exists. The first step decides that, and the
// others add only elements that are missing, so a client's writes meanwhile are kept.

import { RESTORE_PREFIX } from '../../../protocol/redis/key-limits.ts';
import { hashTagOf, slotOf } from '../../../protocol/redis/slots.ts';
import type { Request } from '../../redis-client/resp-client.ts';
import type { ValuePart } from '../value-parts.ts';
import { scriptArgumentsOf } from './only-missing.ts';
import type { RestoreTarget } from './restore-target.ts';

/**
 * `KEYS[2]` marks the collection as unfinished, so that a retry or a later restore continues it. It holds the number of
 * elements so far, as does `ARGV[3]` after the first step. A value with less than half of them counts as a client's: the
 * key has been deleted or evicted, and perhaps created again.
 *
 * `ARGV`: the command that counts elements, the mark's TTL, the elements before this step and after it, and the commands.
 */
const ADD_MISSING = `local size = redis.pcall(ARGV[1], KEYS[1])
local isFirst = ARGV[3] == ''
local before = tonumber(isFirst and (redis.call('GET', KEYS[2]) or '') or ARGV[3])
local isNew = size == 0 and (isFirst or before == 0)
if not isNew and not (before and type(size) == 'number' and 2 * size >= before) then
  if before then redis.call('DEL', KEYS[2]) end
  return false
end
redis.call('SET', KEYS[2], ARGV[4], 'PX', ARGV[2])
local added = {}
local i = 5
while i <= #ARGV do
  local name, last = ARGV[i + 1], i + ARGV[i]
  if name == 'HSET' then
    for j = i + 3, last, 2 do added[ARGV[j]] = redis.call('HSETNX', KEYS[1], ARGV[j], ARGV[j + 1]) == 1 end
  elseif name == 'HPEXPIREAT' then
    for j = i + 6, last do
      if added[ARGV[j]] then redis.call(name, KEYS[1], ARGV[i + 3], 'FIELDS', 1, ARGV[j]) end
    end
  elseif name == 'ZADD' then redis.call(name, KEYS[1], 'NX', unpack(ARGV, i + 3, last))
  elseif name == 'SADD' or isNew then redis.call(unpack(ARGV, i + 1, last))
  end
  i = last + 1
end
return 1`;

export interface MissingCollection {
  readonly key: Uint8Array;
  readonly parts: readonly ValuePart[];
  /** The commands that give the new key its TTL. */
  readonly expiry: readonly Request[];
  /** The name of the command that counts its elements. */
  readonly count: string;
}

/**
 * @param leftoverMs how long an interrupted restore can be continued.
 * @returns `replaced` if the key was deleted, evicted or replaced before it was complete.
 * @throws Failure
 */
export async function createInSteps(
  target: RestoreTarget,
  { key, parts, expiry, count }: MissingCollection,
  leftoverMs: number,
): Promise<'created' | 'exists' | 'replaced'> {
  const mark = Buffer.concat([Buffer.from(`${RESTORE_PREFIX}unfinished:${hashTagOf(slotOf(key))}`), key]);
  let lasting = 0;
  for (const [i, { requests, elements, expiring = 0 }] of parts.entries()) {
    const before = i === 0 ? '' : String(lasting);
    lasting += elements - expiring;
    const commands = [...requests.map(request => request(key)), ...expiry];
    const args = [count, String(leftoverMs), before, String(lasting), ...scriptArgumentsOf(commands)];
    const reply = await target.request(['EVAL', ADD_MISSING, '2', key, mark, ...args], key);
    if (reply === null) return i === 0 ? 'exists' : 'replaced';
  }
  await target.add({ requests: [['DEL', mark]], completesKey: true });
  return 'created';
}
