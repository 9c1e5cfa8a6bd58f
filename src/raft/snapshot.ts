import { Configuration, type MemberId } from './configuration.ts';
import type { Position } from './entry.ts';

/** A snapshot's position and configuration: the state after the entry at this position (§7). */
export interface SnapshotMeta extends Position {
  readonly configuration: Configuration;
}

/** A part of a snapshot's bytes. */
export interface ChunkData {
  readonly data: Uint8Array;
  readonly isLast: boolean;
}

/** The member's durable snapshots, which the caller stores. Only the newest has to be kept. */
export interface SnapshotReader {
  /**
   * Up to `maxBytes` of the snapshot at `index`, starting at byte `offset`; undefined if that snapshot is not available
   * (any more).
   *
   * @param to the member that gets it.
   */
  read(index: number, offset: number, maxBytes: number, to: MemberId): ChunkData | undefined;
}

/** A chunk to append to the incoming snapshot on disk. */
export interface SnapshotChunk extends ChunkData {
  readonly snapshot: SnapshotMeta;
  readonly offset: number;
}

/** The term before a group's first election. */
export const BOOTSTRAP_TERM = 1;
export const BOOTSTRAP_INDEX = 1;

/**
 * The snapshot that all initial members of a group start with, together with the state machine's initial state. Its
 * index is 1, not 0, so that the empty log of a later member never matches it: the new member learns the configuration
 * from this snapshot or a later one.
 */
export function bootstrapSnapshot(configuration: Configuration): SnapshotMeta {
  return { index: BOOTSTRAP_INDEX, term: BOOTSTRAP_TERM, configuration };
}

/** What a member starts with when it joins an existing group: no log and no configuration. */
export const EMPTY_SNAPSHOT: SnapshotMeta = { index: 0, term: 0, configuration: new Configuration([]) };
