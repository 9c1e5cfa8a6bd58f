import type { Server as NetServer, Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Requirement } from '../../config/kinds.ts';
import type { Log } from '../../lib/ports/log.ts';
import { RateLimitedLog } from '../process/rate-limited-log.ts';
import type { Certificates } from './certificates.ts';
import { type Credentials, reasonOf } from './credentials.ts';

export interface TlsAcceptorOptions {
  /** The setting that has turned TLS on for this port, for messages. */
  readonly setting: string;
  /** Whether the client must present a certificate. */
  readonly needsCertificate: Requirement;
  /** Whether plaintext connections are accepted too. */
  readonly acceptsPlaintext: boolean;
  /** Deadline from the connection to the end of the handshake, however slowly bytes arrive. */
  readonly timeoutMs: number;
  /** Encodes a rejection in the port's protocol. */
  refusal(reason: string): string | Uint8Array;
  readonly log: Log;
}

/** The content type of a handshake record (RFC 8446, 5.1). No request of RESP, HTTP or the bus begins with this byte. */
const TLS_HANDSHAKE = 22;

/** Rejected clients and nodes keep retrying, so the log is rate-limited. */
const LOG_INTERVAL_MS = 10_000;

/**
 * Adds TLS to connections accepted by a `net.Server`, using the current certificates. That server thus counts a
 * connection from the start, and one port can serve both TLS and plaintext.
 *
 * Handshakes run in a `tls.Server` that does not listen: only there does Node.js report whether a client certificate is
 * valid.
 */
export class TlsAcceptor {
  readonly #certificates: Certificates;
  readonly #options: TlsAcceptorOptions;
  readonly #log: RateLimitedLog;
  /** The continuation of each handshake in progress, by `endsOf`: the server does not say which socket it wrapped. */
  readonly #handshakes = new Map<string, (secured: TLSSocket) => void>();
  #server: { readonly credentials: Credentials; readonly tls: Server } | undefined;

  constructor(certificates: Certificates, options: TlsAcceptorOptions) {
    this.#certificates = certificates;
    this.#options = options;
    this.#log = new RateLimitedLog(options.log, LOG_INTERVAL_MS);
  }

  get acceptsPlaintext(): boolean {
    return this.#options.acceptsPlaintext;
  }

  /**
   * Either calls `admit` with the socket to use from then on, or closes `socket` within `timeoutMs`. Destroying `socket`
   * ends the connection at any time.
   */
  accept(socket: Socket, admit: (admitted: Socket) => void): void {
    const { acceptsPlaintext, timeoutMs, setting } = this.#options;
    const pass = (admitted: Socket): void => {
      clearTimeout(timer);
      admit(admitted);
    };
    const readFirstByte = (): void => {
      const chunk: Buffer | null = socket.read();
      if (chunk === null) return void socket.destroy();
      socket.unshift(chunk);
      if (chunk[0] === TLS_HANDSHAKE) this.#handshake(socket, pass);
      else if (acceptsPlaintext) pass(socket);
      else this.#refuse(socket, `this port takes only TLS (${setting})`);
    };
    const timer = setTimeout(() => {
      // A TLS client sends immediately. A plaintext client may idle for long before its first request.
      if (acceptsPlaintext && socket.bytesRead === 0) pass(socket.off('readable', readFirstByte));
      else socket.destroy();
    }, timeoutMs).unref();
    socket.once('readable', readFirstByte);
    socket.on('error', () => socket.destroy());
    socket.on('close', () => clearTimeout(timer));
  }

  /**
   * Routes the connections of a server with its own listeners, such as an HTTP server, through `accept`. The server
   * keeps its limits.
   */
  secure(server: NetServer): void {
    const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
    const serve = (admitted: Socket): void => {
      if (!server.listening) admitted.destroy();
      else for (const listener of listeners) listener.call(server, admitted);
    };
    server.removeAllListeners('connection').on('connection', socket => this.accept(socket, serve));
  }

  #handshake(socket: Socket, pass: (secured: TLSSocket) => void): void {
    const ends = endsOf(socket);
    const { allowHalfOpen } = socket;
    // Until it is admitted, a client that half-closes counts as disconnected.
    socket.allowHalfOpen = false;
    const finish = (secured: TLSSocket): void => {
      if (socket.destroyed) return;
      secured.on('error', () => secured.destroy());
      secured.disableRenegotiation();
      const problem = this.#problemWithCertificate(secured);
      if (problem !== undefined) return this.#refuse(secured, problem);
      secured.allowHalfOpen = allowHalfOpen;
      pass(secured);
    };
    this.#handshakes.set(ends, finish);
    socket.on('close', () => this.#handshakes.get(ends) === finish && this.#handshakes.delete(ends));
    this.#currentServer().emit('connection', socket);
  }

  #problemWithCertificate(secured: TLSSocket): string | undefined {
    const { needsCertificate } = this.#options;
    // `authorized` is not enough: some Node.js versions set it for a resumed session that had no certificate.
    if (secured.getPeerX509Certificate() === undefined)
      return needsCertificate === 'yes' ? 'this port needs a client certificate' : undefined;
    if (secured.authorized) return undefined;
    return `the client certificate fails the check against tls-ca-cert-file (${secured.authorizationError})`;
  }

  /** Discards input until the client closes or times out: closing now could discard the reason. */
  #refuse(socket: Socket, reason: string): void {
    this.#logFailure(socket, reason);
    socket.on('data', () => {}).end(this.#options.refusal(reason));
  }

  /** New certificates get a new server, so that no session authorised by the previous CAs can be resumed. */
  #currentServer(): Server {
    const credentials = this.#certificates.current;
    if (this.#server?.credentials === credentials) return this.#server.tls;
    const { needsCertificate, timeoutMs } = this.#options;
    const tls = createServer({
      ...credentials.options,
      requestCert: needsCertificate !== 'no',
      // `#problemWithCertificate` decides, so that the other side learns the reason.
      rejectUnauthorized: false,
      handshakeTimeout: timeoutMs,
    });
    tls.on('secureConnection', secured => {
      const finish = this.#handshakes.get(endsOf(secured));
      if (finish === undefined) secured.destroy();
      else finish(secured);
    });
    tls.on('tlsClientError', (error, secured) => {
      this.#logFailure(secured, reasonOf(error));
      secured.destroy();
    });
    this.#server = { credentials, tls };
    return tls;
  }

  #logFailure({ remoteAddress }: Socket, reason: string): void {
    this.#log.warn('a TLS handshake failed', {
      setting: this.#options.setting,
      address: remoteAddress,
      reason,
    });
  }
}

/** The 4-tuple that identifies an open TCP connection. */
function endsOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}
