// Creates a CRDT collection that is too large for one script, unless its key exists. The first step decides that, and the
// others add only elements that are missing, so a client's writes meanwhile are kept.

import { RESTORE_PREFIX } from '../../protocol/redis/key-limits.ts';
import { hashTagOf, slotOf } from '../../protocol/redis/slots.ts';
import type { Request } from '../redis-client/resp-client.ts';
import type { ValuePart } from '../value-parts.ts';
import { scriptArgumentsOf } from './only-missing.ts';
import type { RestoreTarget } from './restore-target.ts';

/**
 * `KEYS[2]` marks the collection as unfinished, so that a retry or a later restore continues it. It holds the size so far,
 * and the time of that step. A value with less than half of that size, or with none of some elements of the first step,
 * counts as a client's: the key has been deleted or evicted, and perhaps created again. The reply is the size, which fields that have expired do not add to.
 *
 * `ARGV`: the command that counts elements; the time; for how long a mark counts; `keep` if the mark gets no TTL; the
 * previous step's reply; the elements of all steps so far; then, as commands, the lookup of those elements and the
 * step's own.
 */
const ADD_MISSING = `local size = redis.pcall(ARGV[1], KEYS[1])
local isFirst = ARGV[5] == ''
local mark = isFirst and redis.call('GET', KEYS[2])
local before = tonumber(ARGV[5])
if mark then
  local marked, markedMs = string.match(mark, '(%d+) (%d+)')
  before = marked and ARGV[2] - markedMs < tonumber(ARGV[3]) and tonumber(marked)
end
local isNew = size == 0 and (isFirst or before == 0)
local i = 8 + ARGV[7]
local function hasSample()
  for _, found in ipairs(redis.call(unpack(ARGV, 8, i - 1))) do if found and found ~= 0 then return true end end
  return before == 0
end
if not isNew and not (before and type(size) == 'number' and 2 * size >= before and hasSample()) then
  if mark or before then redis.call('DEL', KEYS[2]) end
  return false
end
local added = {}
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
size = math.min(redis.call(ARGV[1], KEYS[1]), tonumber(ARGV[6]))
redis.call('SET', KEYS[2], size .. ' ' .. ARGV[2], 'PX', ARGV[3])
if ARGV[4] == 'keep' then redis.call('PERSIST', KEYS[2]) end
return size`;

const SAMPLE_SIZE = 16;
/** For each command that adds elements: the one that looks up several, and where its arguments have their names. */
const ELEMENTS = {
  HSET: { lookup: 'HMGET', first: 0, stride: 2 },
  SADD: { lookup: 'SMISMEMBER', first: 0, stride: 1 },
  ZADD: { lookup: 'ZMSCORE', first: 1, stride: 2 },
} as const;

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
  // A `volatile-*` policy would evict a mark with a TTL before it interrupts the restore with `OOM`.
  const ofMark = [String(leftoverMs), target.keyspace.evicts ? 'keep' : 'expire'];
  const lookup = lookupOfSample(parts[0]!.requests[0]!(key));
  let before = '';
  let sent = 0;
  for (const [i, { requests, elements }] of parts.entries()) {
    sent += elements;
    const commands = [lookup, ...requests.map(request => request(key)), ...expiry];
    const args = [count, String(Date.now()), ...ofMark, before, String(sent), ...scriptArgumentsOf(commands)];
    const reply = await target.request(['EVAL', ADD_MISSING, '2', key, mark, ...args], key);
    if (reply === null) return i === 0 ? 'exists' : 'replaced';
    before = String(reply);
  }
  await target.add({ requests: [['DEL', mark]], completesKey: true });
  return 'created';
}

/** A command that looks up a sample of the elements that `HSET`, `SADD` or `ZADD` adds. */
function lookupOfSample([name, key, ...args]: Request): Request {
  const { lookup, first, stride } = ELEMENTS[name as keyof typeof ELEMENTS];
  const step = stride * Math.ceil(args.length / stride / SAMPLE_SIZE);
  return [lookup, key!, ...args.filter((_, i) => i % step === first)];
}
