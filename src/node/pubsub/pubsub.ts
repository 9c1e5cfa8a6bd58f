import type { Peer } from '../../cluster/peers/peer.ts';
import type { PollPorts } from '../../cluster/peers/polls.ts';
import { Census, type CensusQuery } from '../../commands/ports/census.ts';
import type { Channels, Origin, SubscriptionKind } from '../../commands/ports/subscriptions.ts';
import { truncatedText } from '../../commands/syntax/arguments.ts';
import { NO_CAUSES, NODE_LANE, originOnNode } from '../../engine-host/causes.ts';
import { type Encoded, LONG_MESSAGE_BYTES, MessageType } from '../../engine-host/wire/message-type.ts';
import { ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import type { Log } from '../../lib/ports/log.ts';
import { sum } from '../../lib/sum.ts';
import type { WorkingMemory } from '../../lib/working-memory.ts';
import type { ChannelSpace } from '../../protocol/redis/channel-space.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { type Hold, type Publication, PubSubMessages } from '../messages/pubsub-messages.ts';
import { Announcer } from './announcer.ts';
import { Backlog, type Unsent } from './backlog.ts';
import type { HeldMessages } from './held-messages.ts';
import { Interest } from './interest.ts';
import { MemberResponses } from './member-responses.ts';
import { Message } from './message.ts';
import { OrderedInbox } from './ordered-inbox.ts';
import type { Subscriber } from './subscriber.ts';
import { SubscriptionTable } from './subscription-table.ts';

export interface PubSubHost extends PollPorts {
  readonly log: Log;
  readonly workingMemory: WorkingMemory;
  /** How long a subscription or a publication waits for the other members' responses. */
  readonly timeoutMs: number;
  readonly held: HeldMessages;
  /** Whether commands publish keyspace events. */
  hasEvents(): boolean;
  /** The members of the cluster, this node included. */
  peers(): readonly Peer[];
  /** See `Outbox.isDraining`. */
  isDraining?(to: Peer): boolean;
  /** Returns false if the message was certainly not sent. */
  send(to: Peer, message: Encoded): boolean;
}

/** The Pub/Sub state for another member. */
interface Member {
  /** Undefined until the member announces its interest. Until then it gets everything. */
  interest: Interest | undefined;
  /** The id of this node's stream of publications to the member, and the number of long ones in it. */
  stream: number;
  long: number;
  /** As in `Origin.causesFor`. It is replaced whenever a publication may have been lost. */
  receiver: object;
  readonly backlog: Backlog;
  readonly inbox: OrderedInbox;
}

const WITHOUT_CAUSES = originOnNode(() => NO_CAUSES);

const QUEUE_IS_FULL = 'dropped a published message: the send queue is full';

/** Message loss is logged at most once per interval. */
const LOG_INTERVAL_MS = 10_000;

/**
 * Cluster-wide Pub/Sub. A node delivers each publication to its own subscribers, and sends it to every member that may
 * have others. Delivery is at most once: nothing is retransmitted. If the send queue to a member is full,
 * publications and their clients wait, unless the member has stopped reading.
 *
 * A publication with an `Origin` passes through `HeldMessages` on each node, and is counted once it is delivered.
 */
export class PubSub implements Channels {
  readonly #host: PubSubHost;
  readonly #table: SubscriptionTable;
  readonly #announcer: Announcer;
  readonly #receivers: MemberResponses<number>;
  readonly #censuses: MemberResponses<Census>;
  readonly #messages = new PubSubMessages();
  readonly #input = new ByteReader();
  readonly #members = new WeakMap<Peer, Member>();
  /** A cache of the other members, rebuilt when the host returns a different `peers` list. */
  #others: { readonly peers: readonly Peer[]; readonly members: readonly (readonly [Peer, Member])[] } | undefined;
  /** The members with a backlog, and the clients that wait for its end. */
  readonly #backlogged = new Set<Peer>();
  readonly #delayed = new Set<() => void>();
  #lastStream = 0;
  #hasMissed = false;
  #nextLogMs = 0;

  constructor(host: PubSubHost) {
    this.#host = host;
    this.#table = new SubscriptionTable(host.workingMemory);
    this.#receivers = new MemberResponses(host, host.timeoutMs);
    this.#censuses = new MemberResponses(host, host.timeoutMs);
    this.#announcer = new Announcer({
      monotonicMs: () => host.clock.monotonicMs(),
      timeoutMs: host.timeoutMs,
      peers: () => host.peers(),
      send: (to, notice) =>
        void host.send(to, this.#messages.encodeInterest({ ...notice, hasMissed: this.#hasMissed })),
    });
  }

  /** Whether this is a Pub/Sub bus message. */
  static receives(message: Buffer): boolean {
    return message[0]! >= MessageType.publish && message[0]! <= MessageType.census;
  }

  get counts(): Readonly<Record<SubscriptionKind, number>> {
    const count = (kind: SubscriptionKind): number => this.#table.nameCount(kind);
    return { channel: count('channel'), pattern: count('pattern'), shard: count('shard') };
  }

  names(kind: SubscriptionKind): Iterable<string> {
    return this.#table.names(kind);
  }

  subscribersOf(space: ChannelSpace, channel: string): number {
    return this.#table.subscriberCount(space, channel);
  }

  // Subscriptions

  refusalOf(names: readonly Buffer[]): string | undefined {
    return this.#table.refusalOf(names);
  }

  /** Calls `done` once it is safe to `add`: no later publication of a reachable member will be missed. */
  announce(kind: SubscriptionKind, names: readonly Buffer[], done: () => void): void {
    const isPattern = kind === 'pattern';
    this.#announcer.announce(isPattern ? [] : names.map(slotOf), isPattern, done);
  }

  add(kind: SubscriptionKind, name: Buffer, subscriber: Subscriber): void {
    if (!this.#table.add(kind, name.toString('latin1'), subscriber)) return;
    if (kind === 'pattern') this.#announcer.addPattern();
    else this.#announcer.addSlot(slotOf(name));
  }

  remove(kind: SubscriptionKind, name: Buffer, subscriber: Subscriber): void {
    if (!this.#table.remove(kind, truncatedText(name), subscriber)) return;
    if (kind === 'pattern') this.#announcer.removePattern();
    else this.#announcer.removeSlot(slotOf(name));
  }

  // Publications

  publish(space: ChannelSpace, channel: Buffer, payload: Buffer, given?: Origin): void {
    const publication = { space, channel, payload };
    const origin = this.#originOf(given);
    for (const peer of this.#interestedIn(channel)) this.#send(peer, publication, origin);
    if (origin === undefined) this.#deliver(publication);
    else this.#deliverOwn(publication, origin, () => {});
  }

  publishAndCount(
    space: ChannelSpace,
    channel: Buffer,
    payload: Buffer,
    done: (receivers: number) => void,
    given?: Origin,
  ): void {
    const publication = { space, channel, payload };
    const peers = this.#interestedIn(channel);
    const origin = this.#originOf(given);
    if (origin !== undefined) return this.#countHeld(publication, peers, origin, done);
    const local = this.#deliver(publication);
    if (peers.length === 0) return done(local);
    const send = (to: Peer, id: number): boolean => this.#send(to, publication, undefined, id);
    this.#receivers.collect(peers, payload.length, 0, send, remote => done(local + sum(remote)));
  }

  /**
   * Undefined for a publication that is delivered on arrival. While commands publish events, even one without causes
   * queues, or it could overtake a held event of its connection.
   */
  #originOf(given: Origin | undefined): Origin | undefined {
    const origin = given ?? (this.#host.hasEvents() ? WITHOUT_CAUSES : undefined);
    return origin && this.#host.held.isInUse ? origin : undefined;
  }

  #countHeld(publication: Unsent, peers: readonly Peer[], origin: Origin, done: (receivers: number) => void): void {
    const [local, remote] = whenBoth<number, readonly number[]>((here, others) => done(here + sum(others)));
    const send = (to: Peer, id: number): boolean => this.#send(to, publication, origin, id);
    this.#deliverOwn(publication, origin, local);
    this.#receivers.collect(peers, publication.payload.length, this.#host.held.timeoutMs, send, remote);
  }

  #deliverOwn(publication: Unsent, origin: Origin, done: (receivers: number) => void): void {
    if (this.#table.hasSubscriberOf(publication)) this.#hold(undefined, publication, this.#holdOf(origin, this), done);
    else done(0);
  }

  /** While there are keyspace events, a connection shares their lane, so that its messages and its events stay in order. */
  #holdOf(origin: Origin, receiver: object): Hold {
    return { lane: this.#host.hasEvents() ? NODE_LANE : origin.lane, causes: origin.causesFor(receiver) };
  }

  /** Causes are held even without a subscriber, since the later messages of their lane do not repeat them. */
  #hold(from: Peer | undefined, publication: Unsent, { lane, causes }: Hold, done: (receivers: number) => void): void {
    const { held } = this.#host;
    if (this.#table.hasSubscriberOf(publication)) {
      const message = new Message(publication.space, publication.channel, publication.payload);
      return held.add(from, lane, causes, message.byteLength, () => done(this.#table.deliver(message)));
    }
    if (causes.length > 0) held.add(from, lane, causes, 0, () => {});
    done(0);
  }

  /** The longest time that the latest `publishAndCount` waits. */
  get countTimeoutMs(): number {
    return this.#receivers.timeoutMs + this.#host.held.timeoutMs;
  }

  /**
   * As in `ScriptingHost`. Members that have announced that they have no subscribers are not asked.
   *
   * @param given makes each node hold the query like a message.
   */
  takeCensus(query: CensusQuery, done: (census: Census) => void, given?: Origin): void {
    const { held } = this.#host;
    const origin = given && held.isInUse ? given : undefined;
    const peers = this.#otherMembers()
      .filter(([peer, { interest }]) => peer.linked && !interest?.isEmpty)
      .map(([peer]) => peer);
    const send = (to: Peer, id: number): boolean => {
      const member = this.#memberOf(to);
      const hold = origin && this.#holdOf(origin, member.receiver);
      const isSent = this.#host.send(to, this.#messages.encodeCensusQuery(id, query, hold));
      if (!isSent) member.receiver = {};
      return isSent;
    };
    const [local, remote] = whenBoth<void, readonly Census[]>((_, others) =>
      done(Census.of([this.#table, ...others], query)),
    );
    const hasSubscribers = sum(Object.values(this.counts)) > 0;
    this.#afterHold(undefined, origin && hasSubscribers ? this.#holdOf(origin, this) : undefined, local);
    this.#censuses.collect(peers, 0, origin ? held.timeoutMs : 0, send, remote);
  }

  #afterHold(from: Peer | undefined, hold: Hold | undefined, action: () => void): void {
    if (hold === undefined) action();
    else this.#host.held.add(from, hold.lane, hold.causes, 0, action);
  }

  /** Whether publications wait for a member. Clients must not add more until then. */
  get hasBacklog(): boolean {
    return this.#backlogged.size > 0;
  }

  /** Calls back once, when there is no backlog. */
  afterBacklog(resume: () => void): void {
    this.#delayed.add(resume);
  }

  /** The connected members that may have subscribers of the channel. */
  #interestedIn(channel: Buffer): readonly Peer[] {
    const slot = slotOf(channel);
    const peers: Peer[] = [];
    for (const [peer, { interest }] of this.#otherMembers())
      if ((interest === undefined || interest.has(slot)) && peer.linked) peers.push(peer);
    return peers;
  }

  /** Delivers a message to the subscribers of this node only. */
  publishLocally(channel: Buffer, payload: Buffer): void {
    this.#deliver({ space: 'channel', channel, payload });
  }

  /** Records that a publication was dropped because it arrived before this node knew its cluster. */
  missed(): void {
    this.#hasMissed = true;
  }

  /** Handles a message for which `receives` is true. @throws MalformedMessageError */
  receive(from: Peer, bytes: Buffer): void {
    this.#input.open(bytes, 1);
    switch (bytes[0]) {
      case MessageType.publish:
        return this.#receivePublication(from, this.#messages.decodePublish(this.#input), bytes.length);
      case MessageType.countedPublish:
        return this.#receivePublication(from, this.#messages.decodeCountedPublish(this.#input), bytes.length);
      case MessageType.receivers: {
        const { id, receivers } = this.#messages.decodeReceivers(this.#input);
        return this.#receivers.receive(from, id, receivers);
      }
      case MessageType.censusQuery: {
        const { id, query, hold } = this.#messages.decodeCensusQuery(this.#input);
        this.#announcer.onPublication(from);
        return this.#afterHold(from, hold, () =>
          this.#host.send(from, this.#messages.encodeCensus(id, Census.of([this.#table], query))),
        );
      }
      case MessageType.census: {
        const { id, census } = this.#messages.decodeCensus(this.#input);
        return this.#censuses.receive(from, id, census);
      }
      case MessageType.interest:
        return this.#receiveInterest(from);
      case MessageType.interestReply:
        return this.#announcer.confirmed(from, this.#messages.decodeInterestReply(this.#input));
      default:
        throw new MalformedMessageError(`Cannot read a message of type ${bytes[0]}: it is not a Pub/Sub message`);
    }
  }

  // Members

  /** Called when this node can send to the member. */
  linkUp(peer: Peer): void {
    this.#beginStream(this.#memberOf(peer));
    this.#announcer.linkUp(peer);
    this.#receivers.linkUp(peer);
    this.#censuses.linkUp(peer);
  }

  /** The member has reconnected, and may have restarted. It will announce its interest again. */
  heard(peer: Peer): void {
    this.#memberOf(peer).interest = undefined;
  }

  tick(): void {
    this.#announcer.tick();
    this.#receivers.tick();
    this.#censuses.tick();
    for (const peer of this.#backlogged) this.#sendBacklog(peer);
    if (this.hasBacklog || this.#delayed.size === 0) return;
    const delayed = [...this.#delayed];
    this.#delayed.clear();
    for (const resume of delayed) resume();
  }

  #receivePublication(from: Peer, publication: Publication, bytes: number): void {
    this.#announcer.onPublication(from);
    if (this.#memberOf(from).inbox.receive(publication, bytes > LONG_MESSAGE_BYTES)) return;
    this.#lost('dropped a published message: too many are queued behind a long one', from);
    this.#report(from, publication.id, 0);
  }

  #arrived(from: Peer, publication: Publication): void {
    const { id, hold } = publication;
    if (hold === undefined) this.#report(from, id, this.#deliver(publication));
    else this.#hold(from, publication, hold, receivers => this.#report(from, id, receivers));
  }

  #report(to: Peer, id: number | undefined, receivers: number): void {
    if (id !== undefined) this.#host.send(to, this.#messages.encodeReceivers(id, receivers));
  }

  #receiveInterest(from: Peer): void {
    const notice = this.#messages.decodeInterest(this.#input);
    const member = this.#memberOf(from);
    if (member.interest === undefined) {
      // A delta to a lost notice. Without an acknowledgement the member resends its full interest.
      if (!notice.replaces) return;
      member.interest = new Interest();
      // The member would wait forever for the long publications that it missed. Otherwise the stream continues in
      // order.
      if (notice.hasMissed) this.#beginStream(member);
    }
    member.interest.apply(notice);
    this.#host.send(from, this.#messages.encodeInterestReply(notice.id));
  }

  /** @returns false if the publication will certainly not be sent. */
  #send(to: Peer, { space, channel, payload }: Unsent, origin: Origin | undefined, id?: number): boolean {
    const { backlog, receiver } = this.#memberOf(to);
    const publication = { space, channel, payload, id, hold: origin && this.#holdOf(origin, receiver) };
    if (backlog.isEmpty && this.#offer(to, publication)) return true;
    const isKept = this.#host.isDraining?.(to) === true && backlog.add(publication);
    if (isKept) this.#backlogged.add(to);
    else this.#lost(QUEUE_IS_FULL, to);
    return isKept;
  }

  #sendBacklog(to: Peer): void {
    const { backlog } = this.#memberOf(to);
    backlog.drain(publication => this.#offer(to, publication));
    if (!backlog.isEmpty && !this.#host.isDraining?.(to)) {
      backlog.drain(() => true);
      this.#lost(QUEUE_IS_FULL, to);
    }
    if (backlog.isEmpty) this.#backlogged.delete(to);
  }

  /** @returns false if the send queue is full. */
  #offer(to: Peer, { space, channel, payload, id, hold }: Unsent): boolean {
    const member = this.#memberOf(to);
    const { stream, long: longBefore } = member;
    const message = this.#messages.encodePublish({ space, channel, payload, stream, longBefore, id, hold });
    const bytes = message.head.length + (message.body?.length ?? 0);
    const isSent = this.#host.send(to, message);
    if (isSent && bytes > LONG_MESSAGE_BYTES) member.long++;
    return isSent;
  }

  #deliver({ space, channel, payload }: Pick<Publication, 'space' | 'channel' | 'payload'>): number {
    if (!this.#table.hasSubscriberOf({ space, channel })) return 0;
    return this.#table.deliver(new Message(space, channel, payload));
  }

  #otherMembers(): readonly (readonly [Peer, Member])[] {
    const peers = this.#host.peers();
    if (this.#others?.peers !== peers) {
      const others = peers.filter(({ isSelf }) => !isSelf);
      this.#others = { peers, members: others.map(peer => [peer, this.#memberOf(peer)]) };
    }
    return this.#others.members;
  }

  #memberOf(peer: Peer): Member {
    let member = this.#members.get(peer);
    if (member === undefined) {
      const inbox = new OrderedInbox(publication => this.#arrived(peer, publication));
      member = { interest: undefined, stream: 0, long: 0, receiver: {}, backlog: new Backlog(), inbox };
      this.#members.set(peer, member);
    }
    return member;
  }

  #beginStream(member: Member): void {
    this.#lastStream = Math.max(this.#lastStream + 1, Math.floor(this.#host.clock.wallMs()));
    member.stream = this.#lastStream;
    member.long = 0;
    member.receiver = {};
  }

  #lost(event: string, peer: Peer): void {
    this.#memberOf(peer).receiver = {};
    const nowMs = this.#host.clock.monotonicMs();
    if (nowMs < this.#nextLogMs) return;
    this.#nextLogMs = nowMs + LOG_INTERVAL_MS;
    this.#host.log.warn(event, { peer: peer.name });
  }
}

/** Two callbacks. Once each has been called, `done` gets their arguments. */
function whenBoth<A, B>(done: (a: A, b: B) => void): readonly [(a: A) => void, (b: B) => void] {
  const results: [A?, B?] = [];
  let left = 2;
  const take = (index: 0 | 1) => (result: A | B) => {
    results[index] = result as A & B;
    if (--left === 0) done(...(results as [A, B]));
  };
  return [take(0), take(1)];
}
