import type { Actors } from '../cluster/clocks/actors.ts';
import { wallMsOf } from '../cluster/clocks/hybrid-clock.ts';
import type { ExplainSubject, ReplicaConflict, ReplicaVersion } from '../commands/ports/replication.ts';
import type { Clock } from '../lib/ports/clock.ts';
import type { NodeName } from '../lib/ports/outbox.ts';
import { slotOf } from '../protocol/redis/slots.ts';
import type { ConflictJournal } from '../storage/records/conflict-journal.ts';
import { NEVER } from '../storage/records/record.ts';
import type { StringsAndCollections } from './crdt/all-keys.ts';
import { pendingExpiryOf } from './crdt/expiry-crdt.ts';
import { fieldIn, typeOfName } from './crdt/field-names.ts';

/** The limit on the values of conflicting versions in one replica's response. */
const MAX_CONFLICT_BYTES = 1 << 20;

interface VersionHost {
  readonly self: { readonly name: NodeName };
  readonly clock: Clock;
  readonly actors: Actors;
}

/** Describes a node's record of a key, for `COTERIE EXPLAIN` and `COTERIE CONFLICTS`. */
export function describeVersion(
  { store, collections, conflicts }: StringsAndCollections & { readonly conflicts: ConflictJournal },
  key: Uint8Array,
  what: ExplainSubject,
  { self, clock, actors }: VersionHost,
): Omit<ReplicaVersion, 'refilling'> {
  const node = self.name;
  const lost = what === 'conflicts' ? { conflicts: conflictsOf(key, conflicts, actors) } : {};
  const ref = store.find(slotOf(key), store.hashOf(key), key);
  const isString = ref !== 0 && store.records.isLive(ref, clock.wallMs());
  const { stats, visible, nowMs } = collections.stateOf(key, clock.wallMs());
  if (stats !== undefined && !isString) {
    const expiryAtMs = pendingExpiryOf(stats, nowMs);
    return {
      node,
      status: visible.type === undefined ? 'tombstone' : 'value',
      digest: stats.digest.map(word => word.toString(16).padStart(8, '0')).join(''),
      writtenMs: wallMsOf(stats.newest),
      ...(visible.type !== undefined && { type: visible.type, elements: visible.size }),
      ...(expiryAtMs !== NEVER && { expiryAtMs }),
      ...lost,
    };
  }
  if (ref === 0) return { node, status: 'absent', ...lost };
  const { dot, vector } = store.records.read(ref);
  const expiryAtMs = store.records.expiryAtMs(ref);
  return {
    node,
    status: isString ? 'value' : 'tombstone',
    dot: actors.dotText(dot),
    writtenMs: wallMsOf(dot.stamp),
    length: store.records.valueLength(ref),
    vector: [...vector].map(([actor, stamp]) => actors.dotText({ actor, stamp })),
    ...(expiryAtMs !== NEVER && { expiryAtMs }),
    ...lost,
  };
}

function conflictsOf(key: Uint8Array, conflicts: ConflictJournal, actors: Actors): readonly ReplicaConflict[] {
  let bytes = 0;
  return conflicts.of(key).map(({ name, dot, value }) => {
    bytes += value?.length ?? 0;
    return {
      dot: actors.dotText(dot),
      writtenMs: wallMsOf(dot.stamp),
      ...(name !== undefined && typeOfName(name) !== undefined && { field: fieldIn(name) }),
      ...(value !== undefined && { length: value.length }),
      ...(value !== undefined && bytes <= MAX_CONFLICT_BYTES && { value }),
    };
  });
}
