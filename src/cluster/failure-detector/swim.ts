import type { NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { randomBelow, randomChance } from '../../lib/random.ts';
import { regionOf } from '../../lib/region.ts';
import type { MajorityStatus } from '../clocks/majority-clock.ts';
import type { ClusterMember } from '../topology/cluster.ts';
import { ClockSkewDetector, type ClockVerdict } from './clock-skew.ts';
import { LocalHealth } from './local-health.ts';
import { eventsBetween, type MemberState, type MemberStatus, type MembershipEvent } from './member.ts';
import { MemberTable, type ProcessStart } from './member-table.ts';
import { ProbeOrder } from './probe-order.ts';
import { Prober } from './prober.ts';
import { RumorQueue } from './rumor-queue.ts';
import { asSuspicion, type Rumor, type SwimMessage } from './swim-messages.ts';
import { freshClockMs, LAN_TIMINGS, retransmitLimit, type SwimTimings } from './swim-options.ts';

export interface SwimOptions {
  /** This node, with the cluster's id. */
  readonly self: PeerIdentity;
  readonly start: ProcessStart;
  /** The cluster's member list, with or without this node. Rumors about other nodes are ignored. */
  readonly members: readonly ClusterMember[];
  /** Overrides of `LAN_TIMINGS`. */
  readonly timings?: Partial<SwimTimings>;
}

export interface SwimPorts {
  readonly random: Random;
  /** This node's wall clock, Unix ms. Acks carry it for clock skew detection. */
  wallMs(): number;
  /** The latest time that HLC timestamps may have reached, as far as this node knows; Unix ms. */
  latestMs(): number;
  /** @returns false if the message was provably not sent. */
  send(to: NodeName, message: SwimMessage): boolean;
  event(event: MembershipEvent): void;
  /** A member has acknowledged a direct ping after this time. */
  roundTrip?(name: NodeName, ms: number): void;
}

/**
 * SWIM failure detection (A. Das, I. Gupta, A. Motivala, 2002) with Lifeguard (A. Dadgar, J. Phillips, J. Currey,
 * 2018). The member list is an input: this class tracks which members are alive, and never adds or removes one.
 *
 * A node pings the members round-robin. Without an ack it has k other members ping the target. If that fails too, it
 * gossips a suspicion, which the suspect refutes with a higher incarnation number. A suspicion that times out marks the
 * member dead, which a refutation still undoes. Changes spread as rumors, piggybacked on probes and in dedicated gossip
 * messages. A node keeps the greatest state received for each member (`member.ts`), so message order does not matter,
 * and a lost message only costs time.
 *
 * Beyond the papers:
 * - A broken link, or another member's suspicion, moves a member to the front of the probe order. About
 *   3·`confirmations` random members do so per suspicion, whatever the cluster size, so it is confirmed or refuted at
 *   once.
 * - Every message to a suspect or dead member starts with that rumor (Lifeguard's buddy system).
 * - Push-pull starts with a digest, and members with equal tables exchange nothing more.
 * - A node sends its digest to a dead or unknown member every few seconds, and to members whose link comes up. So a
 *   false positive, or a healed partition, leads to a refutation.
 * - A node repeats its own state on its pings to each member until one is acknowledged. Otherwise a member that missed
 *   one rumor might, for example, keep avoiding the node as a coordinator.
 * - Acks carry the wall clock, so each node can detect its own skew (`clock-skew.ts`). Until there is a verdict, a node
 *   probes each member as soon as it hears of it.
 * - Another region's verdict that a member of this region is dead counts only as a suspicion. When a partition heals, each
 *   side holds the whole other side dead, and local quorums would fail until the refutations arrive.
 * - After a local stall, a node extends all deadlines by its length instead of suspecting others.
 *
 * All times are the caller's monotonic milliseconds.
 */
export class Swim {
  readonly #timings: SwimTimings;
  readonly #ports: SwimPorts;
  readonly #table: MemberTable;
  readonly #rumors = new RumorQueue();
  readonly #health: LocalHealth;
  readonly #order: ProbeOrder;
  /** Also round-robin, so that a rumor reaches every member once before any gets it twice. */
  readonly #gossipOrder: ProbeOrder;
  readonly #prober: Prober;
  readonly #clocks: ClockSkewDetector;
  /** The members of other regions. */
  #remote: ReadonlySet<NodeName> = new Set();
  /** The time of the last call; undefined before the first. */
  #nowMs: number | undefined;
  #nextGossipMs = 0;
  #nextPushPullMs = 0;
  #nextLostProbeMs = 0;
  /**
   * How many digests may still be sent on link up before `#allowanceEndsMs`. This bounds the replies, which may be
   * long.
   */
  #digestAllowance = 0;
  #allowanceEndsMs = 0;
  #lagCountsFromMs = 0;
  /** The sender of the current message holds a state of this node that has been refuted. */
  #isSenderOutdated = false;
  /** The members that have acknowledged a ping carrying this node's current state. */
  readonly #informed = new Set<NodeName>();
  #selfChangedMs = Number.NEGATIVE_INFINITY;
  /** Members that were corrected since the last tick. */
  readonly #corrected = new Set<NodeName>();

  constructor(options: SwimOptions, ports: SwimPorts) {
    this.#timings = { ...LAN_TIMINGS, ...options.timings };
    this.#ports = ports;
    this.#health = new LocalHealth(this.#timings.maxHealthScore);
    this.#order = new ProbeOrder(ports.random);
    this.#gossipOrder = new ProbeOrder(ports.random);
    this.#prober = new Prober(this.#timings, this.#health, this.#order, {
      mayBeAlive: name => this.#mayBeAlive(name),
      isAlive: name => this.statusOf(name) === 'alive',
      ping: (to, seq) => this.#sendPing(to, seq),
      pingRequest: (to, seq, target) =>
        this.#sendWithRumors(to, rumours => ({ type: 'ping-req', seq, target, rumours })),
      ack: (to, seq) => this.#sendAck(to, seq),
      nack: (to, seq) => ports.send(to, { type: 'nack', seq }),
      unreachable: target => this.#table.suspect(target, this.#nowMs!),
    });
    this.#clocks = new ClockSkewDetector({
      maxDriftMs: this.#timings.maxClockDriftMs,
      freshMs: members => freshClockMs(this.#timings, members),
    });
    this.#table = new MemberTable(options.self, options.start, this.#timings, {
      changed: (before, after) => this.#onChange(before, after),
      confirmed: name => this.#rumors.add(name),
      notifySuspect: name => this.#ports.send(name, { type: 'gossip', rumours: this.#rumorsAboutBoth(name) }),
      peerIsOutdated: () => {
        this.#isSenderOutdated = true;
      },
      selfChanged: contradicts => this.#onSelfChange(contradicts),
      superseded: member => ports.event({ type: 'superseded', member, nowMs: this.#nowMs ?? 0 }),
    });
    this.setMembers(options.members);
  }

  /** The states of all members, this node included. */
  members(): Iterable<MemberState> {
    return this.#table.all();
  }

  memberOf(name: NodeName): MemberState | undefined {
    return this.#table.of(name);
  }

  /** Whether a later process of the same name has replaced this one. */
  isSuperseded(peer: Pick<PeerIdentity, 'name' | 'actor'>): boolean {
    return this.#table.isSuperseded(peer);
  }

  /** `unknown` also for a name that is not in the member list. */
  statusOf(name: NodeName): MemberStatus {
    return this.#table.of(name)?.status ?? 'unknown';
  }

  /** Lifeguard's local health score, from 0 (healthy) to `maxHealthScore`. */
  get healthScore(): number {
    return this.#health.score;
  }

  /** Sets the members of a new epoch. Members on both lists keep their state. */
  setMembers(members: readonly ClusterMember[]): void {
    this.#table.setMembers(members);
    const region = regionOf(this.#table.self.identity);
    this.#remote = new Set(members.filter(member => regionOf(member) !== region).map(({ name }) => name));
    this.#clocks.setMembers(new Set([...this.#table.all()].map(({ name }) => name)));
    const others = [...this.#table.all()].map(({ name }) => name).filter(name => name !== this.#self);
    this.#order.setNames(others);
    this.#gossipOrder.setNames(others);
  }

  /** Call this every `tickIntervalMs`. */
  tick(nowMs: number): void {
    this.#advance(nowMs);
    this.#corrected.clear();
    if (this.#table.self.status !== 'left') {
      this.#prober.tick(nowMs);
      this.#table.expireSuspicions(nowMs);
      this.#pushPull(nowMs);
    }
    if (this.#rumors.size > 0 && nowMs >= this.#nextGossipMs) this.#gossip(nowMs);
  }

  /** Handles a message that `parseSwimMessage` has validated. */
  receive(from: NodeName, message: SwimMessage, nowMs: number): void {
    this.#advance(nowMs);
    if (from === this.#self || this.#table.of(from) === undefined) return;
    this.#isSenderOutdated = false;
    if (message.type !== 'nack')
      for (const rumor of message.rumours) this.#table.applyRumor(this.#weigh(from, rumor), nowMs);
    if (
      message.type !== 'nack' &&
      message.rumours.some(([name, actor]) => name === from && this.isSuperseded({ name, actor }))
    )
      return this.#reportSuccessor(from);
    this.#respond(from, message, nowMs);
    if (this.#isSenderOutdated || message.type === 'sync' || message.type === 'gossip') this.#correct(from);
  }

  /** The rumor as far as this node believes it. */
  #weigh(from: NodeName, rumor: Rumor): Rumor {
    const name = rumor[0];
    const isAboutNeighbour = this.#remote.has(from) && !this.#remote.has(name) && name !== this.#self;
    return isAboutNeighbour && this.#mayBeAlive(name) ? asSuspicion(rumor) : rumor;
  }

  #respond(from: NodeName, message: SwimMessage, nowMs: number): void {
    switch (message.type) {
      case 'ping':
        this.#sendAck(from, message.seq);
        if (this.statusOf(from) === 'unknown') this.#offerDigest(from);
        return;
      case 'ack':
        return this.#onAck(from, message, nowMs);
      case 'ping-req':
        return this.#prober.onPingRequest(from, message.seq, message.target, nowMs);
      case 'nack':
        return this.#prober.onNack(from, message.seq);
      case 'sync':
        if (message.digest !== this.#table.digest())
          this.#ports.send(from, { type: 'state', rumours: this.#table.rumors() });
        return;
      case 'state': {
        const rumours = this.#table.newerThan(message.rumours);
        if (rumours.length > 0) this.#ports.send(from, { type: 'gossip', rumours });
        return;
      }
      case 'gossip':
        return;
    }
  }

  linkUp(peer: PeerIdentity, nowMs: number): void {
    this.#advance(nowMs);
    if (this.#table.of(peer.name) === undefined || peer.name === this.#self) return;
    if (this.isSuperseded(peer)) this.#reportSuccessor(peer.name);
    this.#introduce(peer.name);
  }

  /** Probes a member out of turn, unless too many probes are in flight. */
  probe(name: NodeName, nowMs: number): void {
    this.#advance(nowMs);
    if (this.#table.self.status !== 'left') this.#prober.probe(name, nowMs);
  }

  /** The link to this member broke. It is probed next; the broken link alone proves nothing. */
  linkDown(name: NodeName, nowMs: number): void {
    this.#advance(nowMs);
    this.#order.putFirst(name);
  }

  /** Announces a graceful leave to all members. This node still acks probes, but sends none and refutes nothing. */
  leave(nowMs: number): void {
    this.#advance(nowMs);
    this.#table.leave();
    for (const { name } of this.#table.all()) if (name !== this.#self) this.#introduce(name);
  }

  /** The event loop stalled for this long, which lowers this node's health. */
  observeLag(ms: number): void {
    const nowMs = this.#nowMs ?? 0;
    if (ms < this.#timings.probeTimeoutMs / 2 || nowMs < this.#lagCountsFromMs) return;
    this.#lagCountsFromMs = nowMs + this.#timings.probeIntervalMs;
    this.#health.add(1);
  }

  /** Advertises whether this node is rebuilding lost data. */
  setRebuilding(rebuilding: boolean): void {
    this.#table.setCondition({ rebuilding, clockOff: this.#table.self.clockOff });
  }

  /** Checks this node's wall clock for skew, and advertises the result. Cheap enough to call at any time. */
  checkClock(nowMs: number): ClockVerdict {
    const verdict = this.#clocks.judge(this.#ports.wallMs(), nowMs);
    this.#table.setCondition({ rebuilding: this.#table.self.rebuilding, clockOff: verdict.state === 'off' });
    return verdict;
  }

  /** As of the last `checkClock`. */
  get majorityClock(): MajorityStatus {
    return this.#clocks.majority;
  }

  /** The time that the HLCs of most members may have reached. Valid only if there is a verdict on the clock. */
  latestMs(): number {
    return this.#clocks.latestMs(this.#ports.latestMs());
  }

  /** How far a member's wall clock was ahead of the median when it was last seen, in ms; undefined if unknown. */
  clockOffsetOf(name: NodeName): number | undefined {
    return this.#clocks.offsetOf(name);
  }

  get #self(): NodeName {
    return this.#table.self.name;
  }

  #mayBeAlive(name: NodeName): boolean {
    const status = this.statusOf(name);
    return status === 'alive' || status === 'suspect';
  }

  /** Records the time and detects stalls: normally there is at least one call per tick. */
  #advance(nowMs: number): void {
    if (this.#nowMs === undefined) return this.#start(nowMs);
    const { tickIntervalMs } = this.#timings;
    const lagMs = nowMs - this.#nowMs - tickIntervalMs;
    this.#nowMs = Math.max(this.#nowMs, nowMs);
    if (lagMs <= tickIntervalMs) return;
    this.#prober.postpone(lagMs);
    this.#table.postpone(lagMs);
    this.observeLag(lagMs);
  }

  #start(nowMs: number): void {
    const { probeIntervalMs, pushPullIntervalMs, lostProbeIntervalMs } = this.#timings;
    const { random } = this.#ports;
    this.#nowMs = nowMs;
    this.#prober.start(nowMs + randomBelow(random, probeIntervalMs));
    this.#nextPushPullMs = nowMs + randomBelow(random, pushPullIntervalMs);
    this.#nextLostProbeMs = nowMs + randomBelow(random, lostProbeIntervalMs);
    for (const name of this.#order.sample(this.#table.size, () => true)) this.#introduce(name);
  }

  #onChange(before: MemberState, after: MemberState): void {
    this.#rumors.add(after.name);
    const probability = (3 * this.#timings.confirmations) / this.#table.size;
    if (after.status === 'suspect' && randomChance(this.#ports.random, probability)) this.#order.putFirst(after.name);
    if (after.status === 'alive' && after.name !== this.#self && this.#clocks.needsMore)
      this.#prober.probe(after.name, this.#nowMs!);
    for (const type of eventsBetween(before, after))
      this.#ports.event({ type, member: after, nowMs: this.#nowMs ?? 0 });
  }

  /** A slow ack is no clock sample, because either node may have stalled. */
  #onAck(from: NodeName, { seq, wallMs, latestMs }: SwimMessage & { type: 'ack' }, nowMs: number): void {
    this.#clocks.addLowerBound(from, wallMs, nowMs);
    const sentMs = this.#prober.onAck(from, seq);
    if (sentMs === undefined) return;
    this.#ports.roundTrip?.(from, nowMs - sentMs);
    if (sentMs > this.#selfChangedMs) this.#informed.add(from);
    if (nowMs - sentMs <= this.#timings.probeTimeoutMs) this.#clocks.addSample(from, wallMs, latestMs, sentMs, nowMs);
  }

  #onSelfChange(contradicts: boolean): void {
    this.#selfChangedMs = this.#nowMs ?? Number.NEGATIVE_INFINITY;
    this.#informed.clear();
    this.#rumors.add(this.#self);
    this.#nextGossipMs = 0;
    if (contradicts) this.#health.add(1);
  }

  #gossip(nowMs: number): void {
    this.#nextGossipMs = nowMs + this.#timings.gossipIntervalMs;
    for (let i = 0; i < this.#timings.gossipFanout; i++) {
      const name = this.#gossipOrder.next(name => this.#mayBeAlive(name));
      if (name !== undefined) this.#sendWithRumors(name, rumours => ({ type: 'gossip', rumours }));
    }
  }

  #pushPull(nowMs: number): void {
    if (nowMs >= this.#nextPushPullMs) {
      this.#nextPushPullMs = nowMs + this.#timings.pushPullIntervalMs;
      for (const name of this.#order.sample(1, name => this.#mayBeAlive(name))) this.#offerDigest(name);
    }
    if (nowMs >= this.#nextLostProbeMs) {
      this.#nextLostProbeMs = nowMs + this.#timings.lostProbeIntervalMs;
      const isLost = (name: NodeName) => this.statusOf(name) === 'dead' || this.statusOf(name) === 'unknown';
      for (const name of this.#order.sample(1, isLost)) this.#offerDigest(name);
    }
  }

  /** The first message to a member: both nodes' states, and a digest as long as the allowance lasts. */
  #introduce(name: NodeName): void {
    const nowMs = this.#nowMs!;
    if (nowMs >= this.#allowanceEndsMs) {
      this.#digestAllowance = this.#timings.gossipFanout;
      this.#allowanceEndsMs = nowMs + this.#timings.probeIntervalMs;
    }
    if (this.#digestAllowance > 0 && this.#table.self.status !== 'left') {
      if (this.#offerDigest(name)) this.#digestAllowance--;
    } else this.#ports.send(name, { type: 'gossip', rumours: this.#rumorsAboutBoth(name) });
  }

  #offerDigest(name: NodeName): boolean {
    const digest = this.#table.digest();
    return this.#ports.send(name, { type: 'sync', digest, rumours: this.#rumorsAboutBoth(name) });
  }

  /**
   * Corrects a member that holds a refuted state of this node, or that sends messages while suspect or dead. At most
   * once per tick, or two members that are wrong about each other would loop forever.
   */
  #correct(name: NodeName): void {
    if (this.#corrected.has(name) || !(this.#isSenderOutdated || this.#isSuspectOrDead(name))) return;
    this.#corrected.add(name);
    this.#ports.send(name, { type: 'gossip', rumours: this.#rumorsAboutBoth(name) });
  }

  /** The sender was replaced by a later process of its name. It will step down, or prove that it is the later one. */
  #reportSuccessor(name: NodeName): void {
    if (this.#corrected.has(name)) return;
    this.#corrected.add(name);
    this.#ports.send(name, { type: 'gossip', rumours: [this.#table.rumorAbout(name)!] });
  }

  /** This node's state, and the receiver's if that is suspect or dead, so that it can refute it. */
  #rumorsAboutBoth(name: NodeName): Rumor[] {
    const own = this.#table.rumorAbout(this.#self)!;
    const suspicion = this.#suspicionOf(name);
    return suspicion === undefined ? [own] : [own, suspicion];
  }

  #suspicionOf(name: NodeName): Rumor | undefined {
    return this.#isSuspectOrDead(name) ? this.#table.rumorAbout(name) : undefined;
  }

  #isSuspectOrDead(name: NodeName): boolean {
    const status = this.statusOf(name);
    return status === 'suspect' || status === 'dead';
  }

  #sendPing(to: NodeName, seq: number): boolean {
    const first = this.#informed.has(to) ? undefined : this.#table.rumorAbout(this.#self);
    return this.#sendWithRumors(to, rumours => ({ type: 'ping', seq, rumours }), first);
  }

  #sendAck(to: NodeName, seq: number): boolean {
    const wallMs = Math.max(0, Math.floor(this.#ports.wallMs()));
    const latestMs = Math.max(0, Math.floor(this.#ports.latestMs()));
    return this.#sendWithRumors(to, rumours => ({ type: 'ack', seq, wallMs, latestMs, rumours }));
  }

  /** Piggybacks the least transmitted rumors on a message, after `first` and any suspicion of the receiver. */
  #sendWithRumors(to: NodeName, message: (rumours: readonly Rumor[]) => SwimMessage, first?: Rumor): boolean {
    const names = this.#rumors.next(this.#timings.maxRumors);
    const rumours = [first, this.#suspicionOf(to)].filter(rumor => rumor !== undefined);
    for (const name of names) {
      const rumor = rumours.some(([subject]) => subject === name) ? undefined : this.#table.rumorAbout(name);
      if (rumor !== undefined) rumours.push(rumor);
    }
    if (!this.#ports.send(to, message(rumours))) return false;
    this.#rumors.markSent(names, retransmitLimit(this.#timings, this.#table.size));
    return true;
  }
}
