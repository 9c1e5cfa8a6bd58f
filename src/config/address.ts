import type { BusAddress } from '../lib/ports/outbox.ts';

const HOST_NAME =
  /^(?=.{1,253}$)[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?$/;
const IPV4 = /^\d+\.\d+\.\d+\.\d+$/;
const IPV6 = /^[0-9A-Fa-f:]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9_.-]+)?$/;

/**
 * Parses an IPv4 address, an IPv6 address without brackets, or a DNS name. Returns an IPv6 address in its canonical
 * form, in which the system reports its own addresses. Undefined if `text` is none of these.
 */
export function parseHost(text: string): string | undefined {
  if (IPV6.test(text)) return parseIpv6(text);
  const isHost = IPV4.test(text) ? text.split('.').every(part => Number(part) <= 255) : HOST_NAME.test(text);
  return isHost ? text : undefined;
}

function parseIpv6(text: string): string | undefined {
  const [address, zone] = text.split('%');
  const shortest = URL.parse(`http://[${address}]`)?.hostname.slice(1, -1);
  return shortest === undefined || zone === undefined ? shortest : `${shortest}%${zone}`;
}

/** Whether the host is a DNS name, which may resolve to any number of nodes. `localhost` does not count as one. */
export function isDnsName(host: string): boolean {
  return host !== 'localhost' && !IPV4.test(host) && !IPV6.test(host);
}

/** Parses a port, 0…65535; undefined if `text` is not one. */
export function parsePort(text: string): number | undefined {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : -1;
  return port >= 0 && port <= 65_535 ? port : undefined;
}

/** `host:port`, an IPv6 host in brackets: `n1:16379`, `10.0.0.1:16379`, `[::1]:16379`. */
export function parseAddress(text: string): BusAddress | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d+)$/.exec(text);
  const host = parseHost(match?.[1] ?? match?.[2] ?? '');
  const port = parsePort(match?.[3] ?? '');
  return host === undefined || !port ? undefined : { host, port };
}

/** True for `0.0.0.0` and `::`, which are for listening on all interfaces and not for connecting. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

/** Whether only this machine can reach the host. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || (IPV4.test(host) && host.startsWith('127.'));
}
