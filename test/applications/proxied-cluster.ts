import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { expect } from 'vitest';
import { run } from '../cli/server-process.ts';
import { ON_DISK, PRESET, startCluster, type TestCluster, type TestNode, WITH_HTTP } from '../e2e/test-cluster.ts';
import { freePorts } from '../support/free-ports.ts';
import { request } from './http.ts';
import { directoryWith, startService } from './service.ts';

/** The number of tasks in progress at any time, and so when the leader is killed. */
const CONCURRENCY = 4;

type Nodes = Awaited<ReturnType<TestCluster['leaderFirst']>>;

/** Three nodes with the preset `redis` and disks, behind one HAProxy address. They run until the end of the test. */
export class ProxiedCluster {
  /** The port of HAProxy on 127.0.0.1. */
  readonly port: number;
  /** Another port of HAProxy, all of whose connections go to the leader until it dies, and then to one follower. */
  readonly leaderPort: number;
  /** A client of a node that is not killed. */
  readonly client: Redis;
  readonly #cluster: TestCluster;
  readonly #leader: TestNode;

  private constructor(cluster: TestCluster, [leader, follower]: Nodes, port: number, leaderPort: number) {
    this.leaderPort = leaderPort;
    this.#cluster = cluster;
    this.#leader = leader;
    this.port = port;
    this.client = cluster.client(follower);
  }

  static async start(): Promise<ProxiedCluster> {
    const [port, leaderPort, statusPort] = await freePorts(3);
    const cluster = await startCluster(3, [PRESET, ON_DISK, WITH_HTTP]);
    await cluster.client(0).dbsize();
    // The leader comes first, so that even an application with one connection uses it.
    const nodes = await cluster.leaderFirst();
    const servers = nodes.map(node => `server ${node.name} 127.0.0.1:${node.port} check port ${node.httpPort}`);
    const directory = directoryWith(() => ({ 'haproxy.cfg': haproxyConfig(port!, leaderPort!, statusPort!, servers) }));
    await startService(['haproxy', '-f', join(directory, 'haproxy.cfg')], {
      isReady: async () => (await request(`http://127.0.0.1:${statusPort}/`)).ok,
    });
    return new ProxiedCluster(cluster, nodes, port!, leaderPort!);
  }

  /**
   * Runs the tasks numbered from 0, and kills the leader when half of them have started. The others continue through the
   * election.
   *
   * @param aroundKill can postpone the kill, while the other tasks continue.
   * @returns their results.
   */
  async whileLeaderDies<T>(
    count: number,
    task: (index: number) => Promise<T>,
    aroundKill = (kill: () => Promise<void>) => kill(),
  ): Promise<T[]> {
    const results: T[] = [];
    let next = 0;
    const work = async (): Promise<void> => {
      for (let index = next++; index < count; index = next++) {
        if (index === count >> 1) await aroundKill(() => this.#killLeader());
        results[index] = await task(index);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
    return results;
  }

  async #killLeader(): Promise<void> {
    expect((await this.#cluster.leaderFirst())[0].name).toBe(this.#leader.name);
    await this.#expectNoUnknownErrors();
    await this.#leader.end('SIGKILL');
  }

  /** Expects that clients have called these commands on the surviving nodes, which have a new leader. */
  async expectUsed(...commands: readonly string[]): Promise<void> {
    const called = (await this.#info('commandstats')).matchAll(/^cmdstat_(\S+):calls=[1-9]/gm);
    expect(Array.from(called, ([, name]) => name)).toEqual(expect.arrayContaining([...commands]));
    expect((await this.#cluster.leaderFirst())[0].name).not.toBe(this.#leader.name);
    await this.#expectNoUnknownErrors();
  }

  /** Applications often ignore errors. Only `NOSCRIPT`, after which a client sends its script, is expected. */
  async #expectNoUnknownErrors(): Promise<void> {
    const errors = (await this.#info('errorstats')).match(/^errorstat_(?!NOSCRIPT:)\S+/gm) ?? [];
    const failed = (await this.#info('commandstats')).match(/^cmdstat_.*(?:rejected|failed)_calls=[1-9].*/gm) ?? [];
    expect(errors, failed.join('\n')).toEqual([]);
  }

  /** One section of the `INFO` of all running nodes. */
  async #info(section: string): Promise<string> {
    const running = this.#cluster.nodes.filter(({ isRunning }) => isRunning);
    return (await Promise.all(running.map(({ port }) => run(port, `INFO ${section}`)))).join('');
  }
}

function haproxyConfig(port: number, leaderPort: number, statusPort: number, servers: readonly string[]): string {
  return `
defaults
  timeout connect 1s
  timeout client 1h
  timeout server 1h
  retries 3
  option redispatch 1
  option httpchk GET /readyz
  default-server inter 1s fall 2 rise 1 on-marked-down shutdown-sessions

# Otherwise it opens a socket to the machine's name server. Nothing is resolved.
resolvers default
  nameserver unused 127.0.0.1:${statusPort}

listen coterie
  bind 127.0.0.1:${port}
  balance roundrobin
  ${servers.join('\n  ')}

listen leader
  bind 127.0.0.1:${leaderPort}
  balance first
  ${servers.join('\n  ')}

frontend status
  bind 127.0.0.1:${statusPort}
  mode http
  monitor-uri /
  monitor fail if { nbsrv(coterie) lt 3 } || { nbsrv(leader) lt 3 }
`;
}
