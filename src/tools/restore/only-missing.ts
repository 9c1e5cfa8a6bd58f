// Writes that replace no key. The node tests for the key and writes it at one instant, so a client that creates the key
// during a restore always keeps its value. For the same reason such a write can be retried.

import { Failure } from '../../io/process/failure.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { authRequests, type Endpoint, STANDALONE } from '../redis-client/endpoint.ts';
import type { ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { listNodes, noResponse } from '../redis-client/node-list.ts';
import { type Request, sendRequests } from '../redis-client/resp-client.ts';
import type { Step } from './restore-step.ts';

/** Lua's `unpack` returns fewer than 8,000 values. */
const MAX_ARGUMENTS = 7_000;

/** `ARGV` has each command as its length and its arguments. A retry would take a partial value for a client's. */
const UNLESS_EXISTS = `if redis.call('EXISTS', KEYS[1]) == 1 then return false end
local i = 1
while i <= #ARGV do
  local last = i + ARGV[i]
  local reply = redis.pcall(unpack(ARGV, i + 1, last))
  if type(reply) == 'table' and reply.err then
    redis.call('DEL', KEYS[1])
    return reply
  end
  i = last + 1
end
return 1`;

/** Whether `unlessExists` can run these commands. */
export function fitScript(commands: readonly Request[]): boolean {
  return commands.every(({ length }) => length <= MAX_ARGUMENTS);
}

/** Each command as its length and its arguments. */
export function scriptArgumentsOf(commands: readonly Request[]): Request {
  return commands.flatMap(command => [String(command.length), ...command]);
}

/** A step that creates a key unless it exists. @param others further keys of the commands, in the same slot. */
export function unlessExists(key: Uint8Array, commands: readonly Request[], ...others: readonly string[]): Step {
  const request = ['EVAL', UNLESS_EXISTS, String(1 + others.length), key, ...others, ...scriptArgumentsOf(commands)];
  return { requests: [request], key, completesKey: true, replyIfExists: null };
}

/**
 * Where several nodes decide the writes to a key, one of them may find it missing although another has acknowledged a
 * client's write. The restored value would then win, because it has the later timestamp.
 *
 * @param written the keyspaces that the restore writes to, by database number.
 * @throws Failure
 */
export async function refuseConcurrentCoordinators(
  address: Endpoint,
  written: ReadonlyMap<number, ListedKeyspace>,
): Promise<void> {
  const leaderless = [...written].filter(([, { isStrong }]) => !isStrong);
  if (leaderless.length === 0) return;
  const nodes = await listNodes(address).catch((error: Error) => noResponse(address, error));
  const regions = new Set(nodes.map(node => node.get('region'))).size;
  for (const [db, { name, hasFirstCoordinator }] of leaderless) {
    if (nodes.length > 1 && (regions > 1 || !hasFirstCoordinator))
      throw new Failure(
        1,
        `several nodes decide the writes to database ${db} (${name}), so --only-missing could replace a new value: choose another with --db or --to-db`,
      );
    const probe = [...authRequests(address), STANDALONE, ['SELECT', String(db)], ['EVAL', 'return 1', '0']];
    const replies = await sendRequests(address, probe).catch((error: Error) => noResponse(address, error));
    const reply = replies.at(-1);
    if (reply instanceof Error)
      throw new Failure(1, `--only-missing needs scripts, but ${formatAddress(address)} replied ${reply.message}`);
  }
}
