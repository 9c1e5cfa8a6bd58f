import { type ProbedKeyspace, whyNoKeyspaceResponds } from '../io/startup/readiness-rule.ts';
import { authRequests, type Endpoint, STANDALONE } from '../tools/redis-client/endpoint.ts';
import { keyspacesIn, type ListedKeyspace } from '../tools/redis-client/keyspace-list.ts';
import { RespConnection } from '../tools/redis-client/resp-client.ts';

/** Enough keys to notice, 99 times in 100, that 2 % of the slots are unavailable. */
const SAMPLE = Array.from({ length: 256 }, (_, i) => `coterie-probe-${i}`);

/** Why clients should not use the node at this address; undefined if they may. */
export function whyNotServing(address: Endpoint, timeoutMs: number): Promise<string | undefined> {
  return probing(address, timeoutMs, whyNoKeyspaceResponds);
}

/**
 * Which keyspace fails some of a sample of reads through this node; undefined if none does.
 *
 * @param scope `local` skips the keyspaces whose reads may need another region.
 */
export function whyKeysAreUnavailable(
  address: Endpoint,
  timeoutMs: number,
  scope: 'all' | 'local',
): Promise<string | undefined> {
  return probing(address, timeoutMs, async keyspaces => {
    for (const { name, readsLocally, errorsOf } of keyspaces) {
      if (scope === 'local' && !readsLocally) continue;
      const errors = await errorsOf(SAMPLE);
      if (errors.length > 0) return `keyspace ${name} fails ${errors.length} of ${SAMPLE.length} reads: ${errors[0]}`;
    }
    return undefined;
  });
}

async function probing(
  address: Endpoint,
  timeoutMs: number,
  judge: (keyspaces: readonly (ProbedKeyspace & ListedKeyspace)[]) => Promise<string | undefined>,
): Promise<string | undefined> {
  const connection = new RespConnection(address);
  const errorsOf = async (db: number, keys: readonly string[]): Promise<readonly string[]> => {
    const replies = await connection.send([['SELECT', String(db)], ...keys.map(key => ['EXISTS', key])], timeoutMs);
    return replies.filter(reply => reply instanceof Error).map(({ message }) => message);
  };
  try {
    const login = [...authRequests(address), STANDALONE];
    const list = (await connection.send([...login, ['COTERIE', 'KEYSPACES']], timeoutMs)).at(-1)!;
    const databases = [...keyspacesIn(list)];
    // The databases of one keyspace fail together.
    const firsts = databases.filter(([, { name }], i) => name !== databases[i - 1]?.[1].name);
    return await judge(firsts.map(([db, keyspace]) => ({ ...keyspace, errorsOf: keys => errorsOf(db, keys) })));
  } catch (error) {
    return (error as Error).message;
  } finally {
    connection.close();
  }
}
