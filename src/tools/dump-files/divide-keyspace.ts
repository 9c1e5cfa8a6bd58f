import { setTimeout as sleep } from 'node:timers/promises';
import { Failure } from '../../io/process/failure.ts';
import type { RunningNode } from '../../io/startup/run-node.ts';
import type { Log } from '../../lib/ports/log.ts';
import { LocalConnection } from '../local-connection.ts';
import { requestsOver } from '../redis-client/connection-pool.ts';
import type { Reply } from '../redis-client/resp-client.ts';
import { progressOf, shardsIn } from '../redis-client/shard-list.ts';

const POLL_MS = 100;
const REPORT_MS = 5_000;

/**
 * Divides the keyspace of a new cluster before a snapshot is loaded, which may not fit into one node.
 *
 * @throws Failure
 */
export async function divideKeyspace(node: RunningNode, shards: number, log: Log, signal: AbortSignal): Promise<void> {
  const connection = LocalConnection.ofText(node, signal);
  const send = requestsOver(connection, 'this node');
  const call = async (...args: readonly string[]): Promise<Reply> => {
    const [reply] = await send([['COTERIE', ...args]]);
    if (reply instanceof Error) throw new Failure(1, `this node replied ${reply.message}`).causedBy(reply);
    return reply!;
  };
  try {
    node.core.initialLoad.allowShards();
    await call('RESHARD', '0', String(shards));
    for (let reportedMs = performance.now(); ; await sleep(POLL_MS, undefined, { signal })) {
      const list = shardsIn(await call('SHARDS', '0'));
      const progress = list.wanted === shards ? progressOf(list) : list.problem || 'starting';
      if (progress === undefined) return;
      if (performance.now() - reportedMs < REPORT_MS) continue;
      reportedMs = performance.now();
      log.info('dividing the keyspace before the load', { shards, progress });
    }
  } finally {
    connection.close();
  }
}
