import { databasesIn } from '../../protocol/redis/databases.ts';
import { fieldOf, type Reply } from './resp-client.ts';

export interface ListedKeyspace {
  readonly name: string;
  readonly isStrong: boolean;
  /** Whether it evicts keys at its memory limit. */
  readonly evicts?: boolean;
  /** Whether it gives a TTL to keys that are written without one. */
  readonly hasDefaultTtl?: boolean;
  /** Whether one region can serve its reads alone. */
  readonly readsLocally?: boolean;
  /** Whether it has `coordinator: first`. */
  readonly hasFirstCoordinator?: boolean;
}

/** The keyspaces, by database number, in a reply to `COTERIE KEYSPACES`. */
export function keyspacesIn(reply: Reply): ReadonlyMap<number, ListedKeyspace> {
  const found = new Map<number, ListedKeyspace>();
  if (!Array.isArray(reply)) throw new Error('the reply to COTERIE KEYSPACES is not a list');
  for (const fields of reply) {
    if (!Array.isArray(fields)) throw new Error('the reply to COTERIE KEYSPACES is not a list of keyspaces');
    const field = (name: string): Reply | undefined => fieldOf(fields, name);
    const [db, name, policy, read] = ['db', 'name', 'policy', 'read'].map(field);
    const lastDb = field('last-db') ?? db;
    const evicts = (field('maxmemory-policy') ?? 'noeviction') !== 'noeviction';
    const hasDefaultTtl = Number(field('ttl-ms')) > 0;
    const isStrong = policy === 'strong';
    const readsLocally = !isStrong && /^(1|one|local-.*)$/.test(String(read));
    const hasFirstCoordinator = field('coordinator') === 'first';
    for (const each of databasesIn({ db: Number(db), lastDb: Number(lastDb) }))
      found.set(each, { name: String(name), isStrong, evicts, hasDefaultTtl, readsLocally, hasFirstCoordinator });
  }
  return found;
}
