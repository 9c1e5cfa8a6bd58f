import { authRequests, type Endpoint } from '../redis-client/endpoint.ts';
import { fieldOf, type Reply, type Request, sendRequests } from '../redis-client/resp-client.ts';

const TIMEOUT_MS = 5_000;

interface ShardLayout {
  /** The slots of each shard, as text. */
  readonly slots: string;
  readonly isChanging: boolean;
}

/** By the first database of each strong keyspace. */
type ShardLayouts = ReadonlyMap<string, ShardLayout>;

/** Empty if the node does not tell, because of its release or the user's permissions. */
export async function shardLayouts(address: Endpoint, password: string): Promise<ShardLayouts> {
  const request = async (args: Request): Promise<readonly Reply[]> => {
    const replies = await sendRequests(address, [...authRequests(address, password), args], TIMEOUT_MS).catch(() => []);
    const reply = replies.at(-1);
    return Array.isArray(reply) ? reply : [];
  };
  const layouts = new Map<string, ShardLayout>();
  for (const keyspace of await request(['COTERIE', 'KEYSPACES'])) {
    const db = String(fieldOf(keyspace, 'db'));
    const reply = fieldOf(keyspace, 'policy') === 'strong' ? await request(['COTERIE', 'SHARDS', db]) : [];
    const shards = fieldOf(reply, 'shards');
    if (!Array.isArray(shards)) continue;
    const slots = shards
      .map(shard => String(fieldOf(shard, 'slots')))
      .filter(text => text !== '')
      .join(' ');
    layouts.set(db, { slots, isChanging: fieldOf(reply, 'slots-to-move') !== 0 });
  }
  return layouts;
}

/** A slot is in no backup if it moves from a shard that is backed up later to one that is backed up earlier. */
export function backupGaps(before: ShardLayouts, after: ShardLayouts): readonly string[] {
  return [...before]
    .filter(([db, { slots, isChanging }]) => isChanging || (after.get(db)?.slots ?? slots) !== slots)
    .map(([db]) => `keyspace ${db} was being resharded, so this backup may lack slots: make another one afterwards`);
}
