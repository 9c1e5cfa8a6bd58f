import { isStream } from '../../../src/protocol/rdb/streams.ts';
import { areEquivalent, KNOWN_DIFFERENCES } from '../../compatibility/known-differences.ts';
import { textOf } from '../../compatibility/replies.ts';
import { EXPIRY_TOLERANCE_MS } from '../contents.ts';
import { type Args, isNull, stringsOf, succeeded } from '../resp.ts';
import type { Result } from './batch.ts';
import { commandOf } from './command-table.ts';

/** Removes the members that Coterie has popped, if they are as many as Redis would pop. */
const POP_THE_SAME = `
local size = redis.call('SCARD', KEYS[1])
if #ARGV - 1 ~= math.min(size, tonumber(ARGV[1])) then return 'the set has ' .. size .. ' members' end
for i = 2, #ARGV do
  if redis.call('SREM', KEYS[1], ARGV[i]) == 0 then return 'the set lacks ' .. ARGV[i] end
end
return redis.status_reply('SAME')`;

/** Redis 7.0 has neither DELIFEQ nor IFEQ. Takes the value to compare, the reply to a mismatch, and the command. */
const IF_EQUAL = `
local value = redis.pcall('GET', KEYS[1])
if value == ARGV[1] then return redis.pcall(unpack(ARGV, 3)) end
if type(value) == 'table' or ARGV[2] == 'value' then return value end
return ARGV[2] == 'zero' and 0`;

/**
 * The command with which Redis replays one that Coterie has run. Where a server may choose, it takes Coterie's choice.
 */
export function replayOf({ args, sent, reply }: Result): Args {
  const [name, key] = args as [string, string];
  if (name === 'DELIFEQ') return ['EVAL', IF_EQUAL, '1', key, args[2]!, 'zero', 'DEL', key];
  if (name === 'SET' && args[3] === 'IFEQ')
    return ['EVAL', IF_EQUAL, '1', key, args[4]!, args[5] === 'GET' ? 'value' : 'null', ...args.toSpliced(3, 2)];
  // With one key Redis would cache the count in the value.
  if (name === 'PFCOUNT') return [...args, key];
  if (!succeeded(reply) || isNull(reply)) return sent;
  if (name === 'XADD') return args.with(args.indexOf('*'), textOf(reply));
  if (name !== 'SPOP') return sent;
  return ['EVAL', POP_THE_SAME, '1', key, args[2] ?? '1', ...(reply[0] === '$' ? [textOf(reply)] : stringsOf(reply))];
}

/** Whether two servers may store different values although they give the same reply (docs/using/compatibility.md). */
export function storesUnspecified(args: Args): boolean {
  if (!commandOf(args).isWrite) return false;
  if (args[0] === 'SORT') return args.includes('STORE');
  return args[0]!.startsWith('GEO') && (args.includes('STOREDIST') || args.includes('COUNT'));
}

/** `diverged`: a documented difference, after which the keys may differ. */
export type Verdict = 'same' | 'diverged' | 'wrong';

export interface Circumstances {
  /** How long after Coterie Redis may have run the command. */
  readonly delayMs: number;
  /** Whether a key may exist on one server and not on the other. */
  isUncertain(key: string): boolean;
}

export function judge({ args, reply }: Result, redis: string, { delayMs, isUncertain }: Circumstances): Verdict {
  const coterie = reply!;
  if (coterie === redis || redis === '+SAME\r\n' || (isNull(coterie) && isNull(redis))) return 'same';
  // The error of a long command lacks the script's line (docs/using/strong.md).
  if (coterie === redis.replace(/^(-.*), on @user_\w+:\d+\.\r\n$/, '$1\r\n')) return 'same';
  const name = commandOf(args).fullName;
  const verdict = (isSame: boolean): Verdict => (isSame ? 'same' : 'wrong');
  if (succeeded(coterie) && succeeded(redis)) {
    // These see the keys of other clients. Complete scans are a step of their own.
    if (/^(?:scan|randomkey|dbsize)$/.test(name)) return 'same';
    if (name === 'keys') {
      const certain = (keys: string): string =>
        stringsOf(keys)
          .filter(key => !isUncertain(key))
          .toSorted()
          .join();
      return verdict(certain(coterie) === certain(redis));
    }
    if (/^p?(?:ttl|expiretime)$/.test(name)) {
      const [ours, theirs] = [Number(textOf(coterie)), Number(textOf(redis))];
      const unitMs = name.startsWith('p') ? 1 : 1000;
      return verdict(ours > 0 && (Math.abs(ours - theirs) - 1) * unitMs <= delayMs + EXPIRY_TOLERANCE_MS);
    }
    const areStrings = [coterie, redis].every(each => each[0] === '$' && !isNull(each));
    if (name === 'dump' && !areStrings) return 'wrong';
    // Payloads of streams have times and deleted entries in them. Both servers restore the payload later.
    if (areStrings && name === 'dump' && [coterie, redis].every(isStreamPayload)) return 'same';
    if (areStrings && /^(?:[sz]randmember|hrandfield)$/.test(name)) return 'same';
  }
  const call = { name, args, redis, coterie, isScripted: false };
  if (name !== 'spop' && areEquivalent(call)) return 'same';
  const known = KNOWN_DIFFERENCES.find(difference => difference.covers(call));
  if (known === undefined) return 'wrong';
  return known.changesKeys === true && commandOf(args).isWrite ? 'diverged' : 'same';
}

function isStreamPayload(reply: string): boolean {
  return isStream(textOf(reply).charCodeAt(0));
}
