import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { ClusterMember } from '../topology/cluster.ts';

/** `unknown`: in the member list, but not heard of yet. */
export type MemberStatus = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown';

/**
 * One node's view of a member. States are totally ordered by (boot number, actor, incarnation, status), and a node keeps
 * the greatest that it has received. So rumors may be reordered or duplicated.
 *
 * - *boot number*: orders the processes of one name. It is the start time in ms, or one more than that of the last
 *   process on the disk (`firstBootNumber`). Only the process itself raises it, above a predecessor's in case the clock
 *   was stepped back; never above a successor's. The actor breaks ties.
 * - *incarnation number*: raised only by the process itself, to refute a suspicion, to leave, or to announce new
 *   addresses, zone, weight or condition. All fields but the status are a function of (boot number, actor, incarnation).
 * - *status*: with all of these equal, alive < suspect < dead < left (SWIM §4.2).
 */
export interface MemberState {
  readonly name: NodeName;
  /** Empty while unknown, unless this node's disk remembers the last process of this name. */
  readonly actor: string;
  /** 0 where `actor` is empty. */
  readonly bootNumber: number;
  readonly incarnation: number;
  readonly status: MemberStatus;
  /** As advertised by the member; while it is unknown, from the member list. */
  readonly identity: PeerIdentity;
  /** The member lost its data. It counts towards no read quorum until it has rebuilt the data from other replicas. */
  readonly rebuilding: boolean;
  /** The member has found its wall clock to be skewed, so it coordinates no writes. */
  readonly clockOff: boolean;
}

export type Condition = Pick<MemberState, 'rebuilding' | 'clockOff'>;

/** The order of the statuses, and their numbers in messages. */
export const STATUS_RANK = { unknown: -1, alive: 0, suspect: 1, dead: 2, left: 3 } as const satisfies Record<
  MemberStatus,
  number
>;

/** Positive if `a` is the greater state, 0 if they are equal. */
export function compareMembers(a: MemberState, b: MemberState): number {
  return (
    a.bootNumber - b.bootNumber ||
    (a.actor < b.actor ? -1 : a.actor > b.actor ? 1 : 0) ||
    a.incarnation - b.incarnation ||
    STATUS_RANK[a.status] - STATUS_RANK[b.status]
  );
}

/** Identifies a process of a member. */
export type ProcessIncarnation = Pick<MemberState, 'actor' | 'bootNumber'>;

/** The initial state of a member. It is lower than any other, except the states of processes before `lastProcess`. */
export function unknownMember(
  member: ClusterMember,
  clusterId: string,
  lastProcess: ProcessIncarnation = NO_PROCESS,
): MemberState {
  const { name, zone, weight, bus, client } = member;
  const identity = { name, zone, weight, bus, client, actor: lastProcess.actor, clusterId };
  const condition: Condition = { rebuilding: false, clockOff: false };
  return { name, ...lastProcess, incarnation: 0, status: 'unknown', identity, ...condition };
}

const NO_PROCESS: ProcessIncarnation = { actor: '', bootNumber: 0 };

export type MembershipEventType = MemberStatusEvent | 'restarted' | 'changed' | 'superseded';
type MemberStatusEvent = Exclude<MemberStatus, 'unknown'>;

/**
 * A change of another member's state.
 * - `alive`, `suspect`, `dead`, `left`: its new status.
 * - `restarted`: it runs as a new process, which is alive unless an event with another status follows at once.
 * - `changed`: the same process and status, but a new address, zone, weight or condition.
 * - `superseded`: a later process has taken this node's own name, so this one must exit. May repeat until it does.
 */
export interface MembershipEvent {
  readonly type: MembershipEventType;
  readonly member: MemberState;
  readonly nowMs: number;
}

/** The events that lead from `before` to `after`, in order. */
export function eventsBetween(before: MemberState, after: MemberState): MembershipEventType[] {
  if (after.status === 'unknown') return [];
  if (before.status !== 'unknown' && before.actor !== after.actor)
    return after.status === 'alive' ? ['restarted'] : ['restarted', after.status];
  if (before.status !== after.status) return [after.status];
  return hasSameDetails(before, after) ? [] : ['changed'];
}

function hasSameDetails(a: MemberState, b: MemberState): boolean {
  return (
    a.rebuilding === b.rebuilding &&
    a.clockOff === b.clockOff &&
    a.identity.zone === b.identity.zone &&
    a.identity.weight === b.identity.weight &&
    a.identity.bus.host === b.identity.bus.host &&
    a.identity.bus.port === b.identity.bus.port &&
    a.identity.client.host === b.identity.client.host &&
    a.identity.client.port === b.identity.client.port
  );
}
