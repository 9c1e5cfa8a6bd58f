import type { BusAddress, NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { type InRegion, inRegion } from '../../lib/region.ts';

/** An entry of the member list. It determines the node's tokens on the ring, and the addresses to try first. */
export interface ClusterMember extends InRegion {
  readonly name: NodeName;
  /** The name that the member's tokens are hashed from: its own, or the `place` of the member that it replaced. */
  readonly place: string;
  /** The epoch at which the join was committed; 1 for bootstrap members. */
  readonly joinedAt: number;
  readonly zone: string;
  readonly weight: number;
  readonly bus: BusAddress;
  readonly client: BusAddress;
}

/** The cluster size limit. It also bounds every list in membership messages. */
export const MAX_MEMBERS = 1_024;

export function clusterMember(identity: PeerIdentity): ClusterMember {
  const { name, region, zone, weight, bus, client } = identity;
  return { name, place: name, joinedAt: 1, ...inRegion(region), zone, weight, bus, client };
}

export function isSameAddress(a: BusAddress, b: BusAddress): boolean {
  return a.host === b.host && a.port === b.port;
}

/** Orders names by UTF-16 code units, not by locale, so that all nodes agree. */
export function compareNames(a: NodeName, b: NodeName): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
