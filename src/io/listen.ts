import type { AddressInfo, Server } from 'node:net';
import type { BusAddress } from '../lib/ports/outbox.ts';

/**
 * Starts listening. Port 0 picks a free port.
 *
 * @returns the bound address.
 * @param onError receives later errors, such as a failed accept. The server keeps running.
 * @throws the system error if the address is unavailable.
 */
export function listen(
  server: Server,
  { host, port, ipv6Only = false }: BusAddress & { readonly ipv6Only?: boolean },
  onError: (error: Error) => void,
): Promise<BusAddress> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, ipv6Only, backlog: 511 }, () => {
      server.off('error', reject).on('error', onError);
      const address = server.address() as AddressInfo;
      resolve({ host: address.address, port: address.port });
    });
  });
}

/** The addresses on which a node listens. */
export interface NodeAddresses {
  /** The client address, with the actual port. With `port: none` it equals `tls`, or has port 0. */
  readonly client: BusAddress;
  /** The address for clients with TLS; undefined without `tls-port`. */
  readonly tls: BusAddress | undefined;
  /** The address at which the node is a Redis Sentinel; undefined without `sentinel-port`. */
  readonly sentinel: BusAddress | undefined;
  /** The address for other nodes, for their `join`. */
  readonly bus: BusAddress;
  /** The address of metrics and the console; undefined without `http-port`. */
  readonly http: BusAddress | undefined;
}
