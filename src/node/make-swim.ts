import type { MembershipEvent } from '../membership/swim/member.ts';
import type { ProcessStart } from '../membership/swim/member-table.ts';
import { Swim } from '../membership/swim/swim.ts';
import type { SwimMessage } from '../membership/swim/swim-messages.ts';
import type { NodeName, PeerIdentity } from '../ports/outbox.ts';
import { allMembers, type Topology } from '../topology/topology.ts';
import type { NodeOptions, NodePorts } from './node-options.ts';

/** The interval of SWIM's ticks. */
export const MEMBERSHIP_TICK_MS = 100;

/** Creates a member's SWIM instance. SWIM measures clock skew, so it gets the machine's clock, uncorrected. */
export function makeSwim(
  self: PeerIdentity,
  start: ProcessStart,
  topology: Topology,
  { maxClockDriftMs, membership }: NodeOptions,
  { random, clock }: NodePorts,
  ports: {
    /** This node's latest HLC timestamp, in Unix milliseconds. */
    latestMs(): number;
    send(to: NodeName, message: SwimMessage): boolean;
    event(event: MembershipEvent): void;
    roundTrip(name: NodeName, ms: number): void;
  },
): Swim {
  const timings = { tickIntervalMs: MEMBERSHIP_TICK_MS, maxClockDriftMs, ...membership };
  return new Swim(
    { self, start, members: allMembers(topology), timings },
    { random, wallMs: () => clock.wallMs(), ...ports },
  );
}
