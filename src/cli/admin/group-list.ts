import type { Endpoint } from '../../tools/redis-client/endpoint.ts';
import { callNode, fieldOf, type Reply } from '../../tools/redis-client/resp-client.ts';

/** A Raft group, from `COTERIE GROUPS`. */
export interface GroupEntry {
  /** `3`, or `3/1` for a shard. */
  readonly db: string;
  readonly hasVacancy: boolean;
  readonly isLagging: boolean;
  readonly isIndexing: boolean;
  readonly commit: number;
  readonly members: readonly { readonly node: string; readonly isVoter: boolean; readonly applied: number }[];
}

export async function listGroups(address: Endpoint): Promise<GroupEntry[]> {
  const groups = (await callNode(address, ['COTERIE', 'GROUPS'])) as readonly Reply[];
  return groups.map(group => ({
    db: ['db', 'shard'].flatMap(field => fieldOf(group, field) ?? []).join('/'),
    hasVacancy: fieldOf(group, 'vacancy') === 'yes',
    isLagging: fieldOf(group, 'lagging') === 'yes',
    isIndexing: fieldOf(group, 'indexing') === 'yes',
    commit: Number(fieldOf(group, 'commit')),
    members: (fieldOf(group, 'members') as readonly Reply[]).map(member => ({
      node: String(fieldOf(member, 'node')),
      isVoter: fieldOf(member, 'voter') === 'yes',
      applied: Number(fieldOf(member, 'applied')),
    })),
  }));
}
