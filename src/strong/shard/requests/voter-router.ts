import type { Peer } from '../../../cluster/peers/peer.ts';
import { bytesOf, type Request } from '../../../engine-host/strong-request.ts';
import { nodeOfActor } from '../../../lib/identifier.ts';
import { NOT_APPLIED } from '../../../raft/host/raft-member.ts';
import type { Message } from '../../../raft/messages.ts';
import type { BatchDone } from '../../machine/requests/batch.ts';
import { isShardSearch } from '../../machine/search/shard-search.ts';
import type { ProposalDone } from '../../member/applier.ts';
import { type Group, TICK_MS } from '../../member/group.ts';
import type { ForwardedBatch } from '../../member/messages.ts';
import { WriteThrottle } from '../write-throttle.ts';
import type { DiskAdmission } from './disk-admission.ts';
import { RemoteVoter } from './remote-voter.ts';
import type { ShardContext } from './shard-context.ts';
import { VoterMonitor } from './voter-monitor.ts';

const PROBE_EVERY_TICKS = 5;
/** With half of the voters dead, a shard is down after this many ticks without a sign of life. */
const CONFIRM_TICKS = 20;

/**
 * A circuit breaker for one of several shards. A connection gets its replies in order, so a request that waits for a dead
 * shard would delay those for healthy ones. A shard is down once this node has heard no leader and no probe has been
 * answered for a request's timeout, or briefly if the failure detector agrees.
 *
 * It counts ticks, not time, so that a pause of this process does not look like an outage.
 */
class Outage {
  readonly #shard: ShardContext;
  readonly #timeoutTicks: number;
  readonly #probe: (answered: () => void) => void;
  #silentTicks = 0;

  /** @param probe sends an empty read. Another voter may reach a leader that this node does not. */
  constructor(shard: ShardContext, probe: (answered: () => void) => void) {
    this.#shard = shard;
    this.#timeoutTicks = Math.max(CONFIRM_TICKS, shard.timeoutMs / TICK_MS);
    this.#probe = probe;
  }

  get isDown(): boolean {
    if (this.#silentTicks < CONFIRM_TICKS || this.#hasLeader) return false;
    if (this.#silentTicks >= this.#timeoutTicks) return true;
    const voters = this.#shard.view.voters();
    return voters.length > 0 && 2 * voters.filter(({ alive }) => alive).length <= this.#shard.view.voterCount;
  }

  get #hasLeader(): boolean {
    return this.#shard.group.leader !== undefined || this.#shard.view.hasHeardLeader;
  }

  /** Call this at each tick of the group. */
  tick(isSharded: boolean): void {
    if (!isSharded || this.#hasLeader) this.#silentTicks = 0;
    else if (++this.#silentTicks % PROBE_EVERY_TICKS === 0) this.#probe(() => (this.#silentTicks = 0));
  }
}

/**
 * Routes batches to the local voter, or to another one if there is none or it cannot serve. Each batch gets one outcome,
 * possibly at once.
 */
export class VoterRouter {
  readonly remote: RemoteVoter;
  readonly disk: DiskAdmission;
  readonly #group: Group;
  readonly #shard: ShardContext;
  readonly #monitor: VoterMonitor;
  readonly #outage: Outage;
  readonly #throttle: WriteThrottle;
  readonly #lastForwarded = new Map<Peer, Pick<ForwardedBatch, 'actor' | 'id'>>();
  /** Writes that have timed out. One that is still being delayed must not run after its successors. */
  readonly #withdrawn = new WeakSet<BatchDone>();

  constructor(shard: ShardContext) {
    const { group } = shard;
    this.#group = group;
    this.#shard = shard;
    this.disk = shard.disk;
    this.remote = new RemoteVoter(shard);
    this.#monitor = new VoterMonitor(group, this.remote, shard.timeoutMs);
    this.#outage = new Outage(shard, answered => this.read([], ({ status }) => status === 'applied' && answered()));
    this.#throttle = new WriteThrottle(() => group.leads && group.retention.outgrowsSnapshots);
  }

  write(requests: readonly Request[], done: BatchDone): void {
    if (this.canRunHere && !this.disk.prefersOtherVoter(requests)) this.#writeThrottled(requests, done);
    else this.remote.run(false, requests, done);
  }

  read(requests: readonly Request[], done: BatchDone): void {
    const { reads } = this.#shard;
    if (reads.isCurrentWithoutDisk) reads.readWithoutDisk(requests, done);
    else if (this.canRunHere) reads.read(requests, done);
    else this.remote.run(true, requests, done);
  }

  /** @param keepAlive as in `QueuedSearch`. */
  search(request: Request, done: BatchDone, keepAlive: () => boolean): void {
    const { reads } = this.#shard;
    if (this.canRunHere || reads.isCurrentWithoutDisk) reads.search(request, done, keepAlive);
    else this.remote.run(true, [request], done, keepAlive);
  }

  /** Always on the local voter. A reply may be `NEEDS_LEADER`. */
  readStale(requests: readonly Request[], done: BatchDone): void {
    this.#shard.reads.readStale(requests, done);
  }

  /** The write has timed out. Cancels it if that is still possible. */
  withdraw(done: BatchDone): void {
    this.#withdrawn.add(done);
    this.#group.withdraw(done);
  }

  /** Whether the voters are making progress with a long entry. */
  get isBusy(): boolean {
    return this.#group.isAdvancing || this.#shard.view.isLeaderBusy || this.disk.isWaiting;
  }

  /** Whether the group is known to be down, so that requests should fail without waiting. */
  get isDown(): boolean {
    return this.#outage.isDown;
  }

  unavailableReason(): string {
    return this.#shard.view.unavailableReason();
  }

  /** Whether the local voter can serve requests. */
  get canRunHere(): boolean {
    return this.isVoterCurrent && !this.#shard.voters.isDraining;
  }

  /** Whether the local voter keeps up with a leader. */
  get isVoterCurrent(): boolean {
    const { canServe, leader } = this.#group;
    if (!canServe || this.#monitor.isBehind || leader === undefined) return false;
    if (this.#group.space.isStuckIn(this.#group.raft!.term)) return false;
    const peer = this.#shard.host.peerOf(nodeOfActor(leader));
    return peer?.isSelf === true || peer?.linked === true;
  }

  #writeThrottled(requests: readonly Request[], done: ProposalDone): void {
    // Their bytes never change, so this member can apply them without decoding the entry.
    done.requests = requests;
    const bytes = (): number => requests.reduce((sum, request) => sum + bytesOf(request), 0);
    const resume = (): void => {
      if (this.#withdrawn.has(done) || this.disk.mustReconsider(requests)) done(NOT_APPLIED);
      else this.#group.propose(requests, done);
    };
    if (!this.#deferIfThrottled(bytes, resume)) this.#group.propose(requests, done);
  }

  /** Delays a batch while eviction, a snapshot or the disk lags. @returns false if the caller should run it now. */
  #deferIfThrottled(bytes: () => number, run: () => void): boolean {
    return this.#shard.eviction.holds(run) || this.#throttle.holds(bytes, run) || this.disk.holds(bytes, run);
  }

  /** Followers forward their writes to the leader in Raft messages, so these are throttled too. */
  receiveRaft(message: Message): void {
    const receive = (): void => this.#group.receive(message);
    const isHeld =
      message.type === 'forward' &&
      this.#deferIfThrottled(() => message.commands.reduce((sum, { data }) => sum + data.length, 0), receive);
    if (!isHeld) receive();
  }

  /** Runs a batch that another node has forwarded. */
  runFor(from: Peer, { actor, id, isRead, requests }: ForwardedBatch): void {
    const last = this.#lastForwarded.get(from);
    if (last?.actor === actor && last.id >= id) return;
    this.#lastForwarded.set(from, { actor, id });
    const shard = this.#shard;
    const done: BatchDone = outcome => void shard.send(from, { type: 'ran', id, outcome });
    if (!this.canRunHere) return done(NOT_APPLIED);
    if (!isRead) return this.#writeThrottled(requests, done);
    const isSearch = requests.length === 1 && isShardSearch(requests[0]!);
    if (isSearch)
      shard.reads.search(requests[0]!, done, () => shard.send(from, { type: 'running', id }) || from.linked);
    else shard.reads.read(requests, done);
  }

  membersChanged(): void {
    for (const peer of this.#lastForwarded.keys())
      if (this.#shard.host.peerOf(peer.name) !== peer) this.#lastForwarded.delete(peer);
  }

  /** Call this at each tick of the group. @param isSharded whether the keyspace has other shards. */
  groupTick(isSharded: boolean): void {
    this.#outage.tick(isSharded);
    this.#throttle.tick();
    if (this.#group.isVoter && this.#group.applier.failedIndex === undefined) this.#monitor.tick();
    else this.#monitor.reset();
  }
}
