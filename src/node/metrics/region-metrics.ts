import { regionOf } from '../../lib/region.ts';
import type { RemoteRegion } from '../../lib/remote-regions.ts';
import type { Metric, Sample } from './metric.ts';
import type { Scrape } from './scrape.ts';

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
  {
    type: 'gauge',
    name: 'region_members',
    labels: ['peer_region'],
    help: 'Members of the other region.',
    read: eachRegion(({ members }) => members),
  },
  {
    type: 'gauge',
    name: 'region_members_reachable',
    labels: ['peer_region'],
    help: 'Members of the other region that this node reaches; 0 while it is away.',
    read: eachRegion(({ reachable }) => reachable),
  },
  {
    type: 'gauge',
    name: 'region_round_trip_seconds',
    labels: ['peer_region'],
    help: "Round-trip time to the region's slowest reachable member.",
    read: eachRegion(({ roundTripMs }) => secondsOf(roundTripMs)),
  },
  {
    type: 'gauge',
    name: 'region_lag_seconds',
    labels: ['peer_region'],
    help: "How far back a member of the region may lack this node's writes.",
    read: eachRegion(({ lagMs }) => secondsOf(lagMs)),
  },
  {
    type: 'gauge',
    name: 'region_hints',
    labels: ['peer_region'],
    help: 'Pending hints for members of the region.',
    read: eachRegion(({ hints }) => hints),
  },
  {
    type: 'gauge',
    name: 'region_tombstones',
    labels: ['peer_region'],
    help: 'Tombstones that cannot be collected until members of the region return.',
    read: eachRegion(({ tombstones }) => tombstones),
  },
  {
    type: 'gauge',
    name: 'region_tombstone_bytes',
    labels: ['peer_region'],
    help: 'Memory used by the tombstones that wait for the region.',
    read: eachRegion(({ tombstoneBytes }) => tombstoneBytes),
  },
];

function eachRegion(read: (region: RemoteRegion) => number | undefined): (from: Scrape) => readonly Sample<number>[] {
  return ({ regions }) =>
    regions.flatMap(region => {
      const value = read(region);
      return value === undefined ? [] : [[value, region.name] as const];
    });
}

function secondsOf(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1000;
}
