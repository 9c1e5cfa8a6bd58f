import type { MemberId } from './configuration.ts';
import type { LeaderContext } from './leader-context.ts';
import { DRIFT_FACTOR, LEASE_MS, type Lease } from './lease.ts';
import type { LeaseRequest, MessageOf } from './messages.ts';

/** A follower that takes longer to acknowledge entries is slow, and gets no lease for `BARRED_MS`, which outlasts one. */
const MAX_LAG_MS = 300;
const BARRED_MS = 2_000;

/** How long `suspend` lasts. Its callers repeat it at every tick, so a pause of the process must not end it. */
const SUSPENDED_TICKS = 5;

/** A follower that has requested a lease. All times are by `Lease.waiterMs`. */
interface Holder {
  /** Commits wait for it until then. */
  untilMs: number;
  requestedMs: number;
  /** It earns the next renewal by acknowledging this index, which was the leader's last at `dueSinceMs`. */
  dueIndex: number;
  dueSinceMs: number;
  barredUntilMs: number;
}

/** The leader's part in read leases: it collects promises, and grants leases to followers. `lease.ts` has the rules. */
export class LeaseGrants {
  readonly #context: LeaderContext;
  readonly #lease: Lease;
  readonly #matchOf: (member: MemberId) => number;
  /** When the last heartbeat that each member has answered with a promise was sent. */
  readonly #promises = new Map<MemberId, number>();
  readonly #holders = new Map<MemberId, Holder>();
  #suspendedTicks = 0;

  constructor(context: LeaderContext, lease: Lease, matchOf: (member: MemberId) => number) {
    this.#context = context;
    this.#lease = lease;
    this.#matchOf = matchOf;
  }

  /**
   * Call this before sending heartbeats, once an entry of the leader's term is committed.
   *
   * @returns their `sentMs`, or undefined if they are not to ask for promises.
   */
  renew(): number | undefined {
    const { id, log } = this.#context;
    if (this.#suspendedTicks > 0 || log.configurations.hasUncommitted(log.commit)) return undefined;
    const sentMs = this.#lease.holderMs();
    this.#lease.promise();
    this.#promises.set(id, sentMs);
    return sentMs;
  }

  /** Stops renewing for a while. @returns whether all leases have ended. */
  suspend(): boolean {
    this.#suspendedTicks = SUSPENDED_TICKS;
    return !this.#lease.isPromised;
  }

  tick(): void {
    if (this.#suspendedTicks > 0) this.#suspendedTicks--;
  }

  onHeartbeatReply({ from, promised, request }: MessageOf<'heartbeat-reply'>): void {
    const { latest } = this.#context.log.configurations;
    if (promised === undefined || !latest.isVoter(from)) return;
    this.#promises.set(from, Math.max(promised, this.#promiseOf(from)));
    this.#lease.extend(latest.reachedByMajority(voter => this.#promiseOf(voter)) + LEASE_MS);
    if (request !== undefined) return this.#grant(from, request);
    // Otherwise a pause in its requests would count as lag.
    const holder = this.#holders.get(from);
    if (holder !== undefined) this.#keepsUp(from, holder, this.#lease.waiterMs());
  }

  #promiseOf(voter: MemberId): number {
    return this.#promises.get(voter) ?? -Number.MAX_VALUE;
  }

  #grant(to: MemberId, request: LeaseRequest): void {
    const { log, send } = this.#context;
    const durationMs = this.#lease.remainingMs;
    const nowMs = this.#lease.waiterMs();
    const holder = this.#holderOf(to, nowMs);
    holder.requestedMs = nowMs;
    if (!this.#keepsUp(to, holder, nowMs) || durationMs <= 0) return;
    holder.untilMs = Math.max(holder.untilMs, nowMs + durationMs * DRIFT_FACTOR);
    send(to, { type: 'lease', request, durationMs, commit: log.commit });
  }

  /** A follower that has requested nothing for a while starts over. */
  #holderOf(member: MemberId, nowMs: number): Holder {
    const known = this.#holders.get(member);
    if (known !== undefined && nowMs - known.requestedMs < BARRED_MS) return known;
    const dueIndex = this.#context.log.commit;
    const holder = { untilMs: nowMs, requestedMs: nowMs, dueIndex, dueSinceMs: nowMs, barredUntilMs: nowMs };
    this.#holders.set(member, holder);
    return holder;
  }

  /** Whether the follower has earned a renewal. So a dead or slow one delays commits once, for one lease. */
  #keepsUp(member: MemberId, holder: Holder, nowMs: number): boolean {
    if (nowMs - holder.dueSinceMs > MAX_LAG_MS) holder.barredUntilMs = nowMs + BARRED_MS;
    if (this.#matchOf(member) < holder.dueIndex) return false;
    holder.dueIndex = this.#context.log.last;
    holder.dueSinceMs = nowMs;
    return nowMs >= holder.barredUntilMs;
  }

  /** The followers whose leases may be valid. */
  get holders(): readonly MemberId[] {
    const nowMs = this.#lease.waiterMs();
    const holders: MemberId[] = [];
    for (const [member, { untilMs }] of this.#holders) if (nowMs < untilMs) holders.push(member);
    return holders;
  }
}
