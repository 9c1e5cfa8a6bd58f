import { Actors } from '../../cluster/clocks/actors.ts';
import { RecordReader } from '../../engine-host/record-table.ts';
import { SlotCoverage, type SlotHolder } from '../../strong/keyspace/snapshot/slot-coverage.ts';
import { compareGenerations } from '../../strong/machine/generation.ts';
import {
  decodeMap,
  FIRST_MAP,
  ownerOf,
  runsOf,
  type ShardMap,
  type SlotRange,
  splitByServer,
} from '../../strong/machine/shards/shard-map.ts';
import { MAP_KEY } from '../../strong/machine/shards/shard-state.ts';
import { INTERNAL_INDEX } from '../../types/dataset/databases.ts';
import { type Backup, type StoredReplica, stateKeyOf } from './backup.ts';

/** One backup's replica of a shard. */
export interface StrongSource extends StoredReplica, SlotHolder {
  readonly backup: Backup;
}

/** The source of each slot, by the first database of its keyspace. */
export type StrongSources = ReadonlyMap<number, SlotCoverage<StrongSource>>;

/**
 * Chooses the latest replica of each slot. A slot is read entirely from that one: merging snapshots of different ages
 * key by key would resurrect deleted keys.
 *
 * @param others backups of other times, which count only for the listed shards, and only if they are ahead. A shard is
 * named by the disk key of its state, in hex.
 * @throws BackupError
 */
export async function chooseSources(
  backups: readonly Backup[],
  others: ReadonlyMap<Backup, readonly string[]> = new Map(),
): Promise<StrongSources> {
  const candidates = new Map<number, StrongSource[]>();
  const latestMaps = new Map<number, ShardMap>();
  for (const backup of [...backups, ...others.keys()]) {
    const [nodeMaps, isOther] = [backup.shardMaps(), others.has(backup)];
    for (const [db, map] of nodeMaps) {
      candidates.getOrInsertComputed(db, () => []);
      if (map.version > (latestMaps.get(db)?.version ?? -1)) latestMaps.set(db, map);
    }
    for (const replica of await backup.strongReplicas()) {
      const sources = candidates.getOrInsertComputed(replica.db, () => []);
      if (others.get(backup)?.includes(Buffer.from(stateKeyOf(replica)).toString('hex')) === false) continue;
      if (isOther && sources.some(source => source.shard === replica.shard && !isAhead(replica, source))) continue;
      const [map, nodeMap] = [adoptedMap(backup, replica), (isOther ? latestMaps : nodeMaps).get(replica.db)];
      // A new member is empty until its first snapshot.
      if (map === undefined || (nodeMap !== undefined && replica.state.applied === 0)) continue;
      sources.push({ ...replica, backup, mapVersion: map.version, slots: currentSlots(replica, map, nodeMap ?? map) });
    }
  }
  return new Map([...candidates].map(([db, sources]) => [db, new SlotCoverage(oldestFirst(sources))]));
}

function isAhead({ state }: StoredReplica, { state: other }: StoredReplica): boolean {
  return (compareGenerations(state.generation, other.generation) || state.applied - other.applied) > 0;
}

/** A value of the replica's `ShardState`. */
export function internalValue(backup: Backup, replica: StoredReplica, key: Buffer): Uint8Array | 'damaged' | undefined {
  const position = replica.state.placements.findIndex(({ dbIndex }) => dbIndex === INTERNAL_INDEX);
  const stored = position < 0 ? undefined : backup.strongRecord(replica, position, key);
  return typeof stored === 'object' ? new RecordReader(new Actors()).record(Buffer.from(stored)).value! : stored;
}

/** @returns undefined if it is damaged. */
function adoptedMap(backup: Backup, replica: StoredReplica): ShardMap | undefined {
  const stored = internalValue(backup, replica, MAP_KEY);
  if (stored === undefined) return FIRST_MAP;
  if (stored !== 'damaged') return decodeMap(stored);
  backup.reportUnreadable(replica);
  return undefined;
}

/**
 * A replica that lags may have very old keys of slots that have long moved on, as the map of its node shows. Slots that
 * it has frozen for the latest transfer are current.
 */
function currentSlots({ shard }: StoredReplica, adopted: ShardMap, nodeMap: ShardMap): readonly SlotRange[] {
  const owned = runsOf(adopted, shard);
  if (nodeMap.version <= adopted.version + 1) return owned;
  return owned
    .flatMap(run => [...splitByServer(nodeMap, run)])
    .filter(({ first }) => ownerOf(nodeMap, first) === shard);
}

/** Leaves out the earlier generations of a shard: a new one discards what only the lost voters had. */
function oldestFirst(sources: readonly StrongSource[]): readonly StrongSource[] {
  const isSuperseded = ({ shard, state }: StrongSource): boolean =>
    sources.some(other => other.shard === shard && compareGenerations(other.state.generation, state.generation) > 0);
  return sources
    .filter(source => !isSuperseded(source))
    .sort((a, b) => b.state.applied - a.state.applied)
    .reverse();
}
