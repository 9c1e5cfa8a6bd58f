import type { Peer } from '../cluster/peers/peer.ts';
import { PER_SLICE } from '../lib/time-slices.ts';
import type { RecordStore } from '../storage/record-store.ts';

/** A keyspace's eviction on this node, as the rest of the node sees it. */
export interface Eviction {
  /** Whether this node can free memory by evicting. If so, a write is accepted even at the memory limit. */
  readonly canEvict: boolean;
  /** Whether this node evicts nothing for now, even if `canEvict`, because it must first catch up. */
  readonly isPaused?: boolean;
  /**
   * Whether a client's command that may add data must wait before it starts.
   *
   * @param resume is then called once, when the command should be tried again.
   */
  delaysWrite?(resume: () => void): boolean;
  /** The keys that were evicted since this process started. */
  readonly evictedKeys: number;
  /** One for each shard. */
  readonly hitCounters: readonly HitCounters[];
}

export interface HitCounters {
  /** The stores that hold the hit counters. An index has the same meaning on all nodes. */
  readonly stores: readonly (RecordStore | undefined)[];
  /** The nodes that may choose victims in the slot, and so need to know its hits. May include this node. */
  evictorsOf(slot: number): readonly Peer[];
}

/**
 * The victims that one step chooses beyond those that offset new writes: a few milliseconds of work. So eviction keeps
 * pace with any write rate, but works off a lowered limit gradually.
 */
export const VICTIMS_PER_STEP = PER_SLICE.commands;
