import { randomBytes } from 'node:crypto';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress, NodeName, Outbox, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { BlockPool } from '../../protocol/resp/block-pool.ts';
import { Backpressure } from '../backpressure.ts';
import { FlushQueue } from '../flush-queue.ts';
import { type BusTls, busAcceptor } from './bus-tls.ts';
import { DialQueue } from './dial-queue.ts';
import {
  type Agreement,
  BEHIND_CLUSTER,
  type BusSecret,
  type HandshakeOptions,
  PROTOCOL_OFFER,
  type ProtocolOffer,
  versionWith,
} from './handshake.ts';
import { NONCE_BYTES } from './handshake-wire.ts';
import { type BusLimits, DEFAULT_BUS_LIMITS } from './limits.ts';
import { Link, type LinkHost, type LinkVerdict } from './link.ts';
import { Listener, type ListenerHost } from './listener.ts';
import { nameTaken } from './name-taken.ts';
import type { Sender, SenderContext } from './sender.ts';

/** The links share the buffers in which they collect small messages. 2 MiB of them are kept for reuse. */
const MAX_IDLE_SLABS = 32;

export interface BusOptions {
  /** Port 0 picks a free port; `listen` returns it. */
  readonly listen: BusAddress;
  /** Called for every handshake. The cluster id changes once, from '' to an id, at bootstrap; links stay up. */
  readonly identity: () => PeerIdentity;
  /** The cluster's shared secret, read at each handshake. If empty, any process that reaches the port is a peer. */
  readonly secret: string;
  /** Further secrets, also read at each handshake. All are accepted, and a dialler tries them in order. */
  readonly otherSecrets?: readonly BusSecret[];
  /** Whether peers that have no secret are dialled and accepted too. */
  readonly isSecretOptional?: boolean | undefined;
  /** Undefined for links without TLS. */
  readonly tls?: BusTls | undefined;
  /** Overrides of `DEFAULT_BUS_LIMITS`. */
  readonly limits?: Partial<BusLimits>;
  /** How many descriptors unauthenticated connections may take now. By default only `limits` bound them. */
  readonly handshakeDescriptors?: () => number;
  readonly offer?: ProtocolOffer;
  /** By default the bus has its own. */
  readonly flushQueue?: FlushQueue;
  /** For back-off jitter only. Nonces come from the system's CSPRNG. */
  readonly random: Random;
  readonly log: Log;
}

/**
 * Callbacks of a bus. `message` runs synchronously while the socket is read. The others are deferred, run in order, and
 * never re-enter a caller of the bus. None runs after `close`.
 */
export interface BusEvents {
  /** The outgoing link to this peer is up. */
  linkUp(peer: PeerIdentity): void;
  /** The outgoing link broke; messages in flight on it are lost. Always precedes `linkUp` with a new actor. */
  linkDown(peer: NodeName): void;
  /** The incoming link from this peer is up. */
  heard(peer: PeerIdentity): void;
  /** The incoming link from this peer closed. Also called before `heard` when a new actor replaces the peer. */
  silent?(peer: PeerIdentity): void;
  /**
   * A complete message. The receiver may retain slices of it; each pins up to 64 KiB of adjacent messages in memory.
   */
  message(from: NodeName, message: Buffer): void;
  /** Either side rejected the handshake with this address. The bus will redial it. */
  refused(address: BusAddress, reason: string): void;
  /** Whether this cluster has a member with this name. */
  isMember?(name: NodeName): boolean;
  /** Peers that do not support this version are refused, and lose their links. Undefined without a cluster. */
  clusterVersion?(): number | undefined;
  /**
   * A node of another cluster dialled this node because that cluster lists it as a member. `reason` tells the operator
   * what to do.
   */
  expectedElsewhere?(reason: string): void;
  /** Whether this actor is alive, or only suspected. Called when another actor connects under the same name. */
  mayBeRunning?(peer: PeerIdentity): boolean;
  /** The bus became congested or recovered: see `BusLimits.highWaterBytes`. */
  pressure?(on: boolean): void;
}

/** The cluster bus: the `Outbox` port over TCP, and the listener for incoming links (docs/internals/bus.md). */
export class Bus implements Outbox {
  readonly #options: BusOptions;
  readonly #events: BusEvents;
  readonly #limits: BusLimits;
  readonly #context: SenderContext;
  readonly #listener: Listener;
  readonly #dialQueue: DialQueue;
  readonly #linkHost: LinkHost;
  readonly #links = new Map<string, Link>();
  /**
   * Addresses from `dialSeed` that no member has announced, with the monotonic time (ms) when each was last discovered
   * or linked.
   */
  readonly #seeds = new Map<string, number>();
  /** The single link to each peer, from the moment the peer is authenticated. */
  readonly #linkOf = new Map<NodeName, Link>();
  /** The senders of all links that are up. */
  readonly #senders = new Map<NodeName, Sender>();
  readonly #agreements = new Map<NodeName, Agreement>();
  #ticker: NodeJS.Timeout | undefined;
  #lastTickMs = 0;
  #closing = false;
  /** Called when a link closes during `close`. */
  #onRelease: () => void = () => {};

  constructor(options: BusOptions, events: BusEvents) {
    this.#options = options;
    this.#events = events;
    this.#limits = { ...DEFAULT_BUS_LIMITS, ...options.limits };
    this.#context = {
      limits: this.#limits,
      pool: new BlockPool(MAX_IDLE_SLABS),
      flushQueue: options.flushQueue ?? new FlushQueue(),
      pressure: new Backpressure(on => this.#report(() => events.pressure?.(on))),
    };
    this.#listener = new Listener(this.#listenerHost());
    this.#dialQueue = new DialQueue(this.#limits.maxDialling, options.random, setImmediate);
    this.#linkHost = this.#makeLinkHost();
  }

  /** Binds the address. @throws the system error if it is unavailable. */
  async listen(): Promise<BusAddress> {
    const address = await this.#listener.listen(this.#options.listen);
    this.#startTicking();
    return address;
  }

  /** Starts accepting handshakes. Until then connections are closed silently, and peers redial. */
  open(): void {
    this.#listener.open();
  }

  send(to: NodeName, head: Uint8Array, body?: Uint8Array): boolean {
    return this.#senders.get(to)?.offer(head, body) ?? false;
  }

  /**
   * Like `send`, but the message arrives after everything sent to this peer earlier, including large messages. Later
   * messages may overtake it. Used for barriers and watermarks.
   */
  sendOrdered(to: NodeName, head: Uint8Array, body?: Uint8Array): boolean {
    return this.#senders.get(to)?.offerOrdered(head, body) ?? false;
  }

  isDraining(to: NodeName): boolean {
    // Longer than for backpressure: a busy peer is worth waiting for if the alternative is to drop messages.
    const sender = this.#senders.get(to);
    return sender !== undefined && sender.stalledMs < 3 * this.#limits.pressureStallMs;
  }

  backlogBytes(to: NodeName): number {
    const sender = this.#senders.get(to);
    return sender !== undefined && sender.stalledMs < this.#limits.pressureStallMs ? sender.queuedBytes : 0;
  }

  hasLinkFrom(peer: NodeName): boolean {
    return this.#listener.hasLinkFrom(peer);
  }

  commonVersion(peer: NodeName): number | undefined {
    const agreement = this.#agreements.get(peer);
    return agreement && versionWith(agreement.features);
  }

  /**
   * Dials an address discovered through `--join`, and drops it after `seedTimeoutMs` without a link unless it is
   * rediscovered. Does not affect an address passed to `dial`.
   */
  dialSeed(address: BusAddress): void {
    const key = keyOf(address);
    if (this.#links.has(key) && !this.#seeds.has(key)) return;
    this.dial(address);
    this.#seeds.set(key, performance.now());
  }

  dial(address: BusAddress): void {
    const key = keyOf(address);
    this.#seeds.delete(key);
    if (this.#closing || this.#links.has(key)) return;
    this.#startTicking();
    const link = new Link({ host: address.host, port: address.port }, this.#linkHost);
    this.#links.set(key, link);
    link.dial();
  }

  disconnect(address: BusAddress): void {
    const key = keyOf(address);
    const link = this.#links.get(key);
    this.#links.delete(key);
    this.#seeds.delete(key);
    link?.close();
  }

  /** Bytes not yet accepted by the kernel, on the link to `to` or on all links. */
  queuedBytes(to?: NodeName): number {
    if (to !== undefined) return this.#senders.get(to)?.queuedBytes ?? 0;
    let bytes = 0;
    for (const sender of this.#senders.values()) bytes += sender.queuedBytes;
    return bytes;
  }

  /** The sockets that the known addresses need: one in each direction. */
  get linkSockets(): number {
    return 2 * this.#links.size;
  }

  /** Whether a live link is above its high-water mark. `pressure` reports changes. */
  congested(): boolean {
    return this.#context.pressure.on;
  }

  /** The negotiated version and features of a linked peer. */
  agreement(to: NodeName): Agreement | undefined {
    return this.#agreements.get(to);
  }

  /** Stops accepting, reading and reporting immediately. Drains queued messages for at most `deadlineMs`. */
  async close(deadlineMs: number): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    this.#listener.close();
    for (const link of this.#links.values()) link.drain();
    if (this.#linkOf.size > 0) {
      await new Promise<void>(resolve => {
        const timer = setTimeout(resolve, deadlineMs);
        this.#onRelease = () => {
          if (this.#linkOf.size > 0) return;
          clearTimeout(timer);
          resolve();
        };
      });
    }
    const bytes = this.queuedBytes();
    if (bytes > 0) this.#options.log.warn('stopping with unsent messages to other nodes', { bytes });
    for (const link of this.#links.values()) link.close();
    clearInterval(this.#ticker);
  }

  #handshakeOptions(vet: (peer: PeerIdentity) => string | undefined): HandshakeOptions {
    const { otherSecrets = [], isSecretOptional } = this.#options;
    return {
      identity: this.#options.identity(),
      secret: this.#options.secret,
      otherSecrets: isSecretOptional ? [...otherSecrets, { text: '', isForMembers: false }] : otherSecrets,
      nonce: randomBytes(NONCE_BYTES),
      offer: this.#options.offer ?? PROTOCOL_OFFER,
      clusterVersion: this.#events.clusterVersion?.(),
      vet,
      clusterId: () => this.#options.identity().clusterId,
      isMember: name => this.#events.isMember?.(name) === true,
    };
  }

  #makeLinkHost(): LinkHost {
    return {
      context: this.#context,
      random: this.#options.random,
      log: this.#options.log,
      dialQueue: this.#dialQueue,
      tls: this.#options.tls,
      unlinked: () => this.#links.size - this.#senders.size,
      options: vet => this.#handshakeOptions(vet),
      claim: (link, peer) => this.#claim(link, peer),
      release: (link, peer, wasUp) => this.#release(link, peer, wasUp),
      up: (agreement, sender) => {
        this.#senders.set(agreement.peer.name, sender);
        this.#agreements.set(agreement.peer.name, agreement);
        this.#report(() => this.#events.linkUp(agreement.peer));
      },
      refused: (address, reason) => this.#report(() => this.#events.refused(address, reason)),
    };
  }

  #listenerHost(): ListenerHost {
    const { tls, log, handshakeDescriptors } = this.#options;
    return {
      limits: this.#limits,
      log,
      maxHalfOpen: () => Math.min(this.#limits.maxHalfOpen, handshakeDescriptors?.() ?? Number.POSITIVE_INFINITY),
      acceptor: tls && busAcceptor(tls, this.#limits.maxHandshakeTimeoutMs, log),
      handshakeOptions: vet => this.#handshakeOptions(peer => this.#nameTakenReason(peer) ?? vet(peer)),
      heard: (peer, before) => this.#heard(peer, before),
      silent: peer => this.#report(() => this.#events.silent?.(peer)),
      message: (from, message) => this.#events.message(from, message),
      expectedElsewhere: reason => this.#report(() => this.#events.expectedElsewhere?.(reason)),
    };
  }

  /**
   * Decides, before this node sends its identity, whether `link` becomes the single link to `peer`. The newest link
   * wins, unless the existing one leads to the same actor and is making progress: replacing it would lose messages
   * needlessly. A duplicate of a live node's name is rejected too.
   */
  #claim(link: Link, peer: PeerIdentity): LinkVerdict | undefined {
    if (peer.actor === this.#options.identity().actor) return 'self';
    if (this.#nameTakenReason(peer) !== undefined) return 'covered';
    const current = this.#linkOf.get(peer.name);
    if (current !== undefined && current !== link) {
      const isProgressing = (current.sender?.stalledMs ?? 0) < this.#limits.pressureStallMs;
      if (isProgressing && current.peer?.actor === peer.actor) return 'covered';
    }
    this.#linkOf.set(peer.name, link);
    if (current !== undefined && current !== link) current.park(peer.name);
    return undefined;
  }

  #release(link: Link, peer: PeerIdentity, wasUp: boolean): void {
    if (wasUp) {
      this.#senders.delete(peer.name);
      this.#agreements.delete(peer.name);
      this.#report(() => this.#events.linkDown(peer.name));
    }
    if (this.#linkOf.get(peer.name) !== link) return;
    this.#linkOf.delete(peer.name);
    if (this.#closing) {
      link.close(); // prevents a redial
      return this.#onRelease();
    }
    for (const other of this.#links.values()) if (other.coveredBy === peer.name) other.dial();
  }

  /**
   * The reason to reject a peer as a duplicate: this node has a link to a live process with the same name. Links close
   * when a process exits, so a restarted node is accepted immediately.
   */
  #nameTakenReason({ name, actor }: PeerIdentity): string | undefined {
    const first = this.#agreements.get(name)?.peer;
    if (first === undefined || first.actor === actor || this.#events.mayBeRunning?.(first) !== true) return undefined;
    return nameTaken(first);
  }

  #heard(peer: PeerIdentity, before: PeerIdentity | undefined): void {
    if (before !== undefined && before.actor !== peer.actor) this.#report(() => this.#events.silent?.(before));
    const current = this.#linkOf.get(peer.name);
    // The actor at the other end of the outgoing link has been replaced.
    if (current !== undefined && current.peer?.actor !== peer.actor) current.dial('the peer restarted', true);
    for (const link of this.#links.values()) if (link.leadsTo(peer)) link.peerHeard(peer.name);
    this.#report(() => this.#events.heard(peer));
  }

  /** Defers the callback to a microtask, so that it never re-enters a caller of the bus. */
  #report(event: () => void): void {
    queueMicrotask(() => {
      if (!this.#closing) event();
    });
  }

  #startTicking(): void {
    if (this.#ticker !== undefined) return;
    this.#lastTickMs = performance.now();
    this.#ticker = setInterval(() => this.#tick(), this.#limits.tickMs).unref();
  }

  #tick(): void {
    const nowMs = performance.now();
    // A paused process cannot read receipts, so the pause must not count against the peers.
    const elapsedMs = Math.min(nowMs - this.#lastTickMs, this.#limits.tickMs * 2);
    this.#lastTickMs = nowMs;
    const clusterVersion = this.#events.clusterVersion?.() ?? 0;
    this.#listener.tick(clusterVersion);
    for (const { peer, features } of this.#agreements.values())
      if (versionWith(features) < clusterVersion) this.#linkOf.get(peer.name)?.dial(BEHIND_CLUSTER);
    for (const link of this.#links.values()) link.tick(elapsedMs);
    this.#dropUnlinkedSeeds(nowMs);
  }

  #dropUnlinkedSeeds(nowMs: number): void {
    for (const [key, sinceMs] of this.#seeds) {
      const link = this.#links.get(key);
      if (link?.sender !== undefined) this.#seeds.set(key, nowMs);
      else if (link !== undefined && nowMs - sinceMs >= this.#limits.seedTimeoutMs) this.disconnect(link.address);
    }
  }
}

function keyOf(address: BusAddress): string {
  return `${address.host}:${address.port}`;
}
