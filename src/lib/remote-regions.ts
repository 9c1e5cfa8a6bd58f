import { sum } from './sum.ts';

/** The state of replication from one node to a member of another region, or to a whole region. */
export interface RemoteState {
  /** Undefined while unreachable, and before the first sample. */
  readonly roundTripMs: number | undefined;
  /** How far back writes of eventual and quorum keyspaces may be missing there. Undefined if no slot is shared. */
  readonly lagMs: number | undefined;
  readonly hints: number;
  /** The node's tombstones, if they cannot be collected before a member there returns; otherwise 0. */
  readonly tombstones: number;
  readonly tombstoneBytes: number;
}

export interface RemoteMember extends RemoteState {
  readonly name: string;
  readonly region: string;
  readonly isReachable: boolean;
}

/** A region is *away* while none of its members is reachable. */
export interface RemoteRegion extends RemoteState {
  readonly name: string;
  readonly members: number;
  readonly reachable: number;
}

/** Summarizes members by region, sorted by name. A region has the round-trip time and lag of its worst member. */
export function remoteRegionsOf(all: readonly RemoteMember[]): readonly RemoteRegion[] {
  const regions = Array.from(
    Map.groupBy(all, ({ region }) => region),
    ([name, members]) => ({
      name,
      members: members.length,
      reachable: members.filter(({ isReachable }) => isReachable).length,
      roundTripMs: maxKnown(members.map(({ roundTripMs }) => roundTripMs)),
      lagMs: maxKnown(members.map(({ lagMs }) => lagMs)),
      hints: sum(members.map(({ hints }) => hints)),
      // The same tombstones wait for every member that is down.
      tombstones: Math.max(...members.map(({ tombstones }) => tombstones)),
      tombstoneBytes: Math.max(...members.map(({ tombstoneBytes }) => tombstoneBytes)),
    }),
  );
  return regions.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The greatest defined value, if there is one. */
export function maxKnown(values: readonly (number | undefined)[]): number | undefined {
  const known = values.filter(value => value !== undefined);
  return known.length === 0 ? undefined : Math.max(...known);
}
