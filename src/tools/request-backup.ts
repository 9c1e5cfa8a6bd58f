import { NO_REMOTE_BACKUP } from '../commands/coterie/backup.ts';
import { parseAddress } from '../config/address.ts';
import { Failure } from '../io/process/failure.ts';
import type { Shell } from '../io/process/shell.ts';
import type { BackupResult } from '../lib/ports/disk.ts';
import { authRequests, type Endpoint } from './redis-client/endpoint.ts';
import { sendLongRequests } from './redis-client/long-request.ts';
import { listNodes, type NodeEntry, noResponse, statusOf } from './redis-client/node-list.ts';
import { fieldOf, type Reply, type Request, sendRequests, throwOnError } from './redis-client/resp-client.ts';

const TIMEOUT_MS = 5_000;

/** Makes this node, or all nodes of its cluster, back up their data directories. @throws Failure */
export async function requestBackup(address: Endpoint, name: string, ofAll: boolean, { out }: Shell): Promise<void> {
  const nodes = await listNodes(address, TIMEOUT_MS).catch(error => noResponse(address, error));
  const targets = nodes.filter(node => ofAll || isEntryNode(node));
  const before = await shardLayouts(address);
  const errors = await Promise.all(
    targets.map(async node => {
      const made = await backUpNode(node, address, name);
      if ('path' in made) out(`${node.get('name')}: ${made.path}\n`);
      return 'error' in made ? [`${node.get('name')}: ${made.error}`] : [];
    }),
  );
  const lines = [...errors.flat(), ...backupGaps(before, await shardLayouts(address))];
  if (lines.length > 0) throw new Failure(1, ...lines);
}

/** Whether this is the node at the given address. */
const isEntryNode = (node: NodeEntry) => node.get('myself') === 'yes';

/**
 * The node at `entry` forwards the request, because the address that a node announces to its clients may not work from
 * here, as in a container. That address is the fallback for a broken link between the two.
 * Every request names its node, because behind a load balancer each connection to `entry` may reach another one.
 */
async function backUpNode(node: NodeEntry, entry: Endpoint, name: string): Promise<BackupResult> {
  const status = statusOf(node);
  if (status !== 'alive' && status !== 'suspect') return { error: `no backup was made: the node is ${status}` };
  const made = await sendBackup(entry, [name, 'NODE', node.get('name') ?? '']);
  const announced = isEntryNode(node) ? entry : parseAddress(node.get('client') ?? '');
  if ('path' in made || announced === undefined) return made;
  return made.error.startsWith(NO_REMOTE_BACKUP) ? sendBackup({ ...entry, ...announced }, [name]) : made;
}

async function sendBackup(address: Endpoint, args: readonly string[]): Promise<BackupResult> {
  const login = authRequests(address);
  try {
    const replies = await sendLongRequests(address, [...login, ['COTERIE', 'BACKUP', ...args]]);
    return { path: String(throwOnError(replies).at(-1)) };
  } catch (error) {
    return { error: (error as Error).message };
  }
}

interface ShardLayout {
  /** The slots of each shard, as text. */
  readonly slots: string;
  readonly isChanging: boolean;
}

/** By the first database of each strong keyspace. */
type ShardLayouts = ReadonlyMap<string, ShardLayout>;

/** Empty if the node does not tell, because of the user's permissions. */
async function shardLayouts(address: Endpoint): Promise<ShardLayouts> {
  const request = async (args: Request): Promise<readonly Reply[]> => {
    const replies = await sendRequests(address, [...authRequests(address), args], TIMEOUT_MS).catch(() => []);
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
function backupGaps(before: ShardLayouts, after: ShardLayouts): readonly string[] {
  return [...before]
    .filter(([db, { slots, isChanging }]) => isChanging || (after.get(db)?.slots ?? slots) !== slots)
    .map(([db]) => `keyspace ${db} was being resharded, so this backup may lack slots: make another one afterwards`);
}
