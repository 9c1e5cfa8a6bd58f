import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import { formatAddress } from '../../lib/ports/outbox.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Endpoint } from '../redis-client/endpoint.ts';
import {
  firstErrorIn,
  type RedisUrl,
  type Reply,
  RespConnection,
  sendRequests,
  throwOnError,
} from '../redis-client/resp-client.ts';
import { importRunning } from './import-source.ts';
import type { Importer } from './importer.ts';

/** A line of `CLUSTER NODES`. */
export interface ClusterNode {
  readonly address: Endpoint;
  readonly isSelf: boolean;
  readonly slots: ReadonlySet<number>;
  /** The configuration epoch, which rises when a master takes slots over, unless it already has the highest. */
  readonly epoch: number;
  /** A node tells this only of itself. */
  readonly isMigrating: boolean;
}

/** False also if the server does not tell, and for Coterie in its default view, where any node sends all keys. @throws Failure */
export async function isRedisCluster({ address, login }: RedisUrl): Promise<boolean> {
  const connection = new RespConnection(address);
  try {
    for (const request of login) throwOnError(await connection.send([request]));
    const [info] = await connection.send([['INFO']]);
    if (typeof info === 'string')
      return (info.includes('coterie_version:') ? /^redis_mode:cluster/m : /^cluster_enabled:1/m).test(info);
    return / myself,/.test(String(await connection.send([['CLUSTER', 'NODES']])));
  } catch (error) {
    throw new Failure(1, `${formatAddress(address)}: ${(error as Error).message}`);
  } finally {
    connection.close();
  }
}

/**
 * Imports each master's slots in turn. A key that moved between two masters meanwhile could be missed, so the slots must
 * be at rest before and after.
 *
 * @param seed any node of the cluster.
 * @throws Failure
 */
export async function importCluster(seed: RedisUrl, importer: Importer, shell: Shell): Promise<void> {
  const masters = await mastersOf(seed);
  for (const [i, { address, slots }] of masters.entries()) {
    shell.err(`coterie: reading master ${i + 1} of ${masters.length}, ${formatAddress(address)}\n`);
    importer.slots = slots;
    await importRunning({ ...seed, address }, importer, shell);
  }
  await importer.finish();
  if (layoutOf(await mastersOf(seed)) !== layoutOf(masters))
    throw new Failure(1, 'slots of the Redis Cluster have moved meanwhile, so keys may be missing: import it again');
}

/** The masters as each describes itself, by their first slots. @throws Failure unless each slot has exactly one. */
export async function mastersOf(seed: RedisUrl): Promise<readonly ClusterNode[]> {
  const masters: ClusterNode[] = [];
  for (const { address } of (await nodesSeenBy(seed)).filter(({ slots }) => slots.size > 0))
    masters.push(...(await nodesSeenBy({ ...seed, address })).filter(({ isSelf }) => isSelf));
  const migrating = masters.find(({ isMigrating }) => isMigrating);
  if (migrating !== undefined)
    throw new Failure(
      1,
      `${formatAddress(migrating.address)} is migrating a slot: import the Redis Cluster when that has ended`,
    );
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    const { length } = masters.filter(({ slots }) => slots.has(slot));
    if (length !== 1)
      throw new Failure(1, `slot ${slot} of the Redis Cluster has ${length} masters: see redis-cli --cluster check`);
  }
  const firstOf = ({ slots: [first = 0] }: ClusterNode): number => first;
  return masters.sort((a, b) => firstOf(a) - firstOf(b));
}

function layoutOf(masters: readonly ClusterNode[]): string {
  return masters
    .map(({ address, slots }) => `${formatAddress(address)} ${[...slots]}`)
    .sort()
    .join(' ');
}

/** @throws Failure */
async function nodesSeenBy({ address, login }: RedisUrl): Promise<readonly ClusterNode[]> {
  const replies: readonly Reply[] = await sendRequests(address, [...login, ['CLUSTER', 'NODES']]).catch(
    (error: Error) => [error],
  );
  const error = firstErrorIn(replies);
  if (error !== undefined)
    throw new Failure(
      1,
      `cannot list the slots of ${formatAddress(address)} (${error.message}): fix that, or import each master without --cluster`,
    );
  return String(replies.at(-1))
    .trim()
    .split('\n')
    .map(line => parseNode(line, address));
}

/** @param line `id ip:port@bus-port[,hostname] flags master ping pong epoch link slot…` */
function parseNode(line: string, queried: Endpoint): ClusterNode {
  const [, announced = '', flags = '', ...rest] = line.trim().split(' ');
  const [, ip, port, hostname] = /^([^@]*):(\d+)(?:@\d+)?(?:,([^,]*))?/.exec(announced) ?? [];
  const isSelf = flags.split(',').includes('myself');
  const ranges = rest.slice(5);
  const slots = new Set<number>();
  for (const [first, last = first] of ranges.map(range => range.split('-').map(Number)))
    for (let slot = first!; slot <= Math.min(last!, SLOT_COUNT - 1); slot++) slots.add(slot);
  // A certificate names the host rather than its address.
  const host = (queried.tls && hostname) || ip || queried.host;
  const address = isSelf ? queried : { ...queried, host, port: Number(port) };
  return { address, isSelf, slots, epoch: Number(rest[3]), isMigrating: ranges.some(range => range.startsWith('[')) };
}
