import type { ServerNode } from '../../commands/ports/cluster.ts';
import { inRegion } from '../../lib/region.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import type { Report } from '../messages/report-messages.ts';
import type { Node } from '../node.ts';
import type { ReportState } from '../reporting/reports.ts';
import type { NodeView } from '../reporting/views.ts';

/** An older report is stale. Pages poll every 2 s, so a member may be one second late. */
const STALE_AFTER_MS = 3_000;
/** A member that has just joined or started may miss a request. */
const GRACE_MS = 1_500;

/** A member with its last report. */
export interface Member {
  readonly view: NodeView;
  readonly last: Report | undefined;
  /** The last report, unless it is stale. */
  readonly current: Report | undefined;
}

/** Combines SWIM's view of the members with their own reports. */
export function membersOf({ server, reports }: Node): readonly Member[] {
  const nowMs = server.monotonicMs();
  return server.membership.nodes(server.keyspaces()[0]!.db).map(node => {
    const { name, zone, client, bus, version, ring } = node;
    const state = reports.stateOf(name);
    const { report, ageMs } = state;
    const contact = contactOf(node, state);
    const view: NodeView = {
      name,
      ...inRegion(node.region),
      zone,
      client,
      bus,
      version,
      contact,
      awayForMs: reports.problemDurations.msSince(`away ${name}`, nowMs),
      isHeldDown: node.heldDown,
      isRebuilding: node.refilling,
      isClockOff: node.clockOff,
      clockOffForMs: reports.problemDurations.msSince(`clock ${name}`, nowMs),
      ring,
      primaryShare: node.primarySlots / SLOT_COUNT,
      health: report?.health,
      reportAgeMs: ageMs,
    };
    return { view, last: report, current: contact === 'reports' ? report : undefined };
  });
}

function contactOf({ status, linked }: ServerNode, state: ReportState): NodeView['contact'] {
  const { ageMs = Number.POSITIVE_INFINITY, unansweredForMs = 0 } = state;
  if (status === 'dead' || status === 'left') return 'down';
  if (!linked) return status === 'alive' ? 'unlinked' : 'down';
  if (ageMs <= STALE_AFTER_MS) return 'reports';
  if (status === 'suspect') return 'silent';
  return unansweredForMs < GRACE_MS ? 'awaited' : 'silent';
}
