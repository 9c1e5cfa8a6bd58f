import { runAllSteps } from '../../../lib/steps.ts';
import { Placement } from '../../../placement/placement.ts';
import { RecordStore } from '../../../store/record-store.ts';
import { ConflictJournal } from '../../../store/records/conflict-journal.ts';
import type { EngineHost } from '../../engine-host.ts';
import type { KeyspacePolicy } from '../../policy.ts';
import { Keyspace } from './keyspace.ts';

export interface KeyspacesOptions {
  readonly keyspaces: readonly KeyspacePolicy[];
  /** The memory limit of each keyspace's conflict journal. */
  readonly conflictJournalBytes: number;
}

/** Makes empty keyspaces, by database number. Those with the same N share their placement. */
export function makeKeyspaces(
  { keyspaces, conflictJournalBytes }: KeyspacesOptions,
  host: EngineHost,
): ReadonlyMap<number, Keyspace> {
  const { members, hashKey, actors, commandFailed } = host;
  const placements = new Map<number | 'all', Placement>();
  const make = (policy: KeyspacePolicy): Keyspace => {
    const { replicas } = policy;
    const placement = placements.get(replicas) ?? runAllSteps(Placement.make(members.rings, replicas));
    placements.set(replicas, placement);
    const conflicts = new ConflictJournal(conflictJournalBytes);
    const store = new RecordStore({ actors, hashKey, conflicts });
    return new Keyspace(policy, store, placement, conflicts, host.durabilityOf(policy.durability), commandFailed, () =>
      host.allSupport('generations'),
    );
  };
  return new Map(keyspaces.map(policy => [policy.db, make(policy)]));
}
