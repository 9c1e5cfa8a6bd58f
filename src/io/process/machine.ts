import { hostname, networkInterfaces } from 'node:os';
import type { Machine } from '../../config/config.ts';

/** The host name and the external addresses of this machine, IPv4 before IPv6. */
export function thisMachine(): Machine {
  const addresses = Object.values(networkInterfaces())
    .flatMap(list => list ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .sort((a, b) => Number(a.family === 'IPv6') - Number(b.family === 'IPv6'));
  return { hostname: hostname(), addresses: addresses.map(({ address }) => address) };
}
