import { setTimeout as sleep } from 'node:timers/promises';
import { type Reply, sendRequests } from '../../src/tools/redis-client/resp-client.ts';
import { cpuSeconds } from './proc.ts';
import type { ServerProcess } from './server-process.ts';

const POLL_INTERVAL_MS = 100;
const REQUEST_TIMEOUT_MS = 10_000;
/** The CPU share that an idle server may use for timers, gossip and statistics. */
const REST_SHARE = 0.1;
const REST_TIMEOUT_MS = 10_000;
/** More than the traffic of an idle node. */
const PADDING = 'x'.repeat(64 << 10);

/** One side of a comparison: one or more servers. Clients connect to the first. */
export class Contestant {
  readonly name: string;
  readonly servers: readonly ServerProcess[];

  constructor(name: string, servers: readonly ServerProcess[]) {
    this.name = name;
    this.servers = servers;
  }

  get port(): number {
    return this.servers[0]!.port;
  }

  get pids(): number[] {
    return this.servers.map(server => server.pid);
  }

  /** The total CPU time of all servers, in seconds. */
  cpuSeconds(): number {
    return this.pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);
  }

  /** Waits until background work such as replication is done. */
  async rest(): Promise<void> {
    const deadlineMs = performance.now() + REST_TIMEOUT_MS;
    let beforeMs = performance.now();
    let before = this.cpuSeconds();
    while (performance.now() < deadlineMs) {
      await sleep(POLL_INTERVAL_MS);
      const [nowMs, now] = [performance.now(), this.cpuSeconds()];
      if ((now - before) * 1000 <= REST_SHARE * (nowMs - beforeMs) * this.servers.length) return;
      [beforeMs, before] = [nowMs, now];
    }
  }

  /** Keeps Coterie's nodes from counting as idle, and discarding their optimized code (`idle-memory.ts`). */
  async keepAwake(): Promise<void> {
    for (const server of this.servers) if (server.name.startsWith('coterie')) await command(server, 'ECHO', PADDING);
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map(server => server.stop()));
  }
}

/** The commands that authenticate a connection. */
export const login = (password: string | undefined): string[][] => (password === undefined ? [] : [['AUTH', password]]);

/** Sends one command on a new connection. @throws an error reply as an Error. */
export async function command(server: ServerProcess, ...args: string[]): Promise<Reply> {
  const requests = [...login(server.password), args];
  const reply = (await sendRequests({ host: '127.0.0.1', port: server.port }, requests, REQUEST_TIMEOUT_MS)).at(-1);
  if (reply instanceof Error) throw reply;
  return reply!;
}
