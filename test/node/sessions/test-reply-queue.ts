import { RETHROW } from '../../../src/commands/dispatch/command-failures.ts';
import { WorkingMemory } from '../../../src/lib/working-memory.ts';
import { ClientCounters } from '../../../src/node/connection/client-counters.ts';
import { ReplyQueue } from '../../../src/node/connection/reply-queue.ts';
import { RequestMemory } from '../../../src/node/connection/request-memory.ts';
import { BlockPool } from '../../../src/protocol/resp/block-pool.ts';

/** A reply queue without a session, and so without statistics. */
export function testReplyQueue(sidePool = new BlockPool()): ReplyQueue {
  const environment = { clock: { monotonicMs: () => 0, wallMs: () => 0 }, counters: new ClientCounters() };
  const timer = { args: [], latency: undefined, environment, answered: () => {}, failed: RETHROW };
  return new ReplyQueue(new BlockPool(), sidePool, timer, new RequestMemory(new WorkingMemory()));
}
