import { sum } from '../../lib/sum.ts';
import type { Endpoint } from './endpoint.ts';
import { callNode, fieldOf, type Reply } from './resp-client.ts';

/** The reply to `COTERIE SHARDS`. */
export interface ShardList {
  readonly version: number;
  readonly wanted: number;
  readonly slotsToMove: number;
  /** Empty if there is none. */
  readonly problem: string;
  readonly shards: readonly {
    readonly id: number;
    readonly slots: number;
    readonly voters: readonly string[];
    /** The memory of one replica; 0 from a node that does not report it. */
    readonly bytes: number;
  }[];
  readonly refusals: readonly { readonly command: string; readonly calls: number }[];
  /** As in `ServerShards`. */
  readonly hasSplitMset?: boolean;
}

export async function listShards(address: Endpoint, db: number): Promise<ShardList> {
  return shardsIn(await callNode(address, ['COTERIE', 'SHARDS', String(db)]));
}

export function shardsIn(reply: Reply): ShardList {
  const listOf = (map: Reply, name: string): readonly Reply[] => fieldOf(map, name) as readonly Reply[];
  return {
    version: Number(fieldOf(reply, 'version')),
    wanted: Number(fieldOf(reply, 'wanted')),
    slotsToMove: Number(fieldOf(reply, 'slots-to-move')),
    problem: String(fieldOf(reply, 'problem')),
    shards: listOf(reply, 'shards').map(shard => ({
      id: Number(fieldOf(shard, 'id')),
      // First and last slots alternate.
      slots: sum(listOf(shard, 'slots').map((slot, i) => (i % 2 === 0 ? 1 - Number(slot) : Number(slot)))),
      voters: listOf(shard, 'voters').map(String),
      bytes: Number(fieldOf(shard, 'bytes') ?? 0),
    })),
    hasSplitMset: String(fieldOf(reply, 'would-split')) === 'mset',
    refusals: listOf(reply, 'would-refuse').map(each => ({
      command: String(fieldOf(each, 'command')),
      calls: Number(fieldOf(each, 'calls')),
    })),
  };
}

/** What a resharding has yet to do; undefined if none is running. */
export function progressOf({ wanted, slotsToMove, shards, problem }: ShardList): string | undefined {
  if (slotsToMove === 0 && shards.length === wanted) return undefined;
  const left = slotsToMove === 0 ? 'retiring the emptied shards' : `${slotsToMove} slots to move`;
  return problem === '' ? left : `${left}; delayed: ${problem}`;
}

/** The shards of each keyspace that has several, by its first database. */
export async function listAllShards(address: Endpoint): Promise<ReadonlyMap<number, ShardList>> {
  const groups = (await callNode(address, ['COTERIE', 'GROUPS'])) as readonly Reply[];
  const databases = groups.filter(group => fieldOf(group, 'shard') === 0).map(group => Number(fieldOf(group, 'db')));
  return new Map(await Promise.all(databases.map(async db => [db, await listShards(address, db)] as const)));
}
