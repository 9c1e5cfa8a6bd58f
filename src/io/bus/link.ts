import { connect, type Socket } from 'node:net';
import { milliseconds } from '../../lib/milliseconds.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress, NodeName, PeerIdentity } from '../../lib/ports/outbox.ts';
import type { Random } from '../../lib/ports/random.ts';
import { backoffMs, backoffStretch } from './backoff.ts';
import { type BusTls, channelBindingOf, dialWithTls, explainTlsFailure } from './bus-tls.ts';
import type { Dialler, DialQueue } from './dial-queue.ts';
import { type Agreement, DiallerHandshake, type HandshakeOptions, WRONG_SECRET } from './handshake.ts';
import { HOST_LOOKUP } from './host-lookup.ts';
import { ReceiptReader } from './receipt.ts';
import { Sender, type SenderContext } from './sender.ts';

/** What a link needs from its bus. */
export interface LinkHost {
  readonly context: SenderContext;
  readonly random: Random;
  readonly log: Log;
  readonly dialQueue: DialQueue;
  readonly tls: BusTls | undefined;
  /** The number of known addresses without a link. */
  unlinked(): number;
  options(vet: (peer: PeerIdentity) => string | undefined): HandshakeOptions;
  /** Makes `link` the single link to this peer, until `release`. @returns the reason if that is denied. */
  claim(link: Link, peer: PeerIdentity): LinkVerdict | undefined;
  /** `link` is no longer the link to this peer. */
  release(link: Link, peer: PeerIdentity, wasUp: boolean): void;
  /** The link that claimed this peer is up. */
  up(agreement: Agreement, sender: Sender): void;
  refused(address: BusAddress, reason: string): void;
}

/** Why a healthy address is not dialled: it is this node's own, or another address leads to the same peer. */
export type LinkVerdict = 'self' | 'covered';

type LinkState =
  /** Backing off after a failure. */
  | { readonly kind: 'waiting'; readonly timer: NodeJS.Timeout }
  /** Waiting in the `DialQueue`. */
  | { readonly kind: 'in line' }
  | {
      readonly kind: 'dialling';
      readonly socket: Socket;
      readonly hasTls: boolean;
      /** With optional TLS: why the preceding TLS attempt failed. */
      readonly tlsFailure: string | undefined;
      /** The secrets that the peer has rejected in the preceding attempts. */
      readonly rejected: readonly string[];
      /** The secret of this attempt, and whether there is another to try. Set with `handshake`. */
      secret: { readonly text: string; readonly isLast: boolean } | undefined;
      /** `connected`: the host has accepted the connection. `greeted`: the peer has sent its hello. */
      progress: 'none' | 'connected' | 'greeted';
      /** Defined once the connection is established, including its TLS handshake. */
      handshake: DiallerHandshake | undefined;
      elapsedMs: number;
      /** Set once the bus has accepted this as the single link to the peer. */
      peer: PeerIdentity | undefined;
      verdict: LinkVerdict | undefined;
    }
  | {
      readonly kind: 'up';
      readonly socket: Socket;
      readonly peer: PeerIdentity;
      readonly sender: Sender;
      readonly receipts: ReceiptReader;
      readonly sinceMs: number;
    }
  | { readonly kind: 'parked'; readonly coveredBy: NodeName | undefined }
  | { readonly kind: 'closed' };

type Dialling = Extract<LinkState, { kind: 'dialling' }>;

/**
 * The outgoing link to one address. It dials, performs the handshake, sends, and redials after every failure until
 * `close`. It owns only the socket or timer of its current `LinkState`.
 *
 * With optional TLS, every attempt starts with TLS. If the peer accepts the connection but sends no hello, a plaintext
 * attempt follows immediately. Likewise, if the peer rejects a secret, an attempt with the next one follows.
 */
export class Link implements Dialler {
  readonly address: BusAddress;
  readonly #host: LinkHost;
  #state: LinkState = { kind: 'parked', coveredBy: undefined };
  /** Failures since the last connection that lasted at least `backoffMaxMs`. */
  #failures = 0;
  /** Consecutive handshake timeouts. */
  #timeouts = 0;
  /** The last logged reason. A retry that fails for the same reason is not logged again. */
  #loggedReason: string | undefined;
  #lastName: NodeName | undefined;
  #draining = false;

  constructor(address: BusAddress, host: LinkHost) {
    this.address = address;
    this.#host = host;
  }

  /** The authenticated peer at the other end, when the link is up or about to be. */
  get peer(): PeerIdentity | undefined {
    return this.#state.kind === 'up' || this.#state.kind === 'dialling' ? this.#state.peer : undefined;
  }

  /** Defined while the link is up. */
  get sender(): Sender | undefined {
    return this.#state.kind === 'up' ? this.#state.sender : undefined;
  }

  /** The peer that is already linked through another address, so this address is not dialled. */
  get coveredBy(): NodeName | undefined {
    return this.#state.kind === 'parked' ? this.#state.coveredBy : undefined;
  }

  /** Whether this address is the peer's, or was when last reached. */
  leadsTo(peer: PeerIdentity): boolean {
    const { host, port } = this.address;
    return this.#lastName === peer.name || (host === peer.bus.host && port === peer.bus.port);
  }

  /** Queues a new connection attempt, from any state. */
  dial(reason = 'dialled again', isHeard = false): void {
    this.#enter({ kind: 'in line' }, reason);
    this.#host.dialQueue.join(this, isHeard);
  }

  connect(): void {
    this.#connect(this.#host.tls, undefined);
  }

  #connect(tls: BusTls | undefined, tlsFailure: string | undefined, rejected: readonly string[] = []): void {
    const { host, port } = this.address;
    let socket: Socket;
    try {
      socket =
        tls === undefined ? connect({ host, port, lookup: HOST_LOOKUP.forSockets }) : dialWithTls(this.address, tls);
    } catch (error) {
      this.#backOff(describe(error)); // an invalid port
      return;
    }
    const state: Dialling = {
      kind: 'dialling',
      socket,
      hasTls: tls !== undefined,
      tlsFailure,
      rejected,
      secret: undefined,
      progress: 'none',
      handshake: undefined,
      elapsedMs: 0,
      peer: undefined,
      verdict: undefined,
    };
    this.#state = state;
    socket.on('connect', () => {
      state.progress = 'connected';
      socket.setNoDelay(true).setKeepAlive(true, this.#host.context.limits.keepAliveMs);
    });
    socket.on(state.hasTls ? 'secureConnect' : 'connect', () => this.#begin(state));
    socket.on('data', (chunk: Buffer) => this.#receive(socket, chunk));
    socket.on('error', error => this.#fail(socket, describe(error)));
    socket.on('end', () => this.#fail(socket, 'the peer closed the connection'));
    socket.on('close', () => this.#fail(socket, 'the connection closed'));
  }

  /**
   * Call this when the peer at this address has connected. Skips the back-off, and unparks a link that was parked for a
   * different peer.
   */
  peerHeard(peer: NodeName): void {
    const isParkedForAnother = this.coveredBy !== undefined && this.coveredBy !== peer;
    if (this.#state.kind === 'waiting' || this.#state.kind === 'in line' || isParkedForAnother)
      this.dial('the peer connected', true);
  }

  /** Stops dialling: the peer is linked through another address. */
  park(coveredBy: NodeName): void {
    this.#enter({ kind: 'parked', coveredBy }, 'the peer has a link by another address');
  }

  /** Closes the link permanently. */
  close(): void {
    this.#enter({ kind: 'closed' }, 'closed by this node');
  }

  /** Sends the queued messages, if the link is up, and then closes it. */
  drain(): void {
    this.#draining = true;
    if (this.#state.kind === 'up') this.#state.sender.end();
    else this.close();
  }

  /** @param elapsedMs the time since the last tick, excluding pauses of this process. */
  tick(elapsedMs: number): void {
    if (this.#state.kind === 'dialling') return this.#checkHandshake(this.#state, elapsedMs);
    if (this.#state.kind !== 'up') return;
    const { sender, socket } = this.#state;
    sender.tick(elapsedMs);
    const limitMs = this.#host.context.limits.stallTimeoutMs;
    if (sender.stalledMs >= limitMs) this.#fail(socket, `no progress for ${milliseconds(limitMs)}`);
  }

  #checkHandshake(state: Dialling, elapsedMs: number): void {
    const { connectPermitMs, handshakeTimeoutMs, maxHandshakeTimeoutMs } = this.#host.context.limits;
    const isConnected = state.progress !== 'none';
    state.elapsedMs += elapsedMs;
    if (state.elapsedMs >= (isConnected ? handshakeTimeoutMs : connectPermitMs)) this.#host.dialQueue.leave(this);
    // The timeout grows, so that an overloaded peer is not kept busy by handshakes that all time out.
    const factor = isConnected ? 2 ** this.#timeouts : 1;
    if (state.elapsedMs < Math.min(maxHandshakeTimeoutMs, handshakeTimeoutMs * factor)) return;
    if (isConnected) this.#timeouts++;
    this.#giveUp(state, 'handshake timed out');
  }

  #vet(peer: PeerIdentity): string | undefined {
    if (this.#state.kind !== 'dialling') return 'closed';
    const verdict = this.#host.claim(this, peer);
    this.#lastName = peer.name;
    if (verdict === undefined) this.#state.peer = peer;
    this.#state.verdict = verdict;
    return verdict;
  }

  #begin(state: Dialling): void {
    if (this.#state !== state) return;
    const options = this.#host.options(peer => this.#vet(peer));
    const first = { text: options.secret, isForMembers: false };
    const untried = [first, ...(options.otherSecrets ?? [])].filter(({ text }) => !state.rejected.includes(text));
    const { text, isForMembers } = untried[0] ?? first;
    state.secret = { text, isLast: untried.length <= 1 };
    state.handshake = new DiallerHandshake({
      ...options,
      secret: text,
      isSecretForMembers: isForMembers,
      channelBinding: channelBindingOf(state.socket),
    });
    state.socket.write(state.handshake.start());
  }

  #receive(socket: Socket, chunk: Buffer): void {
    const state = this.#state;
    if (state.kind === 'up' && state.socket === socket) {
      const confirmed = state.receipts.push(chunk);
      if (confirmed === undefined || !state.sender.confirm(confirmed))
        this.#fail(socket, 'the peer sent an invalid receipt');
    } else if (state.kind === 'dialling' && state.socket === socket) {
      this.#continueHandshake(state, chunk);
    }
  }

  #continueHandshake(state: Dialling, chunk: Buffer): void {
    const { socket, handshake } = state;
    const outcome = handshake?.receive(chunk) ?? { kind: 'nonsense' };
    switch (outcome.kind) {
      case 'continue':
        if (outcome.reply === undefined) return;
        state.progress = 'greeted';
        socket.write(outcome.reply);
        return;
      case 'done':
        this.#enterUp(state, outcome.link);
        return;
      case 'declined':
        this.#enter(
          { kind: 'parked', coveredBy: state.verdict === 'covered' ? this.#lastName : undefined },
          outcome.reason,
        );
        return;
      case 'refused':
        if (outcome.reason === WRONG_SECRET && state.secret?.isLast === false) this.#retryWithNextSecret(state);
        else if (!this.#retryWithoutTls(state, outcome.reason)) this.#refuse(state, outcome.reason);
        return;
      case 'nonsense':
        this.#fail(socket, 'the process at this address is not a Coterie node');
        return;
    }
  }

  #enterUp({ socket, tlsFailure, secret, rejected }: Dialling, agreement: Agreement): void {
    const { peer } = agreement;
    const sender = new Sender(socket, this.#host.context);
    const sinceMs = performance.now();
    this.#state = { kind: 'up', socket, peer, sender, receipts: new ReceiptReader(), sinceMs };
    this.#loggedReason = undefined;
    this.#timeouts = 0;
    this.#host.dialQueue.leave(this);
    this.#host.log.info('link up', { peer: peer.name, actor: peer.actor, address: this.#addressText() });
    if (tlsFailure !== undefined) this.#host.log.warn('the link has no TLS', { peer: peer.name, reason: tlsFailure });
    if (secret?.text === '' && rejected.length > 0)
      this.#host.log.warn('the peer has no cluster secret', { peer: peer.name });
    this.#host.up(agreement, sender);
  }

  #refuse({ tlsFailure }: Dialling, reason: string): void {
    const isNew = this.#loggedReason !== reason;
    this.#loggedReason = reason;
    this.#backOff(reason);
    if (isNew)
      this.#host.log.warn('link refused', { address: this.#addressText(), reason, ...(tlsFailure && { tlsFailure }) });
    this.#host.refused(this.address, reason);
  }

  /** Handles the failure of `socket`, detected by either side. Only the first call for a connection has an effect. */
  #fail(socket: Socket, reason: string): void {
    const state = this.#state;
    if ((state.kind !== 'up' && state.kind !== 'dialling') || state.socket !== socket) return;
    if (state.kind === 'up') return this.#backOff(reason);
    const explained = isSecuring(state) ? explainTlsFailure(socket, reason) : reason;
    if (!this.#retryWithoutTls(state, explained)) this.#giveUp(state, explained);
  }

  /** Redials in plaintext, if that is allowed and may help. @returns whether it did. */
  #retryWithoutTls(state: Dialling, tlsFailure: string): boolean {
    if (!isSecuring(state) || this.#host.tls?.isOptional !== true) return false;
    state.socket.destroy();
    this.#connect(undefined, tlsFailure);
    return true;
  }

  #retryWithNextSecret({ socket, hasTls, tlsFailure, secret, rejected }: Dialling): void {
    socket.destroy();
    this.#connect(hasTls ? this.#host.tls : undefined, tlsFailure, [...rejected, secret!.text]);
  }

  #giveUp({ tlsFailure }: Dialling, reason: string): void {
    if (this.#loggedReason !== reason) {
      this.#loggedReason = reason;
      this.#host.log.warn('cannot connect to a peer', {
        address: this.#addressText(),
        reason,
        ...(tlsFailure && { tlsFailure }),
      });
    }
    this.#backOff(reason);
  }

  /** Dials again after the back-off. */
  #backOff(reason: string): void {
    const { backoffMinMs, backoffMaxMs, fewUnlinked } = this.#host.context.limits;
    const state = this.#state;
    // A link that broke soon after it came up counts as a failure, like one that never came up.
    if (state.kind === 'up' && performance.now() - state.sinceMs >= backoffMaxMs) this.#failures = 0;
    const waitMs = backoffMs(this.#host.random, this.#failures++, backoffMinMs, backoffMaxMs);
    const stretch = backoffStretch(this.#host.unlinked(), fewUnlinked);
    this.#enter({ kind: 'waiting', timer: setTimeout(() => this.dial(), waitMs * stretch) }, reason);
  }

  /** Enters `next` and releases the resources of the previous state. */
  #enter(next: LinkState, reason: string): void {
    const before = this.#state;
    this.#state = next;
    if (before.kind === 'waiting') clearTimeout(before.timer);
    if (before.kind === 'in line' || before.kind === 'dialling') this.#host.dialQueue.leave(this);
    if (before.kind !== 'up' && before.kind !== 'dialling') return;
    before.socket.destroy();
    if (before.kind === 'up') {
      before.sender.close();
      if (!this.#draining)
        this.#host.log.warn('link down', { peer: before.peer.name, address: this.#addressText(), reason });
    }
    if (before.peer !== undefined) this.#host.release(this, before.peer, before.kind === 'up');
  }

  #addressText(): string {
    return `${this.address.host}:${this.address.port}`;
  }
}

/** Whether a failure now is a TLS failure. In TLS 1.3 only the peer's hello shows that it accepted the certificate. */
function isSecuring({ hasTls, progress }: Dialling): boolean {
  return hasTls && progress === 'connected';
}

/** Prefers the error's code: if a host name has several addresses, the message of a connection error is empty. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return 'code' in error && typeof error.code === 'string' ? error.code : error.message;
}
