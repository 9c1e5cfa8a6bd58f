import { once } from 'node:events';
import { chmodSync, lstatSync, rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { isLoopback } from '../../config/address.ts';
import type { BindAddress } from '../../config/config.ts';
import type { Requirement } from '../../config/kinds.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';
import type { Node } from '../../node/node.ts';
import type { FlushQueue } from '../flush-queue.ts';
import { listen } from '../listen.ts';
import { RateLimitedLog } from '../process/rate-limited-log.ts';
import { withSharedReadBuffer } from '../shared-read-buffer.ts';
import type { Certificates } from '../tls/certificates.ts';
import { TlsAcceptor } from '../tls/tls-acceptor.ts';
import { type ClientLimits, type ClientSocketHost, ClientSocketPump } from './client-socket.ts';
import { FanOut } from './fan-out.ts';

export interface ClientServerOptions {
  readonly flushQueue: FlushQueue;
  readonly host: string;
  /** The plaintext port; undefined for none. */
  readonly port: number | undefined;
  readonly tls: ClientTls | undefined;
  /** Undefined for none. It accepts TLS and plaintext as the other ports together do. */
  readonly sentinelPort?: number | undefined;
  /** They accept TLS and plaintext as `sentinelPort` does. */
  readonly replicaPorts?: readonly number[];
  /** Further addresses on which the same ports are opened. */
  readonly alsoBind?: readonly BindAddress[] | undefined;
  readonly unixSocket?: UnixSocket | undefined;
  readonly maxClients: number;
  /** Whether clients on other machines are rejected while the default user needs no password. */
  readonly isProtected?: boolean;
  /** 0 or undefined for no timeout. */
  readonly idleTimeoutMs?: number;
  readonly limits: ClientLimits;
  readonly log: Log;
}

export interface ClientTls {
  /** If it equals the plaintext port, one listener serves both. */
  readonly port: number;
  readonly certificates: Certificates;
  readonly authClients: Requirement;
}

/** The bound addresses, with the actual ports. Both are undefined if there is only a Unix socket. */
export interface ClientAddresses {
  readonly plain: BusAddress | undefined;
  readonly tls: BusAddress | undefined;
  readonly sentinel?: BusAddress | undefined;
  readonly replicaPorts?: readonly number[];
}

const LOG_INTERVAL_MS = 1000;
const IDLE_CHECK_MS = 500;

/** The errors of `listen` for an address that this machine does not have. */
const NO_SUCH_ADDRESS = ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EPROTONOSUPPORT'];

/** Clients recognise the beginning of this text of Redis. */
const DENIED =
  '-DENIED Redis is running in protected mode: the default user has no password, so only clients on this machine may connect. Set a password (requirepass), or set protected-mode to no if the network is trusted.\r\n';

interface UnixSocket {
  readonly path: string;
  /** The permission bits; 0 leaves them to the umask. */
  readonly mode: number;
}

/** The ports that Redis clients connect to. */
export class ClientServer {
  readonly #options: ClientServerOptions;
  readonly #servers: Server[] = [];
  readonly #clients = new Set<ClientSocketPump>();
  /** Disconnected clients whose commands are still running. A graceful shutdown waits for them. */
  readonly #finishing = new Set<ClientSocketPump>();
  /** Connections accepted before the node was ready. Nothing has been read from them. */
  readonly #early = new Set<Socket>();
  /** Connections that have not finished the TLS handshake. */
  readonly #securing = new Set<Socket>();
  readonly #log: RateLimitedLog;
  readonly #host: ClientSocketHost;
  #node: Node | undefined;
  #sentinel: BusAddress | undefined;
  readonly #replicaPorts: number[] = [];
  #nextId = 1;
  #isPaused = false;
  #nextIdleCheckMs = 0;
  /** Whether a graceful shutdown has used half of its time. */
  #isShutdownLate = false;
  #whenEmpty: () => void = () => {};

  constructor(options: ClientServerOptions) {
    this.#options = options;
    this.#log = new RateLimitedLog(options.log, LOG_INTERVAL_MS);
    const fanOut = new FanOut(options.flushQueue);
    this.#host = {
      flushLater: client => options.flushQueue.add(client),
      mayPublish: bytes => fanOut.take(bytes),
      closed: client => this.#closed(client),
      log: (event, fields) => this.#log.warn(event, fields),
    };
  }

  /** @throws the system error if an address is unavailable. */
  async listen(): Promise<ClientAddresses> {
    const { port, tls, replicaPorts = [], sentinelPort, unixSocket } = this.#options;
    if (unixSocket !== undefined) await this.#listenOnUnixSocket(unixSocket);
    const acceptsPlaintext = port === tls?.port && port !== 0;
    const plain = port === undefined || acceptsPlaintext ? undefined : await this.#listenOn(port, undefined);
    const secure = tls && (await this.#listenOn(tls.port, this.#acceptorOf(tls, 'tls-port', acceptsPlaintext)));
    if (sentinelPort !== undefined) {
      const acceptor = tls && this.#acceptorOf(tls, 'sentinel-port', port !== undefined);
      this.#sentinel = await this.#listenOn(sentinelPort, acceptor);
    }
    for (const each of replicaPorts) {
      const bound = await this.#listenOn(each, tls && this.#acceptorOf(tls, 'replica-ports', port !== undefined));
      this.#replicaPorts.push(bound.port);
    }
    return {
      plain: acceptsPlaintext ? secure : plain,
      tls: secure,
      sentinel: this.#sentinel,
      replicaPorts: this.#replicaPorts,
    };
  }

  #acceptorOf(
    tls: ClientTls,
    setting: 'tls-port' | 'sentinel-port' | 'replica-ports',
    acceptsPlaintext: boolean,
  ): TlsAcceptor {
    const { limits, log } = this.#options;
    return new TlsAcceptor(tls.certificates, {
      setting,
      needsCertificate: tls.authClients,
      acceptsPlaintext,
      timeoutMs: limits.authTimeoutMs,
      refusal: reason => `-ERR ${reason}\r\n`,
      log,
    });
  }

  /** Routes all connections to this node from now on, and closes those of a previous node. */
  serve(node: Node): void {
    this.#node = node;
    this.#nextId = node.firstClientId;
    for (const client of this.#clients) client.destroy();
    this.#finishing.clear();
    for (const socket of this.#early) {
      // A socket emits `end` only once, so a client that has already disconnected must be closed here or it would leak.
      if (socket.readableEnded) socket.destroy();
      else this.#open(socket, node);
    }
    this.#early.clear();
  }

  /** Closes the connections that wait for `serve`, with an error reply. */
  refuseEarly(error: string): void {
    for (const socket of this.#early) socket.resume().end(`-${error}\r\n`, () => socket.destroy());
    this.#early.clear();
  }

  /** Pauses or resumes the commands of all clients (`ClientBackpressure`). */
  setPaused(on: boolean): void {
    this.#isPaused = on;
    for (const client of this.#clients) client.setPaused(on);
  }

  /** Returns a client id that no connection will have. */
  takeId(): number {
    return this.#nextId++;
  }

  /** Forgets finished commands, and disconnects idle clients. */
  tick(nowMs: number): void {
    // Without its client, a transaction no longer waits for its replies to be read, and can finish in time.
    if (this.#isShutdownLate) for (const client of this.#clients) if (client.session.waitsForReader) client.destroy();
    for (const client of this.#finishing) if (!client.session.isRunning) this.#finishing.delete(client);
    if (this.#isEmpty) this.#whenEmpty();
    const { idleTimeoutMs } = this.#options;
    if (!idleTimeoutMs || nowMs < this.#nextIdleCheckMs) return;
    this.#nextIdleCheckMs = nowMs + IDLE_CHECK_MS;
    for (const client of this.#clients) if (client.idleMs(nowMs) >= idleTimeoutMs) client.destroy();
  }

  /** Stops accepting, replies to pending commands and closes every connection, forcibly after `deadlineMs`. */
  async close(deadlineMs: number): Promise<void> {
    for (const server of this.#servers) server.close();
    for (const socket of [...this.#early, ...this.#securing]) socket.destroy();
    for (const client of this.#clients) client.drain();
    if (this.#isEmpty) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#whenEmpty = resolve;
    const timers = [setTimeout(() => (this.#isShutdownLate = true), deadlineMs / 2), setTimeout(resolve, deadlineMs)];
    await promise;
    for (const timer of timers) clearTimeout(timer);
    const clients = [...this.#clients, ...this.#finishing].filter(({ session }) => session.isRunning).length;
    if (clients > 0)
      this.#options.log.warn('stopping before all commands have finished: raise shutdown-timeout', { clients });
    for (const client of this.#clients) client.destroy();
  }

  async #listenOn(port: number, acceptor: TlsAcceptor | undefined): Promise<BusAddress> {
    const { host, alsoBind = [] } = this.#options;
    // Otherwise `::` would also claim the IPv4 addresses in the list.
    const ipv6Only = alsoBind.length > 0;
    const listenAt = (address: BusAddress) =>
      listen(this.#createServer(acceptor), { ...address, ipv6Only }, error => this.#failed(error));
    const bound = await listenAt({ host, port });
    for (const { host, isOptional } of alsoBind) {
      await listenAt({ host, port: bound.port }).catch((error: NodeJS.ErrnoException) => {
        if (!isOptional || !NO_SUCH_ADDRESS.includes(error.code!)) throw error;
      });
    }
    return bound;
  }

  async #listenOnUnixSocket(unixSocket: UnixSocket): Promise<void> {
    const server = this.#createServer(undefined);
    await listenOnUnixSocket(server, unixSocket);
    server.on('error', error => this.#failed(error));
  }

  #createServer(acceptor: TlsAcceptor | undefined): Server {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: false }, socket =>
      this.#accept(socket, acceptor),
    );
    this.#servers.push(server);
    return server;
  }

  #failed({ message }: Error): void {
    this.#log.warn('client port failed', { reason: message });
  }

  #accept(socket: Socket, acceptor: TlsAcceptor | undefined): void {
    // Clients that have left count while their commands run, or they could fill the queues without bound.
    const count = this.#clients.size + this.#early.size + this.#securing.size + this.#finishing.size;
    if (count >= this.#options.maxClients) {
      this.#reject(socket, acceptor?.acceptsPlaintext ?? true);
    } else if (acceptor === undefined) {
      this.#admit(withSharedReadBuffer(socket));
    } else {
      this.#securing.add(socket);
      socket.on('close', () => this.#securing.delete(socket));
      acceptor.accept(socket, admitted => {
        this.#securing.delete(socket);
        this.#admit(admitted);
      });
    }
  }

  /** Closes immediately: a burst of connections must not exhaust the node's file descriptors. */
  #reject(socket: Socket, mayBePlain: boolean): void {
    socket.on('error', () => socket.destroy());
    if (mayBePlain) socket.write('-ERR max number of clients reached\r\n');
    else this.#log.warn('closed a connection before its TLS handshake: maxclients is reached', {});
    socket.destroy();
    if (this.#node !== undefined) this.#node.clients.counters.rejectedConnections++;
  }

  #admit(socket: Socket): void {
    if (this.#node === undefined) {
      this.#early.add(socket);
      socket.on('error', () => socket.destroy());
      socket.on('close', () => this.#early.delete(socket));
    } else {
      this.#open(socket, this.#node);
    }
  }

  #open(socket: Socket, node: Node): void {
    const { isProtected, limits, unixSocket } = this.#options;
    if (isProtected && isRemote(socket) && node.users.default.rules.admits([])) {
      node.clients.counters.rejectedConnections++;
      socket.on('error', () => socket.destroy()).resume();
      return void socket.end(DENIED, () => socket.destroy());
    }
    const client = new ClientSocketPump(this.#nextId++, socket, limits, this.#host, unixSocket?.path);
    client.isSentinel = this.#sentinel !== undefined && socket.localPort === this.#sentinel.port;
    client.replicaPort = this.#replicaPorts.find(port => port === socket.localPort);
    this.#clients.add(client);
    client.open(
      node.openSession(client, () => client.wake()),
      node.clients,
    );
    if (this.#isPaused) client.setPaused(true);
  }

  #closed(client: ClientSocketPump): void {
    this.#clients.delete(client);
    this.#node?.clients.close(client.id);
    if (client.session.isRunning) this.#finishing.add(client);
    if (this.#isEmpty) this.#whenEmpty();
  }

  get #isEmpty(): boolean {
    return this.#clients.size === 0 && this.#finishing.size === 0;
  }
}

/** A Unix socket has no local address. A TCP socket whose peer has already disconnected has no remote one. */
function isRemote({ localAddress, remoteAddress = '' }: Socket): boolean {
  return localAddress !== undefined && !isLoopback(remoteAddress.replace(/^::ffff:/, ''));
}

/**
 * Listens on a Unix socket. It replaces the socket of a process that has crashed, but no other file.
 *
 * @throws the system error if the path is unavailable.
 */
async function listenOnUnixSocket(server: Server, { path, mode }: UnixSocket): Promise<void> {
  if (await isAbandoned(path)) rmSync(path, { force: true });
  await once(server.listen({ path, backlog: 511 }), 'listening');
  if (mode !== 0) chmodSync(path, mode);
}

async function isAbandoned(path: string): Promise<boolean> {
  try {
    if (!lstatSync(path).isSocket()) return false;
    const socket = connect(path);
    await once(socket, 'connect');
    socket.destroy();
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
  }
}
