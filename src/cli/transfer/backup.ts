import { Command } from 'commander';
import { NO_REMOTE_BACKUP } from '../../commands/coterie/backup.ts';
import { parseAddress } from '../../config/address.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { authRequests, type Endpoint } from '../../io/redis-client/endpoint.ts';
import { sendLongRequests } from '../../io/redis-client/long-request.ts';
import { listNodes, type NodeEntry, noResponse, statusOf } from '../../io/redis-client/node-list.ts';
import { throwOnError } from '../../io/redis-client/resp-client.ts';
import { backupGaps, shardLayouts } from '../../io/transfer/shard-layouts.ts';
import { IDENTIFIER, IDENTIFIER_RULE } from '../../lib/identifier.ts';
import type { BackupResult } from '../../lib/ports/disk.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';

const LIST_TIMEOUT_MS = 5_000;

interface Options extends NodeOptions {
  readonly all?: true;
}

/** `coterie backup`: backs up the data of one node, or of every node of the cluster. */
export function backupCommand(shell: Shell): Command {
  const command = new Command('backup')
    .summary('back up the data of a running node')
    .description(
      'Makes a node back up its data directory, and prints the path of the backup, which is on that machine, in its ' +
        'backup-dir. A node holds only the keys that it replicates; use --all to back up the whole cluster. Exits with 1 if a backup fails.',
    )
    .argument('<name>', `a name for the backup: ${IDENTIFIER_RULE}`)
    .option('--all', 'back up every node of the cluster, each on its own machine');
  return addNodeOptions(command).action((name: string, options: Options) => backUp(name, options, shell));
}

async function backUp(name: string, options: Options, { env, out }: Shell): Promise<void> {
  if (!IDENTIFIER.test(name))
    throw new Failure(2, `the name ${JSON.stringify(name)} is not allowed; expected ${IDENTIFIER_RULE}`);
  const { address, password } = nodeOf(options, env);
  const nodes = await listNodes(address, password, LIST_TIMEOUT_MS).catch(error => noResponse(address, error));
  const targets = nodes.filter(node => options.all === true || isEntryNode(node));
  const before = await shardLayouts(address, password);
  const errors = await Promise.all(
    targets.map(async node => {
      const made = await backUpNode(node, address, password, name);
      if ('path' in made) out(`${node.get('name')}: ${made.path}\n`);
      return 'error' in made ? [`${node.get('name')}: ${made.error}`] : [];
    }),
  );
  const lines = [...errors.flat(), ...backupGaps(before, await shardLayouts(address, password))];
  if (lines.length > 0) throw new Failure(1, ...lines);
}

/** Whether this is the node at the given address. */
const isEntryNode = (node: NodeEntry) => node.get('myself') === 'yes';

/**
 * The node at `entry` forwards the request, because the address that a node announces to its clients may not work from
 * here, as in a container. That address is the fallback, for nodes before 0.4.0 and for a broken link between the two.
 * Every request names its node, because behind a load balancer each connection to `entry` may reach another one.
 */
async function backUpNode(node: NodeEntry, entry: Endpoint, password: string, name: string): Promise<BackupResult> {
  const status = statusOf(node);
  if (status !== 'alive' && status !== 'suspect') return { error: `no backup was made: the node is ${status}` };
  const made = await request(entry, password, [name, 'NODE', node.get('name') ?? '']);
  const announced = isEntryNode(node) ? entry : parseAddress(node.get('client') ?? '');
  if ('path' in made || announced === undefined) return made;
  const isUnsent = [NO_REMOTE_BACKUP, 'ERR wrong number of arguments'].some(start => made.error.startsWith(start));
  return isUnsent ? request({ ...entry, ...announced }, password, [name]) : made;
}

async function request(address: Endpoint, password: string, args: readonly string[]): Promise<BackupResult> {
  const login = authRequests(address, password);
  try {
    const replies = await sendLongRequests(address, [...login, ['COTERIE', 'BACKUP', ...args]]);
    return { path: String(throwOnError(replies).at(-1)) };
  } catch (error) {
    return { error: (error as Error).message };
  }
}
