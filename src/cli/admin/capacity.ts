import { sum } from '../../lib/sum.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Endpoint } from '../../tools/redis-client/endpoint.ts';
import { endpointOf, type NodeEntry } from '../../tools/redis-client/node-list.ts';
import { callNode } from '../../tools/redis-client/resp-client.ts';
import { listAllShards, type ShardList } from '../../tools/redis-client/shard-list.ts';
import { findHomelessShard } from './shard-report.ts';

/** One node's part of a keyspace. */
interface KeyspaceUsage {
  readonly db: number;
  readonly name: string;
  /** 0 means unlimited. */
  readonly maxMemoryBytes: number;
  /** Whether a replica holds all keys. */
  readonly isWhole: boolean;
  /** A node holds a whole number of these equal parts. */
  readonly shards: number;
  /** In all regions together. */
  readonly replicas: number;
  readonly bytes: number;
}

interface Usage {
  readonly node: string;
  readonly zone: string;
  /** `maxmemory-total`; infinite if there is none. */
  readonly limit: number;
  /** Without those that may evict any key. */
  readonly keyspaces: readonly KeyspaceUsage[];
}

/**
 * Why the data of `members` would not fit on those that remain; undefined if it would. A node accepts handed-off data
 * beyond its limit, and then rejects writes or exhausts its memory.
 *
 * @param regions the number of regions in the cluster. `members` are those of one.
 * @param entry provides the TLS options and the user. Each member is queried at the address that it announces.
 */
export async function whyDataDoesNotFit(
  members: readonly NodeEntry[],
  remaining: readonly string[],
  regions: number,
  entry: Endpoint,
  timeoutMs: number,
): Promise<string | undefined> {
  let usages: readonly Usage[];
  let sharded: ReadonlyMap<number, ShardList>;
  try {
    usages = await Promise.all(members.map(member => usageOf(member, entry, timeoutMs)));
    const hasShards = usages.some(({ keyspaces }) => keyspaces.some(({ shards }) => shards !== SLOT_COUNT));
    sharded = hasShards ? await listAllShards(entry) : new Map();
  } catch (error) {
    return (error as Error).message;
  }
  return whyTotalDoesNotFit(usages, remaining, regions) ?? whyShardsDoNotFit(usages, remaining, sharded);
}

/** A leaving node stays until each of its shards has found room on another one. */
function whyShardsDoNotFit(
  usages: readonly Usage[],
  remaining: readonly string[],
  sharded: ReadonlyMap<number, ShardList>,
): string | undefined {
  for (const [db, list] of sharded) {
    const hosts = usages.map(({ node, zone, keyspaces }) => ({
      name: node,
      zone,
      maxMemoryBytes: keyspaces.find(each => each.db === db)?.maxMemoryBytes ?? 0,
    }));
    const shard = findHomelessShard(list, hosts, remaining);
    if (shard !== undefined)
      return `no remaining node has ${mebibytes(shard.bytes)} free for a replica of shard ${db}/${shard.id}: raise maxmemory first, or delete keys`;
  }
  return undefined;
}

function whyTotalDoesNotFit(
  usages: readonly Usage[],
  remaining: readonly string[],
  regions: number,
): string | undefined {
  const byName = Map.groupBy(
    usages.flatMap(({ keyspaces }) => keyspaces),
    ({ name }) => name,
  );
  const needed = sum([...byName.values()].map(parts => bytesPerNode(parts, remaining.length, regions)));
  const full = usages.find(
    ({ node, limit, keyspaces }) =>
      // A node that is full already does not prevent a change that adds nothing to it.
      remaining.includes(node) && needed > Math.max(limit, 1.01 * sum(keyspaces.map(({ bytes }) => bytes))),
  );
  if (full === undefined) return undefined;
  return `${full.node} would hold about ${mebibytes(needed)}, but its maxmemory-total is ${mebibytes(full.limit)}: raise that first, or delete keys`;
}

/** What each of `count` nodes would hold of a keyspace. Any of them may become a voter of a strong one. */
function bytesPerNode(parts: readonly KeyspaceUsage[], count: number, regions: number): number {
  const bytes = parts.map(part => part.bytes);
  if (parts[0]!.isWhole) return Math.max(...bytes);
  const replicas = Math.ceil(parts[0]!.replicas / regions);
  const oneCopy = sum(bytes) / Math.min(replicas, parts.length);
  const { shards } = parts[0]!;
  return (oneCopy * Math.ceil((shards * Math.min(replicas, count)) / count)) / shards;
}

async function usageOf(member: NodeEntry, entry: Endpoint, timeoutMs: number): Promise<Usage> {
  const node = member.get('name')!;
  const reply = await callNode(endpointOf(member, entry), ['INFO', 'memory', 'coterie'], timeoutMs).catch(
    (error: Error) => {
      throw new Error(`${node} does not report its memory: ${error.message}`);
    },
  );
  const info = String(reply);
  const keyspaces = [...info.matchAll(/^keyspace_(\d+):(.*)$/gm)].flatMap(([, db, line]) => {
    const fields = Object.fromEntries(line!.split(',').map(field => field.split('=')));
    if (fields.maxmemory_policy?.startsWith('allkeys-')) return [];
    const isWhole = (fields.policy === 'strong' && fields.shards === undefined) || fields.policy === 'mirror';
    return {
      db: Number(db),
      name: fields.name,
      maxMemoryBytes: Number(fields.maxmemory ?? 0),
      isWhole,
      shards: Number(fields.shards ?? SLOT_COUNT),
      replicas: Number(fields.n),
      bytes: Number(fields.used_bytes),
    };
  });
  return {
    node,
    zone: member.get('zone') ?? '',
    limit: Number(/^maxmemory_total:(\d+)/m.exec(info)?.[1]) || Number.POSITIVE_INFINITY,
    keyspaces,
  };
}

const mebibytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(1)} MiB`;
