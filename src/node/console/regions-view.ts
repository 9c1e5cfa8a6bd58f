import { regionOf } from '../../lib/region.ts';
import { maxKnown, remoteRegionsOf } from '../../lib/remote-regions.ts';
import { sum } from '../../lib/sum.ts';
import type { Member } from './member-view.ts';
import type { ConsoleNode } from './reports.ts';
import type { RegionsView } from './views.ts';

/** Replication from this node's region to each other one. Undefined if there is no other. */
export function regionsViewOf({ server }: ConsoleNode, members: readonly Member[]): RegionsView | undefined {
  const own = regionOf(server.membership.self);
  const reports = members.filter(({ view }) => regionOf(view) === own).flatMap(({ current }) => current?.regions ?? []);
  const others = remoteRegionsOf(server.remoteMembers()).map(region => {
    const reported = reports.filter(({ name }) => name === region.name);
    return {
      ...region,
      lagMs: maxKnown(reported.map(({ lagMs }) => lagMs)),
      hints: sum(reported.map(({ hints }) => hints)),
      tombstones: sum(reported.map(({ tombstones }) => tombstones)),
      tombstoneBytes: sum(reported.map(({ tombstoneBytes }) => tombstoneBytes)),
    };
  });
  return others.length === 0 ? undefined : { own, others };
}
