import { databasesIn } from '../../protocol/redis/databases.ts';
import type { Reply } from './resp-client.ts';

export interface ListedKeyspace {
  readonly name: string;
  readonly isStrong: boolean;
  /** Whether it evicts keys at its memory limit. */
  readonly evicts?: boolean;
  /** Whether it gives a TTL to keys that are written without one. Undefined before 0.4.0. */
  readonly hasDefaultTtl?: boolean | undefined;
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
    const [db, name, policy, read] = ['db', 'name', 'policy', 'read'].map(field => fields[fields.indexOf(field) + 1]);
    // Before 0.4.0 a keyspace has one database.
    const lastDb = fields.includes('last-db') ? fields[fields.indexOf('last-db') + 1] : db;
    const evicts =
      fields.includes('maxmemory-policy') && fields[fields.indexOf('maxmemory-policy') + 1] !== 'noeviction';
    const hasDefaultTtl = fields.includes('ttl-ms') ? Number(fields[fields.indexOf('ttl-ms') + 1]) > 0 : undefined;
    const isStrong = policy === 'strong';
    const readsLocally = !isStrong && /^(1|one|local-.*)$/.test(String(read));
    const hasFirstCoordinator = fields.includes('coordinator') && fields[fields.indexOf('coordinator') + 1] === 'first';
    for (const each of databasesIn({ db: Number(db), lastDb: Number(lastDb) }))
      found.set(each, { name: String(name), isStrong, evicts, hasDefaultTtl, readsLocally, hasFirstCoordinator });
  }
  return found;
}
