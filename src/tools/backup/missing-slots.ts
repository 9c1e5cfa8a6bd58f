import { Ring } from '../../cluster/ring/ring.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Backup } from './backup.ts';
import type { StrongSources } from './strong-sources.ts';

/** A keyspace of which some slots are in none of the backups. */
export interface SlotGap {
  readonly db: number;
  readonly lastDb: number;
  readonly count: number;
}

/**
 * The slots of which no backup has a complete replica. `StrongSources` has those of missing shards.
 *
 * @returns undefined if the backups are from 0.8.0 or earlier, and so do not list their keyspaces.
 * @throws BackupError
 */
export function slotsWithoutReplica(backups: readonly Backup[], strong: StrongSources): readonly SlotGap[] | undefined {
  const { topology, tokens } = backups.reduce((a, b) => (b.topology.epoch > a.topology.epoch ? b : a));
  const ring = new Ring(topology.members, { tokens });
  const keyspaces = backups.map(backup => backup.keyspaces()).find(list => list !== undefined);
  return keyspaces?.flatMap(({ db, lastDb, isStrong, replicas }) => {
    // A new member of a group is empty until its first snapshot.
    if (isStrong)
      return strong.get(db)?.sources.some(({ state }) => state.applied > 0) ? [] : { db, lastDb, count: SLOT_COUNT };
    const complete = new Set(backups.filter(backup => backup.isComplete(db)).map(({ node }) => ring.indexOf(node)));
    if (replicas === 'all') return complete.size > 0 ? [] : { db, lastDb, count: SLOT_COUNT };
    let count = 0;
    for (let slot = 0; slot < SLOT_COUNT; slot++)
      if (!ring.replicasOf(slot, replicas).some(index => complete.has(index))) count++;
    return count === 0 ? [] : { db, lastDb, count };
  });
}
