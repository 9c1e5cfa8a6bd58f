import { regionOf } from '../../lib/region.ts';
import type { RemoteRegion } from '../../lib/remote-regions.ts';
import type { Metric } from './metric.ts';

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
