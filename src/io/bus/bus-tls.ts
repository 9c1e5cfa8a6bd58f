import type { Socket } from 'node:net';
import { connect, TLSSocket } from 'node:tls';
import type { Log } from '../../ports/log.ts';
import type { BusAddress } from '../../ports/outbox.ts';
import type { Certificates } from '../tls/certificates.ts';
import { TlsAcceptor } from '../tls/tls-acceptor.ts';
import { encodeEarlyRefusal } from './handshake-wire.ts';

/** Mutual TLS for the links of a bus. */
export interface BusTls {
  readonly certificates: Certificates;
  /** Whether links without TLS are made and taken too. */
  readonly isOptional: boolean;
}

export function busAcceptor({ certificates, isOptional }: BusTls, timeoutMs: number, log: Log): TlsAcceptor {
  return new TlsAcceptor(certificates, {
    setting: 'tls-cluster',
    needsCertificate: 'yes',
    takesPlain: isOptional,
    timeoutMs,
    refusal: encodeEarlyRefusal,
    log,
  });
}

/**
 * The peer's certificate must come from an authority of this node. The names in it are not checked: nodes are dialled at
 * addresses that change, and the handshake of the bus proves who they are.
 */
export function dialWithTls({ host, port }: BusAddress, { certificates }: BusTls): TLSSocket {
  const secureContext = certificates.current.context;
  return connect({ host, port, secureContext, rejectUnauthorized: true, checkServerIdentity: () => undefined });
}

/** The `tls-exporter` channel binding (RFC 9266); undefined without TLS. */
export function channelBindingOf(socket: Socket): Buffer | undefined {
  if (!(socket instanceof TLSSocket)) return undefined;
  return socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}

/** Says what to look at when a dialled connection has ended for this reason before the peer has greeted. */
export function explainTlsFailure(socket: Socket, reason: string): string {
  if ((socket as TLSSocket).authorizationError)
    return `the peer's certificate fails the check against tls-ca-cert-file (${reason})`;
  if (reason.startsWith('ERR_SSL_')) return `the TLS handshake failed (${reason})`;
  return 'the peer ended the TLS handshake: it is still starting, or does not have tls-cluster';
}
