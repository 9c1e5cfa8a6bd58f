import { type Endpoint, loginTo } from './endpoint.ts';
import { keyspacesIn } from './keyspace-list.ts';
import { type Reply, RespConnection } from './resp-client.ts';

/**
 * Keys in different slots. One slot alone says little: its replicas may be lost while the others answer, and a node
 * without a link to the others still answers for its own slots.
 */
const KEYS = Array.from({ length: 16 }, (_, i) => `coterie-probe-${i}`);

/**
 * Why clients should not use this node: in no keyspace it answers at least half of some reads. Undefined if they may.
 *
 * A node that lacks data asks the other replicas, so it serves clients long before `status --ready` accepts it.
 */
export async function whyNotServing(
  address: Endpoint,
  password: string,
  timeoutMs: number,
): Promise<string | undefined> {
  const connection = new RespConnection(address);
  try {
    const login = loginTo(address, password);
    const list = (await connection.ask([...login, ['COTERIE', 'KEYSPACES']], timeoutMs)).at(-1)!;
    const refusals: string[] = [];
    for (const [db, { name }] of keyspacesIn(list)) {
      const reads = KEYS.map(key => ['EXISTS', key]);
      const replies = await connection.ask([['SELECT', String(db)], ...reads], timeoutMs);
      const refused = replies.filter(isRefusal);
      if (refused.length <= KEYS.length / 2) return undefined;
      refusals.push(`${name} answers ${refused[0]!.message}`);
    }
    return refusals.join('; ');
  } catch (error) {
    return (error as Error).message;
  } finally {
    connection.close();
  }
}

function isRefusal(reply: Reply): reply is Error {
  return reply instanceof Error;
}
