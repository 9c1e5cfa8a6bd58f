import type { Peer } from '../../cluster/peers/peer.ts';
import { LeaderlessEngine } from '../../dynamo/leaderless-engine.ts';
import { MirrorEngine } from '../../mirror/mirror-engine.ts';
import type { Node } from '../../node/node.ts';
import type { CrdtCollections } from '../../records/crdt/crdt-collections.ts';
import type { RecordStore } from '../../storage/record-store.ts';

/** A node's replica of a leaderless or mirror keyspace, for checkers that inspect its store. */
export interface StoredKeyspace {
  readonly store: RecordStore;
  readonly collections: CrdtCollections;
  /** Mirror keyspaces only: all members have received every write up to this timestamp. */
  readonly stableUpTo?: number;
  /** Mirror keyspaces only: the store has a part of a delta, and serves no client. */
  readonly hasPartialDelta?: boolean;
  /** Mirror keyspaces only: the node is still copying the keys from another. */
  readonly isLoading?: boolean;
  readonly placement: {
    readonly replicaCount: number;
    ownsSlot(slot: number): boolean;
    replicasOf(slot: number): readonly Peer[];
  };
}

/** Undefined if the node is not in a cluster yet, or has no such keyspace. */
export function storedKeyspace(node: Node, db: number): StoredKeyspace | undefined {
  return leaderlessOf(node)?.keyspaces.get(db) ?? mirrorOf(node, db);
}

/** Every member has every key. */
function mirrorOf({ cluster }: Node, db: number): StoredKeyspace | undefined {
  const engine = cluster?.engines.find(engine => engine instanceof MirrorEngine);
  const database = engine?.databases.get(db);
  if (database === undefined) return undefined;
  const { peers } = cluster!;
  const placement = { replicaCount: peers.length, ownsSlot: () => true, replicasOf: () => peers };
  const { store, collections, stableUpTo, isComplete } = database.keyspace;
  return {
    store,
    collections,
    stableUpTo,
    hasPartialDelta: !isComplete || database.isMerging,
    isLoading: !isComplete,
    placement,
  };
}

/** The engine of a member's eventual and quorum keyspaces, for checkers that inspect its stores. */
export function leaderlessOf({ cluster }: Node): LeaderlessEngine | undefined {
  return cluster?.engines.find(engine => engine instanceof LeaderlessEngine);
}
