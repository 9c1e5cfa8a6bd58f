import type { Peer } from '../../cluster/peers/peer.ts';
import { awaitReachable, type PollPorts, Polls } from '../../cluster/peers/polls.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { SessionSubscriptions } from '../connection/session-subscriptions.ts';
import type { FeedMessage, FeedName } from '../messages/feed-messages.ts';

export interface FeedPorts extends PollPorts {
  /** The timeout since the last response. */
  readonly timeoutMs: number;
  /** The connected peers. */
  peers(): readonly Peer[];
  /** Ordered with all other messages to the peer. Returns false if the message was certainly not sent. */
  send(to: Peer, message: FeedMessage): boolean;
  /** Runs the action at the end of this event-loop iteration. */
  soon(action: () => void): void;
}

export interface FeedReader {
  /** Whether any local client wants the feed. */
  isListening(): boolean;
  /** Handles a batch of items from another node. */
  take(items: readonly Buffer[], from: Peer, causes: Buffer | undefined): void;
  /** For a batch that this node is about to send. */
  causesOf?(items: readonly Buffer[]): Buffer | undefined;
  /** Called when items may have been lost. */
  gap(): void;
  /** Called when `Feed.hasListeners` changes. */
  listenersChanged(): void;
}

/** A node that subscribes to this node's items. */
interface Listener {
  untilMs: number;
  items: Buffer[];
  bytes: number;
  hasGap: boolean;
}

/** A listener renews its lease periodically, and gets no more items once the lease expires. */
const RENEW_MS = 1_000;
const LEASE_MS = 5_000;

/** Above this size, one iteration's items are split into several messages. */
const MESSAGE_BYTES = 256 << 10;

/**
 * Streams events from all nodes to the nodes whose clients watch them. Nothing is sent while no client does. Delivery
 * is in order and at most once; the listener is notified of any gap.
 */
export class Feed {
  readonly #name: FeedName;
  readonly #ports: FeedPorts;
  readonly #reader: FeedReader;
  readonly #polls: Polls<undefined>;
  readonly #listeners = new Map<Peer, Listener>();
  #willSend = false;
  #renewMs = 0;

  constructor(name: FeedName, ports: FeedPorts, reader: FeedReader) {
    this.#name = name;
    this.#ports = ports;
    this.#reader = reader;
    this.#polls = new Polls(ports);
  }

  /** Calls back once all reachable members are sending their items. */
  listen(done: () => void): void {
    const { clock, peers, send, timeoutMs } = this.#ports;
    this.#renewMs = clock.monotonicMs() + RENEW_MS;
    const ask = (peer: Peer, id: number): boolean => send(peer, { feed: this.#name, type: 'listen', id });
    this.#polls.begin({ ...awaitReachable(timeoutMs), members: peers(), send: ask, done: () => done() });
  }

  /** Whether other nodes subscribe to this node's items. */
  get hasListeners(): boolean {
    return this.#listeners.size > 0;
  }

  /** @param item builds the item, or returns undefined for a gap. Called only if a listener wants it. */
  add(item: () => Buffer | undefined, isFor: (peer: Peer) => boolean = () => true): void {
    let built: Buffer | undefined;
    for (const [peer, listener] of this.#listeners) {
      if (!isFor(peer)) continue;
      // Before the item is added: its causes are known only once its write is complete.
      if (listener.bytes >= MESSAGE_BYTES) this.#send(peer, listener);
      built ??= item();
      if (built === undefined) listener.hasGap = true;
      else listener.items.push(built);
      listener.bytes += built?.length ?? 0;
      this.#sendSoon();
    }
  }

  #sendSoon(): void {
    if (this.#willSend) return;
    this.#willSend = true;
    this.#ports.soon(() => {
      this.#willSend = false;
      for (const [peer, listener] of this.#listeners) this.#send(peer, listener);
    });
  }

  #send(to: Peer, listener: Listener): void {
    const { items, hasGap } = listener;
    if (items.length === 0 && !hasGap) return;
    listener.items = [];
    listener.bytes = 0;
    const causes = this.#reader.causesOf?.(items);
    listener.hasGap = !this.#ports.send(to, {
      feed: this.#name,
      type: 'items',
      items,
      hasGap,
      ...(causes && { causes }),
    });
  }

  receive(from: Peer, message: FeedMessage): void {
    switch (message.type) {
      case 'listen':
        this.#renew(from);
        return void this.#ports.send(from, { ...message, type: 'listening' });
      case 'listening':
        return this.#polls.receive(from, message.id, undefined);
      case 'items':
        if (message.hasGap) this.#reader.gap();
        this.#reader.take(message.items, from, message.causes);
    }
  }

  /** A listener that is new here may have been subscribed for a long time, so its feed starts with a gap. */
  #renew(peer: Peer): void {
    const listener = this.#listeners.get(peer) ?? { untilMs: 0, items: [], bytes: 0, hasGap: true };
    listener.untilMs = this.#ports.clock.monotonicMs() + LEASE_MS;
    this.#listeners.set(peer, listener);
    this.#reader.listenersChanged();
    this.#send(peer, listener);
  }

  /** Items in flight to the member may be lost. */
  linkDown(peer: Peer): void {
    if (this.#listeners.delete(peer)) this.#reader.listenersChanged();
  }

  tick(): void {
    this.#polls.tick();
    if (!this.hasListeners && !this.#reader.isListening()) return;
    const nowMs = this.#ports.clock.monotonicMs();
    if (this.#reader.isListening() && nowMs >= this.#renewMs) this.listen(() => {});
    for (const [peer, listener] of this.#listeners) {
      if (nowMs >= listener.untilMs) this.linkDown(peer);
      else this.#send(peer, listener);
    }
  }
}

/** The part of a client's `Session` that `MONITOR` and client-side caching push messages to. */
export interface FeedSession {
  readonly connection: ClientConnection;
  readonly context: { readonly subscriptions: SessionSubscriptions };
  readonly account: { readonly unsentBytes: number };
  whenReplied(action: () => void): void;
}
