import { createServer, type Server, type Socket } from 'node:net';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress, NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import { listen } from '../listen.ts';
import { withSharedReadBuffer } from '../shared-read-buffer.ts';
import type { TlsAcceptor } from '../tls/tls-acceptor.ts';
import type { HandshakeOptions } from './handshake.ts';
import { Incoming, type IncomingHost } from './incoming.ts';
import type { BusLimits } from './limits.ts';
import { ReadPacer } from './read-pacer.ts';

export interface ListenerHost {
  readonly limits: BusLimits;
  readonly log: Log;
  /** `BusLimits.maxHalfOpen`, or fewer if descriptors are scarce. */
  maxHalfOpen(): number;
  /** Undefined without TLS. */
  readonly acceptor: TlsAcceptor | undefined;
  handshakeOptions(vet: (peer: PeerIdentity) => string | undefined): HandshakeOptions;
  /** A peer authenticated itself. `before` is the peer whose incoming link under the same name it replaces. */
  heard(peer: PeerIdentity, before: PeerIdentity | undefined): void;
  /** The incoming link from this peer closed. */
  silent(peer: PeerIdentity): void;
  message(from: NodeName, message: Buffer): void;
  /** See `BusEvents`. */
  expectedElsewhere(reason: string): void;
}

/** A connection in its TLS or bus handshake. */
interface HalfOpen {
  close(reason: string): void;
}

/**
 * Accepts incoming links, one per node name. The newest wins, because a dialler opens a link only after abandoning the
 * previous one. Unauthenticated connections stay in `#halfOpen` until their handshake succeeds or times out.
 */
export class Listener implements IncomingHost {
  readonly limits: BusLimits;
  readonly pacer = new ReadPacer();
  readonly #host: ListenerHost;
  readonly #server: Server;
  /** In order of arrival. */
  readonly #halfOpen = new Set<HalfOpen>();
  readonly #links = new Map<NodeName, Incoming>();
  #refusals = 0;
  #isOpen = false;
  #lastRefusalLogMs = Number.NEGATIVE_INFINITY;

  constructor(host: ListenerHost) {
    this.#host = host;
    this.limits = host.limits;
    this.#server = createServer(
      { noDelay: true, keepAlive: true, keepAliveInitialDelay: host.limits.keepAliveMs },
      socket => this.#accept(socket),
    );
  }

  /** @returns the bound address, with the actual port if `address` has port 0. */
  listen(address: BusAddress): Promise<BusAddress> {
    return listen(this.#server, address, ({ message }) =>
      this.#host.log.error('bus listener failed', { reason: message }),
    );
  }

  open(): void {
    this.#isOpen = true;
  }

  /** Stops accepting and reading at once. */
  close(): void {
    this.#server.close();
    for (const incoming of [...this.#halfOpen, ...this.#links.values()]) incoming.close('closing');
  }

  hasLinkFrom(peer: NodeName): boolean {
    return this.#links.has(peer);
  }

  tick(clusterVersion: number): void {
    for (const incoming of this.#links.values()) incoming.tick(clusterVersion);
  }

  handshakeOptions(): HandshakeOptions {
    return this.#host.handshakeOptions(peer => {
      if (this.#links.size < this.limits.maxPeers || this.#links.has(peer.name)) return undefined;
      return `${this.limits.maxPeers} peers are linked, which is the limit`;
    });
  }

  admitted(incoming: Incoming, peer: PeerIdentity): void {
    this.#halfOpen.delete(incoming);
    const before = this.#links.get(peer.name);
    this.#links.set(peer.name, incoming);
    before?.close('a newer link of the same peer');
    this.#host.heard(peer, before?.peer);
  }

  refused(incoming: Incoming, reason: string, isExpectedElsewhere: boolean): void {
    if (isExpectedElsewhere) this.#host.expectedElsewhere(reason);
    this.#refusals++;
    const nowMs = performance.now();
    if (nowMs - this.#lastRefusalLogMs < this.limits.refusalLogMs) return;
    this.#lastRefusalLogMs = nowMs;
    const fields = { address: incoming.remoteAddress, reason, sinceLast: this.#refusals };
    this.#host.log.warn('rejected a node', fields);
    this.#refusals = 0;
  }

  message(_incoming: Incoming, peer: PeerIdentity, message: Buffer): void {
    this.#host.message(peer.name, message);
  }

  closed(incoming: Incoming, reason: string): void {
    this.#halfOpen.delete(incoming);
    const { peer } = incoming;
    if (peer === undefined || this.#links.get(peer.name) !== incoming) return;
    this.#links.delete(peer.name);
    this.#host.log.info('incoming link down', { peer: peer.name, reason });
    this.#host.silent(peer);
  }

  #accept(socket: Socket): void {
    if (!this.#isOpen) return void socket.destroy();
    const maxHalfOpen = this.#host.maxHalfOpen();
    for (const oldest of this.#halfOpen) {
      if (this.#halfOpen.size < maxHalfOpen) break;
      oldest.close('too many half-open handshakes');
    }
    if (this.#host.acceptor === undefined) this.#halfOpen.add(new Incoming(withSharedReadBuffer(socket), this));
    else this.#secure(socket, this.#host.acceptor);
  }

  #secure(socket: Socket, acceptor: TlsAcceptor): void {
    const securing: HalfOpen = {
      close: () => {
        this.#halfOpen.delete(securing);
        socket.destroy();
      },
    };
    this.#halfOpen.add(securing);
    socket.on('close', () => this.#halfOpen.delete(securing));
    acceptor.accept(socket, admitted => {
      this.#halfOpen.delete(securing);
      this.#halfOpen.add(new Incoming(admitted, this));
    });
  }
}
