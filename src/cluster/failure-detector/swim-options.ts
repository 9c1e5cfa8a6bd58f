/** The parameters of SWIM and Lifeguard. */
export interface SwimTimings {
  /** How often `tick` is called. If much more time passes between two ticks, this node has stalled. */
  readonly tickIntervalMs: number;
  /** The protocol period T′: how long a probe may take, indirect probes included, before its target is suspected. */
  readonly probeIntervalMs: number;
  /** The probes started per period, at even intervals; also the limit on probes in flight. */
  readonly probesPerInterval: number;
  /** The wait for a direct ack before probing indirectly. Above the round trip, and below half the period. */
  readonly probeTimeoutMs: number;
  /** k: the number of helpers in an indirect probe. */
  readonly indirectProbes: number;
  /** The interval of dedicated gossip messages, while there are rumors. */
  readonly gossipIntervalMs: number;
  /** The number of members gossiped to per interval. */
  readonly gossipFanout: number;
  /** The limit on rumors per message. */
  readonly maxRumors: number;
  /** λ: each rumor is retransmitted λ·log10(n+1) times. */
  readonly retransmitFactor: number;
  /** The interval of push-pull state exchanges with one random member. */
  readonly pushPullIntervalMs: number;
  /** The interval at which one dead or unknown member is sent a digest, in case it is actually alive. */
  readonly lostProbeIntervalMs: number;
  /** The longest pause of a healthy member (garbage collection, a migrated machine) that must not make it dead. */
  readonly stallToleranceMs: number;
  /** How many confirmations bring a suspicion's timeout from its maximum to its minimum. */
  readonly confirmations: number;
  /** β: a suspicion's maximum timeout as a multiple of its minimum (Lifeguard). */
  readonly maxSuspicionFactor: number;
  /** The highest local health score. */
  readonly maxHealthScore: number;
  /** The maximum skew from the members' median clock. Beyond it this node stops coordinating writes. */
  readonly maxClockDriftMs: number;
}

/**
 * For a local network. The values are those of memberlist's `DefaultLANConfig`, except for faster failure detection:
 * - the probe timeout is shorter
 * - gossip is twice as frequent
 * - the minimum suspicion timeout follows from the longest pause to tolerate. A multiple of log10(n) is too short for 3
 *   nodes or too long for 100
 * - four probes start per period, so that one of them soon hits a failed member (decision 0012)
 */
export const LAN_TIMINGS: SwimTimings = {
  tickIntervalMs: 100,
  probeIntervalMs: 1_000,
  probesPerInterval: 4,
  probeTimeoutMs: 400,
  indirectProbes: 3,
  gossipIntervalMs: 100,
  gossipFanout: 3,
  maxRumors: 8,
  retransmitFactor: 4,
  pushPullIntervalMs: 30_000,
  lostProbeIntervalMs: 5_000,
  stallToleranceMs: 3_500,
  confirmations: 3,
  maxSuspicionFactor: 6,
  maxHealthScore: 8,
  maxClockDriftMs: 2_000,
};

/** λ·log10(n+1), rounded up: how often a node transmits each rumor (memberlist's `retransmitLimit`). */
export function retransmitLimit(timings: SwimTimings, members: number): number {
  return Math.max(1, Math.ceil(timings.retransmitFactor * Math.log10(members + 1)));
}

/**
 * The minimum time from a suspicion to a death, in ms. A pause that began with the unanswered ping has lasted one probe
 * interval when the suspicion begins. After the pause the refutation needs some rounds of gossip to reach everyone: the
 * logarithm to the base (fanout + 1), and two more for lost messages and receivers that already know.
 */
export function minSuspicionMs(timings: SwimTimings, members: number): number {
  const rounds = 2 + Math.ceil(Math.log(Math.max(2, members)) / Math.log(timings.gossipFanout + 1));
  return timings.stallToleranceMs - timings.probeIntervalMs + timings.gossipIntervalMs * rounds;
}

/**
 * How long a clock sample is valid, in ms: two full rounds of probes, in which each reachable member is seen again, but
 * at least three periods, in which a probe may be lost.
 */
export function freshClockMs({ probeIntervalMs, probesPerInterval }: SwimTimings, members: number): number {
  return Math.max(3, (2 * members) / probesPerInterval) * probeIntervalMs;
}
