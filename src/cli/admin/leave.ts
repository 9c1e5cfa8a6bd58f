import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { isRetryable } from '../../cluster/ring-changes/requests.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { authRequests, type Endpoint } from '../../tools/redis-client/endpoint.ts';
import { listNodes, movesOf, type NodeEntry, noResponse } from '../../tools/redis-client/node-list.ts';
import { type Reply, sendRequests } from '../../tools/redis-client/resp-client.ts';
import { listAllShards, type ShardList } from '../../tools/redis-client/shard-list.ts';
import { errorCodeOf } from '../../tools/redis-client/transient-errors.ts';
import { addNodeOptions, type NodeOptions, nodeOf } from '../node-address.ts';
import { AccessDenied, stopCauseOf } from '../stateful-set.ts';
import { waitUntilRedundant } from './safe-restart.ts';

const TIMEOUT_MS = 30_000;
const POLL_MS = 250;
const REPORT_MS = 5_000;
/** Consecutive failed requests, a second apart, after which Kubernetes or the node counts as unreachable. */
const ATTEMPTS = 10;

interface Options extends NodeOptions {
  readonly ifScaledDown?: true;
}

/** `coterie leave`: decommissions a node, and waits until it can be stopped. */
export function leaveCommand(shell: Shell): Command {
  const command = new Command('leave')
    .summary('remove a running node from its cluster')
    .description(
      'Makes the node hand off its data and leave the cluster, and waits until it has. It then serves no keys and ' +
        'should be stopped. Exits with 1 if it cannot leave.',
    )
    .option(
      '--if-scaled-down',
      'in a Kubernetes pod: only if its StatefulSet no longer has this replica; a pod that restarts waits until the other members are healthy',
    );
  return addNodeOptions(command).action((options: Options) => leave(options, shell));
}

async function leave(options: Options, { env, out }: Shell): Promise<void> {
  const address = nodeOf(options, env);
  if (options.ifScaledDown) {
    const cause = await retrying(() => stopCauseOf(hostname(), env)).catch((error: Error) => {
      throw new Failure(1, `cannot tell whether this pod is scaled away, so its node stays a member: ${error.message}`);
    });
    const isClusterStopping = () =>
      stopCauseOf(hostname(), env).then(
        now => now === 'cluster-stops',
        error => error instanceof AccessDenied,
      );
    const report = (reason: string) => out(`the cluster cannot spare this node yet: ${reason}\n`);
    if (cause === 'restart') await waitUntilRedundant(address, isClusterStopping, report);
    if (cause !== 'scaled-away') return;
  }
  let reportedMs = Number.NEGATIVE_INFINITY;
  const seen = new Set<string | undefined>();
  const step = () => advance(address, seen);
  let progress = await step().catch(error => (options.ifScaledDown ? 'waiting for the node' : fail(address, error)));
  while (progress !== undefined) {
    if (performance.now() - reportedMs >= REPORT_MS) {
      out(`${progress}\n`);
      reportedMs = performance.now();
    }
    await sleep(POLL_MS);
    progress = await retrying(step).catch(error => fail(address, error));
  }
  out('the node is not a member of a cluster: it can be stopped\n');
}

function fail(address: Endpoint, error: Error): never {
  if (error instanceof Failure) throw error;
  return noResponse(address, error);
}

/**
 * Requests the removal if that is still necessary.
 *
 * @param seen the names under which the node has replied so far.
 * @returns what the node waits for; undefined once it has left.
 */
async function advance(address: Endpoint, seen: Set<string | undefined>): Promise<string | undefined> {
  const call = async (...request: readonly string[]): Promise<Reply | undefined> =>
    (await sendRequests(address, [...authRequests(address), request], TIMEOUT_MS)).at(-1);
  // Until it has read its disk, a member does not know that it is one.
  const read = await call('EXISTS', 'coterie-probe');
  if (errorCodeOf(read!) === 'LOADING') return 'the node is loading its data';
  const nodes = await listNodes(address, TIMEOUT_MS);
  const self = nodes.find(node => node.get('myself') === 'yes');
  const [name, ring] = [self?.get('name'), self?.get('ring') ?? 'none'];
  if (ring === 'none') return undefined;
  if (seen.add(name).size > 1)
    throw new Failure(
      1,
      `this address leads to ${[...seen].join(' and ')}: connect to one node, and check coterie status`,
    );
  if (ring === 'leaving' || ring === 'departing') {
    const obstacles = await obstaclesIn(nodes, address);
    return [`the node is ${ring}`, ...nodes.flatMap(movesOf), ...obstacles].join('; ');
  }
  const reply = await call('COTERIE', 'NODE', 'LEAVE', name!);
  if (!(reply instanceof Error)) return 'the node is leaving';
  const reason = reply.message.replace(/^ERR /, '');
  if (isRetryable(reason)) return `waiting: ${reason}`;
  throw new Failure(1, `the node cannot leave: ${reason}`);
}

/** What may keep the other members from taking over this node's data. */
async function obstaclesIn(nodes: readonly NodeEntry[], address: Endpoint): Promise<readonly string[]> {
  const dead = nodes.filter(node => node.get('ring') !== 'none' && ['dead', 'left'].includes(node.get('status')!));
  // The user may lack the permission to list the shards.
  const sharded = await listAllShards(address).catch(() => new Map<number, ShardList>());
  return [
    ...dead.map(node => `${node.get('name')} is down: start it, or remove it with COTERIE NODE FORGET`),
    ...[...sharded].flatMap(([db, { problem }]) => (problem === '' ? [] : `database ${db}: ${problem}`)),
  ];
}

async function retrying<T>(action: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await action();
    } catch (error) {
      if (error instanceof Failure || attempt === ATTEMPTS) throw error;
      await sleep(1_000);
    }
  }
}
