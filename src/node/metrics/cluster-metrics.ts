import type { MemberStatus } from '../../cluster/failure-detector/member.ts';
import type { ServerMoves } from '../../commands/ports/cluster.ts';
import { regionOf } from '../../lib/region.ts';
import type { RemoteRegion } from '../../lib/remote-regions.ts';
import { fromInfo, type Metric, type Sample } from './metric.ts';
import type { Scrape } from './scrape.ts';

const STATUSES: readonly MemberStatus[] = ['alive', 'suspect', 'dead', 'left', 'unknown'];

/** The members and the ring, as this node sees them. */
export const CLUSTER_METRICS: readonly Metric[] = [
  {
    type: 'gauge',
    name: 'node_info',
    labels: ['node', 'zone', 'version', 'cluster_id'],
    help: 'Always 1.',
    read: ({ node }) => {
      const { name, zone, clusterId } = node.member.identity();
      return [[1, name, zone, node.server.version, clusterId]];
    },
  },
  {
    type: 'gauge',
    name: 'node_loading',
    help: '1 while the node loads its data or waits for a cluster.',
    read: ({ node }) => node.member.isLoading || node.cluster === undefined,
  },
  {
    type: 'gauge',
    name: 'members',
    labels: ['status'],
    help: 'Members of the cluster that are alive, suspect, dead, left or unknown.',
    read: membersByStatus,
  },
  {
    type: 'gauge',
    name: 'peer_reachable',
    labels: ['peer'],
    help: '1 if this node has a link to the member, and does not suspect it.',
    read: ({ node }) =>
      node.cluster?.peers.filter(({ isSelf }) => !isSelf).map(({ reachable, name }) => [reachable, name]),
  },
  {
    type: 'gauge',
    name: 'clock_offset_seconds',
    help: "This node's clock minus the median of the members' clocks.",
    read: ({ node }) => node.member.clockVerdict.offsetMs / 1000,
  },
  {
    type: 'gauge',
    name: 'clock_off',
    help: '1 while clock skew prevents this node from timestamping writes.',
    read: ({ node }) => node.cluster?.self.clockOff,
  },
  {
    type: 'gauge',
    name: 'ring_epoch',
    help: 'The ring epoch. Each phase of a ring change increments it.',
    read: ({ node }) => node.cluster?.topology.epoch,
  },
  {
    type: 'gauge',
    name: 'ring_changing',
    help: '1 while members join or leave.',
    read: ({ node }) => {
      const topology = node.cluster?.topology;
      return topology && (topology.change !== undefined || topology.departing.length > 0);
    },
  },
  {
    type: 'gauge',
    name: 'ring_slots_to_merge',
    help: 'Slots that this node will own, and has not merged yet.',
    read: scrape => movesOf(scrape)?.slotsToMerge ?? 0,
  },
  {
    type: 'gauge',
    name: 'ring_slots_to_hand_over',
    help: 'Slots that this node no longer owns, but still has records of.',
    read: scrape => movesOf(scrape)?.slotsToHandOver ?? 0,
  },
  fromInfo('counter', 'ring_transferred_bytes_total', 'transferBytes', 'Bytes of records transferred by ring changes.'),
  {
    type: 'gauge',
    name: 'placement_leader',
    help: '1 if this node leads the placement group, which commits ring changes.',
    read: ({ node }) => node.member.ringChanges?.agent.group.leads,
  },
  {
    type: 'gauge',
    name: 'placement_term',
    help: 'The Raft term of the placement group, on its members.',
    read: ({ node }) => node.member.ringChanges?.agent.group.raft?.term,
  },
];

function membersByStatus({ node }: Scrape): readonly Sample<number>[] | undefined {
  const all = node.cluster?.peers.map(({ name, isSelf }) =>
    isSelf ? 'alive' : (node.member.memberOf(name)?.status ?? 'unknown'),
  );
  return all && STATUSES.map(status => [all.filter(each => each === status).length, status]);
}

function movesOf({ node }: Scrape): ServerMoves | undefined {
  return node.server.movesOf(node.member.identity().name);
}

/**
 * Replication from this node to the other regions. No label is called `region`, because many Prometheus configurations
 * attach one to their targets.
 */
export const REGION_METRICS: readonly Metric[] = [
  {
    type: 'gauge',
    name: 'region_info',
    labels: ['node_region'],
    help: 'Always 1, in a cluster with several regions.',
    read: ({ node, regions }) => (regions.length === 0 ? undefined : [[1, regionOf(node.member.identity())]]),
  },
  perRegion('region_members', 'members', 'Members of the other region.'),
  perRegion(
    'region_members_reachable',
    'reachable',
    'Members of the other region that this node reaches; 0 while it is away.',
  ),
  perRegion('region_round_trip_seconds', 'roundTripMs', "Round-trip time to the region's slowest reachable member."),
  perRegion('region_lag_seconds', 'lagMs', "How far back a member of the region may lack this node's writes."),
  perRegion('region_hints', 'hints', 'Pending hints for members of the region.'),
  perRegion(
    'region_tombstones',
    'tombstones',
    'Tombstones that cannot be collected until members of the region return.',
  ),
  perRegion('region_tombstone_bytes', 'tombstoneBytes', 'Memory used by the tombstones that wait for the region.'),
];

/** A gauge for each other region whose field is known. A field in milliseconds is exported in seconds. */
function perRegion(name: string, field: Exclude<keyof RemoteRegion, 'name'>, help: string): Metric {
  const divisor = field.endsWith('Ms') ? 1000 : 1;
  return {
    type: 'gauge',
    name,
    labels: ['peer_region'],
    help,
    read: ({ regions }) =>
      regions.flatMap(region => {
        const value = region[field];
        return value === undefined ? [] : [[value / divisor, region.name] as const];
      }),
  };
}
