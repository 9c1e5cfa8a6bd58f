import { type RemoteMember, type RemoteRegion, remoteRegionsOf } from '../../lib/remote-regions.ts';
import type { NodeEntry } from '../../tools/redis-client/node-list.ts';
import { formatTable } from '../table.ts';

const COLUMNS = [
  'region',
  'status',
  'reachable',
  'round-trip-ms',
  'lag-seconds',
  'hints',
  'tombstones',
  'tombstone-bytes',
];

/** The regions other than the queried node's, from its reply to `COTERIE NODES`. */
export function remoteRegionsIn(nodes: readonly NodeEntry[]): readonly RemoteRegion[] {
  return remoteRegionsOf(nodes.filter(node => node.has('reachable')).map(toRemoteMember));
}

export function formatRegions(regions: readonly RemoteRegion[]): string {
  const rows = regions.map(({ name, members, reachable, roundTripMs, lagMs, hints, tombstones, tombstoneBytes }) => [
    name,
    reachable === 0 ? 'away' : reachable < members ? 'degraded' : 'reachable',
    `${reachable}/${members}`,
    `${roundTripMs ?? '-'}`,
    lagMs === undefined ? '-' : (lagMs / 1000).toFixed(1),
    ...[hints, tombstones, tombstoneBytes].map(String),
  ]);
  return formatTable(COLUMNS, rows);
}

function toRemoteMember(node: NodeEntry): RemoteMember {
  const number = (field: string): number | undefined =>
    /^\d+$/.test(node.get(field) ?? '') ? Number(node.get(field)) : undefined;
  return {
    name: node.get('name') ?? '',
    region: node.get('region') ?? '',
    isReachable: node.get('reachable') === 'yes',
    roundTripMs: number('round-trip-ms'),
    lagMs: number('lag-ms'),
    hints: number('hints') ?? 0,
    tombstones: number('tombstones') ?? 0,
    tombstoneBytes: number('tombstone-bytes') ?? 0,
  };
}
