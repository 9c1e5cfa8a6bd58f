import { setTimeout as sleep } from 'node:timers/promises';
import { Command, InvalidArgumentError } from 'commander';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { NO_MEMBER } from '../../io/startup/readiness-rule.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import type { Endpoint } from '../../tools/redis-client/endpoint.ts';
import {
  listNodes,
  movesOf,
  type NodeEntry,
  noResponse,
  placementFaultOf,
  statusOf,
} from '../../tools/redis-client/node-list.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';
import { whyKeysAreUnavailable, whyNotServing } from '../serving.ts';
import { formatTable } from '../table.ts';
import { whyDataDoesNotFit } from './capacity.ts';
import { listGroups } from './group-list.ts';
import { formatRegions, remoteRegionsIn } from './region-table.ts';
import { describeAllShards } from './shard-report.ts';

const TIMEOUT_MS = 5000;
const RETRY_MS = 1000;

const COLUMNS = [
  'name',
  'status',
  'ring',
  'client',
  'bus',
  'zone',
  'weight',
  'refilling',
  'slots-first',
  'slots',
  'version',
];

interface StatusOptions extends NodeOptions {
  readonly ready?: boolean;
  readonly serving?: boolean;
  readonly members?: number;
  readonly canShrinkTo?: readonly string[];
  readonly wait?: number;
}

/** `coterie status`: prints a table of the members that one node knows. Takes redis-cli's flags. */
export function statusCommand(shell: Shell): Command {
  const command = new Command('status')
    .summary('show the nodes of a cluster')
    .description('Queries one node for the members of its cluster. Exits with 1 if it does not respond.');
  return addNodeOptions(command)
    .option(
      '--ready',
      'also exit with 1 if that node is not a member of a cluster, does not have all its data yet, or cannot read some keys because members of its region are down',
    )
    .option('--serving', 'also exit with 1 if that node is not a member of a cluster, or cannot serve any keyspace')
    .option(
      '--members <count>',
      'also exit with 1 unless the cluster has exactly this many members, all alive and with their data, and serves every keyspace',
      wholeNumber,
    )
    .option(
      '--can-shrink-to <names>',
      'also exit with 1 unless all members are healthy, and these, separated by commas, have the memory for the data of their region',
      text => [...new Set(text.split(','))],
    )
    .option('--wait <seconds>', 'repeat a failed check for this long', wholeNumber)
    .action((options: StatusOptions) => status(options, shell));
}

function wholeNumber(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected a whole number.');
  return Number(text);
}

async function status(options: StatusOptions, { env, out, err }: Shell): Promise<void> {
  const address = nodeOf(options, env);
  const endMs = performance.now() + 1000 * (options.wait ?? 0);
  for (let reported = ''; ; await sleep(RETRY_MS)) {
    let nodes: readonly NodeEntry[] | undefined;
    try {
      nodes = await listNodes(address, TIMEOUT_MS).catch(error => noResponse(address, error));
      await check(nodes, options, address);
      // The user may lack the permission to list the groups.
      return out(describe(nodes) + (await describeAllShards(address).catch(() => '')));
    } catch (error) {
      if (!(error instanceof Failure) || performance.now() >= endMs) {
        if (nodes !== undefined) out(describe(nodes));
        throw error;
      }
      if (error.lines.join() !== reported) err(`coterie: waiting: ${error.lines.join()}\n`);
      reported = error.lines.join();
    }
  }
}

function describe(nodes: readonly NodeEntry[]): string {
  const regions = remoteRegionsIn(nodes);
  // The region comes last, so that scripts find the other columns in the same positions.
  const columns = regions.length === 0 ? COLUMNS : [...COLUMNS, 'region'];
  const rows = nodes.map(node =>
    columns.map(column => (column === 'status' ? statusOf(node) : node.get(column)) ?? '-'),
  );
  const parts = [formatTable(columns, rows), ...nodes.flatMap(movesOf)];
  if (regions.length > 0) parts.push('', formatRegions(regions));
  return `${parts.join('\n')}\n`;
}

/** @throws Failure for the first check that fails. */
async function check(nodes: readonly NodeEntry[], options: StatusOptions, address: Endpoint): Promise<void> {
  const endpoint = formatAddress(address);
  const self = nodes.find(node => node.get('myself') === 'yes');
  const isMember = self?.get('ring') === 'member';
  if (options.ready) {
    const reason = isMember
      ? (whyIncomplete(self) ?? (await whyUnavailable(self, nodes, address)) ?? (await whyNoVoter(nodes, address)))
      : NO_MEMBER;
    if (reason !== undefined) throw new Failure(1, `${endpoint} is not ready: ${reason}`);
  }
  if (options.serving) {
    const reason = isMember ? await whyNotServing(address, TIMEOUT_MS) : NO_MEMBER;
    if (reason !== undefined) throw new Failure(1, `${endpoint} does not serve clients: ${reason}`);
  }
  if (options.members !== undefined) {
    const reason = isMember ? await whyUnhealthy(nodes, options.members, address) : `${endpoint} is not a member`;
    if (reason !== undefined)
      throw new Failure(1, `the cluster does not have ${options.members} healthy members: ${reason}`);
  }
  if (options.canShrinkTo !== undefined) {
    const reason = isMember
      ? await whyCannotShrink(self, nodes, options.canShrinkTo, address)
      : `${endpoint} is not a member`;
    if (reason !== undefined) throw new Failure(1, `the cluster cannot shrink: ${reason}`);
  }
}

async function whyCannotShrink(
  self: NodeEntry,
  nodes: readonly NodeEntry[],
  remaining: readonly string[],
  address: Endpoint,
): Promise<string | undefined> {
  const fault = await whyUnhealthy(nodes, nodes.length, address);
  if (fault !== undefined) return fault;
  const regions = Map.groupBy(nodes, node => node.get('region'));
  const members = regions.get(self.get('region'))!;
  const absent = remaining.find(name => !members.some(node => node.get('name') === name));
  if (absent !== undefined) return `${absent} is not a member`;
  return whyDataDoesNotFit(members, remaining, regions.size, address, TIMEOUT_MS);
}

function whyIncomplete(self: NodeEntry): string | undefined {
  return self.get('refilling') === 'no' ? undefined : 'it does not have all its data yet';
}

/** While a member is down, a group may have no leader that could add this node, or bring it up to date. */
async function whyNoVoter(nodes: readonly NodeEntry[], address: Endpoint): Promise<string | undefined> {
  if (nodes.some(node => statusOf(node) !== 'alive' || node.get('reachable') === 'no')) return undefined;
  // The user may lack the permission.
  const groups = await listGroups(address).catch(() => []);
  const short = groups.find(({ hasVacancy }) => hasVacancy);
  if (short) return `database ${short.db} is short of voters, and this node has not become one yet`;
  const lagging = groups.find(({ isLagging }) => isLagging);
  const indexing = groups.find(({ isIndexing }) => isIndexing);
  return (
    placementFaultOf(nodes) ??
    (lagging && `it is catching up in database ${lagging.db}`) ??
    (indexing && `it is rebuilding the search indexes of database ${indexing.db}`)
  );
}

/** Judges the node's own region: restarts there must be able to go on while another region is away. */
async function whyUnavailable(
  self: NodeEntry,
  nodes: readonly NodeEntry[],
  address: Endpoint,
): Promise<string | undefined> {
  const down = nodes.filter(node => (statusOf(node) ?? 'alive') !== 'alive');
  if (!down.some(node => node.get('region') === self.get('region'))) return undefined;
  const scope = remoteRegionsIn(nodes).some(({ reachable }) => reachable === 0) ? 'local' : 'all';
  const reason = await whyKeysAreUnavailable(address, TIMEOUT_MS, scope);
  return reason && `${down.map(node => `${node.get('name')} is ${statusOf(node)}`).join(', ')}, and ${reason}`;
}

/** Members that have lost their disks together look healthy again, although a strong keyspace has lost its majority. */
async function whyUnhealthy(
  nodes: readonly NodeEntry[],
  count: number,
  address: Endpoint,
): Promise<string | undefined> {
  return (
    whyUnsettled(nodes, count) ?? (await whyKeysAreUnavailable(address, TIMEOUT_MS, 'all')) ?? placementFaultOf(nodes)
  );
}

function whyUnsettled(nodes: readonly NodeEntry[], count: number): string | undefined {
  const faults = nodes.flatMap(node => {
    const [name, ring] = [node.get('name'), node.get('ring')];
    if (statusOf(node) !== 'alive') return `${name} is ${statusOf(node)}`;
    if (ring !== 'member') return `${name} is ${ring === 'none' ? 'not in the ring' : ring}`;
    return node.get('refilling') === 'no' ? movesOf(node) : `${name} does not have all its data yet`;
  });
  if (faults.length > 0) return faults.join(', ');
  return nodes.length === count ? undefined : `it has ${nodes.length}`;
}
