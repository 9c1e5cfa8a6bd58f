import { connect, isIP, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectWithTls } from 'node:tls';
import { reasonOf } from '../../io/tls/credentials.ts';
import type { BusAddress } from '../../lib/ports/outbox.ts';

/** The address and connection options of a node or Redis server. */
export interface Endpoint extends BusAddress {
  /** Undefined for no TLS. */
  readonly tls?: ConnectionOptions | undefined;
  /** Undefined for the user `default`. */
  readonly user?: string | undefined;
  /** Empty or undefined for none. */
  readonly password?: string | undefined;
}

export function connectTo({ host, port, tls }: Endpoint): Socket {
  if (tls === undefined) return connect({ host, port });
  // SNI allows only host names (RFC 6066).
  const socket = connectWithTls({ host, port, ...(isIP(host) === 0 && { servername: host }), ...tls });
  // Registered first, so that all other listeners see the explanation.
  return socket.on('error', error => {
    error.message = explain(error, Boolean(socket.authorizationError));
  });
}

/** The requests that authenticate a new connection. */
export function authRequests({ user, password = '' }: Endpoint): readonly (readonly string[])[] {
  if (user !== undefined) return [['AUTH', user, password]];
  return password === '' ? [] : [['AUTH', password]];
}

/** Precedes commands on keys. Ignore its error: an earlier release lacks the command, and the default view needs none. */
export const STANDALONE = ['COTERIE', 'STANDALONE'] as const;

function explain(error: NodeJS.ErrnoException, isCertificateError: boolean): string {
  const reason = reasonOf(error);
  if (error.code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return `its certificate is for another name; give that name as the host or as sni (${reason})`;
  if (isCertificateError) return `its certificate is not trusted (${error.message.split(';')[0]}); check cacert`;
  return reason === 'wrong version number' ? 'this port does not speak TLS' : reason;
}
