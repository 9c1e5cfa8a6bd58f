import { createServer } from 'node:net';
import { Failure } from '../../io/process/failure.ts';
import { type BusAddress, formatAddress } from '../../lib/ports/outbox.ts';

/** Turns a listen error that the user can fix into a `Failure` with advice. Returns other errors unchanged. */
export function explainListenError(error: unknown): unknown {
  const { code, syscall, address, port } = error as NodeJS.ErrnoException & { address?: string; port?: number };
  if (syscall !== 'listen' && syscall !== 'getaddrinfo') return error;
  const endpoint = address && port ? formatAddress({ host: address, port }) : (address ?? 'a port');
  if (port === -1)
    return new Failure(
      1,
      `cannot create the unixsocket ${address} (${code}); expected an unused path in a writable directory`,
    );
  switch (code) {
    case 'EADDRINUSE':
      return new Failure(1, `${endpoint} is in use by another process; choose other ports with --port and --bus-port`);
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT': // IPv6 on a system without it
    case 'EINVAL': // a link-local address without its interface
      return new Failure(1, `${endpoint} is not an address of this machine; choose another with --bind and --bus-bind`);
    case 'EACCES':
      return new Failure(1, `this user may not listen on ${endpoint}; choose a port above 1023`);
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return new Failure(1, `a host name to listen on cannot be resolved; choose another with --bind and --bus-bind`);
    default:
      return error;
  }
}

/** Checks that the address is free by briefly listening on it. @throws Failure if it is not. */
export function assertFree(address: BusAddress): Promise<void> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', error => reject(explainListenError(error)));
    server.listen(address, () => server.close(() => resolve()));
  });
}
