import { setTimeout as sleep } from 'node:timers/promises';
import { Command, InvalidArgumentError } from 'commander';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { sum } from '../../lib/sum.ts';
import { MAX_DB, MAX_SHARDS } from '../../protocol/redis/databases.ts';
import type { Endpoint } from '../../tools/redis-client/endpoint.ts';
import { endpointOf, listNodes, noResponse } from '../../tools/redis-client/node-list.ts';
import { callNode } from '../../tools/redis-client/resp-client.ts';
import { listShards, progressOf } from '../../tools/redis-client/shard-list.ts';
import { errorCodeOf } from '../../tools/redis-client/transient-errors.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';
import { formatShards } from './shard-report.ts';

const TIMEOUT_MS = 5_000;
const POLL_MS = 250;
const REPORT_MS = 2_000;
/** How long no node may take a request before the command gives up. */
const PATIENCE_MS = 30_000;

const PERMANENT_ERRORS: ReadonlySet<string | undefined> = new Set(['ERR', 'NOPERM', 'NOAUTH', 'WRONGPASS']);

const SPLIT_MSET =
  'warning: clients have sent MSET with keys of several slots, which shards run atomically only for each slot: give its keys one {hash tag}';

interface Options extends NodeOptions {
  readonly db: number;
  readonly shards: number;
  readonly force?: true;
}

/** `coterie reshard`: changes the number of shards of a strong keyspace, and shows the progress. */
export function reshardCommand(shell: Shell): Command {
  const command = new Command('reshard')
    .summary('change the number of shards of a strong keyspace')
    .description(
      'Divides the slots of a running strong keyspace among this many Raft groups, and waits until they have moved. ' +
        'The cluster continues if this command is interrupted.',
    )
    .requiredOption('--db <number>', 'a database of the keyspace', between(0, MAX_DB))
    .requiredOption('--shards <count>', 'the number of shards', between(1, MAX_SHARDS))
    .option('--force', 'even if clients have sent commands that a sharded keyspace refuses');
  return addNodeOptions(command).action((options: Options) => reshard(options, shell));
}

function between(min: number, max: number): (text: string) => number {
  return text => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
  };
}

async function reshard(options: Options, { env, out, err }: Shell): Promise<void> {
  const { db, shards, force } = options;
  const address = nodeOf(options, env);
  const nodes = await listNodes(address, TIMEOUT_MS).catch(error => noResponse(address, error));
  const members = new Map(
    nodes
      .filter(node => node.get('ring') !== 'none')
      .map(node => [node.get('name')!, node.get('myself') === 'yes' ? address : endpointOf(node, address)]),
  );
  const ask = failingOver([address, ...members.values()]);
  let list = await ask(node => listShards(node, db));
  if (list.shards.length === 1 && shards > 1 && !force) await checkCommands(members, db, err);
  await ask(node => callNode(node, ['COTERIE', 'RESHARD', String(db), String(shards)]));
  for (let reportedMs = 0; list.wanted !== shards || progressOf(list) !== undefined;) {
    await sleep(POLL_MS);
    const next = await ask(node => listShards(node, db));
    if (next.version < list.version) continue;
    if (next.wanted !== list.wanted && next.wanted !== shards)
      throw new Failure(1, `another command has changed the goal to ${next.wanted} shards`);
    list = next;
    const progress = list.wanted === shards ? progressOf(list) : list.problem || 'starting';
    if (progress === undefined || performance.now() - reportedMs < REPORT_MS) continue;
    reportedMs = performance.now();
    out(`${progress}\n`);
  }
  out(formatShards(db, list));
}

/** Sends each request to the node that took the last one, and on a failure to the others in turn. */
function failingOver(nodes: readonly Endpoint[]): <T>(request: (node: Endpoint) => Promise<T>) => Promise<T> {
  let turn = 0;
  return async request => {
    for (const untilMs = performance.now() + PATIENCE_MS; ; turn++) {
      try {
        return await request(nodes[turn % nodes.length]!);
      } catch (error) {
        const { message } = error as Error;
        if (PERMANENT_ERRORS.has(errorCodeOf(error as Error))) throw new Failure(1, message);
        if (performance.now() >= untilMs)
          throw new Failure(
            1,
            `no node takes the request: ${message}`,
            'a resharding that has begun continues: see coterie status',
          );
      }
      await sleep(POLL_MS);
    }
  };
}

/** @throws Failure if sharding may break a client. Each node counts the commands of its own clients. */
async function checkCommands(members: ReadonlyMap<string, Endpoint>, db: number, err: Shell['err']): Promise<void> {
  const lists = await Promise.all(
    [...members].map(([name, node]) =>
      listShards(node, db).catch((error: Error) => {
        throw new Failure(
          1,
          `cannot check the commands of the clients of ${name}: ${error.message}`,
          'use --force to skip the check',
        );
      }),
    ),
  );
  if (lists.some(({ hasSplitMset }) => hasSplitMset)) err(`coterie: ${SPLIT_MSET}\n`);
  const byCommand = Map.groupBy(
    lists.flatMap(({ refusals }) => refusals),
    ({ command }) => command,
  );
  if (byCommand.size === 0) return;
  throw new Failure(
    1,
    'clients have sent these commands in a way that a sharded keyspace refuses, since their nodes started:',
    ...[...byCommand].map(([command, counts]) => `  ${command}: ${sum(counts.map(({ calls }) => calls))}`),
    'give the keys of each command, transaction or script one {hash tag}; then use --force',
  );
}
