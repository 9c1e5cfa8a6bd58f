import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/** Each Vitest worker has its own port range, outside the kernel's ephemeral range. */
const FIRST_PORT = 11_000;
const PORTS_OF_WORKER = 1_000;
const WORKERS = 5;
let lastPort = process.pid;

/** Ports that were free a moment ago, all different. */
export async function freePorts(count: number): Promise<number[]> {
  const worker = process.env['VITEST_POOL_ID'];
  if (worker === undefined) return ephemeralPorts(count);
  const first = FIRST_PORT + PORTS_OF_WORKER * (Number(worker) % WORKERS);
  const ports: number[] = [];
  while (ports.length < count) {
    const port = first + (++lastPort % PORTS_OF_WORKER);
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

export async function freePort(): Promise<number> {
  return (await freePorts(1))[0]!;
}

/** Outside of Vitest no range is reserved, and several runs may share a machine. So the kernel chooses. */
async function ephemeralPorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map(server => once(server, 'listening')));
  const ports = servers.map(server => (server.address() as AddressInfo).port);
  await Promise.all(servers.map(server => once(server.close(), 'close')));
  return ports;
}

/**
 * The first of `count` ports in a row that are free, as are the bus ports 10,000 above them. The search starts where
 * those are below the kernel's ephemeral range, from which any outgoing connection may take one.
 */
export async function freePortRange(count: number): Promise<number> {
  const worker = Number(process.env['VITEST_POOL_ID'] ?? 0) % WORKERS;
  for (let first = 16_500 + PORTS_OF_WORKER * worker + (process.pid % 15) * 10; first < 55_000; first += count) {
    const ports = Array.from({ length: count }, (_, index) => first + index);
    const free = await Promise.all(ports.flatMap(port => [isFree(port), isFree(port + 10_000)]));
    if (free.every(Boolean)) return first;
  }
  throw new Error('no free ports in a row');
}

/** True while nothing listens there. */
export function isFree(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(true)));
  });
}
