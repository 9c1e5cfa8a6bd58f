import { nodeOfActor } from '../../../clock/actors.ts';
import type { Peer } from '../../../peers/peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { NodeName } from '../../../ports/outbox.ts';
import type { Message } from '../../../raft/messages.ts';
import { bytesOf, type Request } from '../../strong-request.ts';
import type { Evictor } from '../group/evictor.ts';
import type { Group } from '../group/group.ts';
import { VoterMonitor } from '../group/voter-monitor.ts';
import type { ForwardedBatch, StrongMessage } from '../messages.ts';
import { WriteThrottle } from '../storage/write-throttle.ts';
import type { BatchDone, BatchOutcome } from './batch.ts';
import type { BatchRunner } from './command-queue.ts';
import { RemoteVoter } from './remote-voter.ts';

export interface RouterPorts {
  /** The actor of this process. */
  readonly actor: string;
  readonly clock: Clock;
  /** The timeout of a request. */
  readonly timeoutMs: number;
  /** As `BatchRunner.missing`. */
  unavailableReason(): string;
  /** Whether a leader on another node is applying a long entry. */
  isLeaderBusy(): boolean;
  /** Delays the leader's writes. */
  readonly eviction: Pick<Evictor, 'holds'>;
  otherVoters(): readonly Peer[];
  peerOf(name: NodeName): Peer | undefined;
  /** @returns false if the message was certainly not sent. */
  send(to: Peer, message: StrongMessage): boolean;
}

/** Routes requests to the local voter, or to another one if there is none or it cannot serve. */
export class RequestRouter implements BatchRunner {
  readonly #group: Group;
  readonly #ports: RouterPorts;
  readonly #remote: RemoteVoter;
  readonly #monitor: VoterMonitor;
  readonly #throttle: WriteThrottle;
  readonly #lastForwarded = new Map<Peer, Pick<ForwardedBatch, 'actor' | 'id'>>();
  /** Writes that have timed out. One that is still being delayed must not run after its successors. */
  readonly #withdrawn = new WeakSet<BatchDone>();

  constructor(group: Group, ports: RouterPorts) {
    const { actor, clock, timeoutMs } = ports;
    this.#group = group;
    this.#ports = ports;
    this.#remote = new RemoteVoter(actor, clock, timeoutMs, (to, message) => ports.send(to, message));
    this.#monitor = new VoterMonitor({
      applied: () => (group.isApplying || group.isAdvancing ? undefined : group.raft?.log.applied),
      readHere: done => group.whenUpToDate(done),
      readElsewhere: done => this.#runElsewhere(true, [], ({ status }) => done(status === 'applied')),
      failReads: () => group.failReads(),
      failWrites: () => group.failProposals(),
    });
    this.#throttle = new WriteThrottle(() => group.leads && group.outgrowsSnapshots);
  }

  write(requests: readonly Request[], done: BatchDone): boolean {
    return this.canRunHere ? this.#writeThrottled(requests, done) : this.#runElsewhere(false, requests, done);
  }

  read(requests: readonly Request[], done: BatchDone): boolean {
    if (this.#group.readLocally(requests, done)) return true;
    return this.canRunHere ? this.#group.read(requests, done) : this.#runElsewhere(true, requests, done);
  }

  withdraw(done: BatchDone): void {
    this.#withdrawn.add(done);
    this.#group.withdraw(done);
  }

  get isBusy(): boolean {
    return this.#group.isAdvancing || this.#ports.isLeaderBusy();
  }

  unavailableReason(): string {
    return this.#ports.unavailableReason();
  }

  /** Whether the local voter can serve requests. */
  get canRunHere(): boolean {
    const { canServe, leader } = this.#group;
    if (!canServe || this.#monitor.isBehind || leader === undefined) return false;
    const peer = this.#ports.peerOf(nodeOfActor(leader));
    return peer?.isSelf === true || peer?.linked === true;
  }

  #runElsewhere(isRead: boolean, requests: readonly Request[], done: BatchDone): boolean {
    return this.#remote.run(this.#ports.otherVoters(), isRead, requests, done);
  }

  #writeThrottled(requests: readonly Request[], done: BatchDone): boolean {
    const bytes = (): number => requests.reduce((sum, request) => sum + bytesOf(request), 0);
    const isHeld = this.#holds(bytes, () => {
      if (this.#withdrawn.has(done) || !this.#group.proposeImmutable(requests, done)) done({ status: 'not-applied' });
    });
    return isHeld || this.#group.proposeImmutable(requests, done);
  }

  /** Delays a batch while eviction or a snapshot lags. @returns false if the caller should run it now. */
  #holds(bytes: () => number, run: () => void): boolean {
    return this.#ports.eviction.holds(run) || this.#throttle.holds(bytes, run);
  }

  /** Followers forward their writes to the leader in Raft messages, so these are throttled too. */
  receiveRaft(message: Message): void {
    const receive = (): void => this.#group.receive(message);
    const isHeld =
      message.type === 'forward' &&
      this.#holds(() => message.commands.reduce((sum, { data }) => sum + data.length, 0), receive);
    if (!isHeld) receive();
  }

  /** Runs a batch that another node has forwarded. */
  runFor(from: Peer, { actor, id, isRead, requests }: ForwardedBatch): void {
    const last = this.#lastForwarded.get(from);
    if (last?.actor === actor && last.id >= id) return;
    this.#lastForwarded.set(from, { actor, id });
    const done: BatchDone = outcome => void this.#ports.send(from, { type: 'ran', id, outcome });
    const hasBegun =
      this.canRunHere && (isRead ? this.#group.read(requests, done) : this.#writeThrottled(requests, done));
    if (!hasBegun) done({ status: 'not-applied' });
  }

  /** Handles the response to a forwarded batch. */
  ran(from: Peer, id: number, outcome: BatchOutcome): void {
    this.#remote.ran(from, id, outcome);
  }

  linkDown(peer: Peer): void {
    this.#remote.linkDown(peer);
  }

  membersChanged(): void {
    for (const peer of this.#lastForwarded.keys())
      if (this.#ports.peerOf(peer.name) !== peer) this.#lastForwarded.delete(peer);
  }

  tick(): void {
    this.#remote.tick(this.#ports.isLeaderBusy());
  }

  /** Call this at each tick of the group. */
  groupTick(): void {
    this.#throttle.tick();
    if (this.#group.isVoter && this.#group.failedIndex === undefined) this.#monitor.tick(this.#group.isAwaited);
    else this.#monitor.reset();
  }
}
