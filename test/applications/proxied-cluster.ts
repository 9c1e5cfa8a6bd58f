import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import { run } from '../cli/server-process.ts';
import { TestCluster, type TestNode } from '../e2e/test-cluster.ts';
import { leaderOf } from '../programs/leader-of.ts';
import { freePorts } from '../support/free-ports.ts';
import { request } from './http.ts';
import { directoryWith, startService } from './service.ts';

/** The number of tasks in progress at any time, and so when the leader is killed. */
const CONCURRENCY = 4;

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

  private constructor(cluster: TestCluster, leader: TestNode, port: number, leaderPort: number) {
    this.leaderPort = leaderPort;
    this.#cluster = cluster;
    this.#leader = leader;
    this.port = port;
    this.client = cluster.client(cluster.nodes.findIndex(node => node !== leader));
  }

  static async start(): Promise<ProxiedCluster> {
    const [port, leaderPort, statusPort, ...httpPorts] = await freePorts(6);
    const httpPortOf = (name: string): number => httpPorts[Number(name.slice(1)) - 1]!;
    const data = directoryWith();
    const flagsOf = (name: string) => ['--data-dir', join(data, name), '--http-port', `${httpPortOf(name)}`];
    const cluster = await TestCluster.start(3, name => ['--preset', 'redis', ...flagsOf(name)]);
    onTestFinished(() => cluster.stop());
    await cluster.client(0).dbsize();
    const leader = await leaderOf(cluster.nodes[0]!.port);
    // The leader comes first, so that even an application with one connection uses it.
    const nodes = cluster.nodes.toSorted((a, b) => Number(b.name === leader) - Number(a.name === leader));
    const servers = nodes.map(node => `server ${node.name} 127.0.0.1:${node.port} check port ${httpPortOf(node.name)}`);
    const directory = directoryWith(() => ({ 'haproxy.cfg': haproxyConfig(port!, leaderPort!, statusPort!, servers) }));
    await startService(['haproxy', '-f', join(directory, 'haproxy.cfg')], {
      isReady: async () => (await request(`http://127.0.0.1:${statusPort}/`)).ok,
    });
    return new ProxiedCluster(cluster, nodes[0]!, port!, leaderPort!);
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
    expect(await leaderOf(this.#leader.port)).toBe(this.#leader.name);
    await this.#expectNoUnknownErrors();
    await this.#leader.end('SIGKILL');
  }

  /** Expects that clients have called these commands on the surviving nodes, which have a new leader. */
  async expectUsed(...commands: readonly string[]): Promise<void> {
    const called = (await this.#info('commandstats')).matchAll(/^cmdstat_(\S+):calls=[1-9]/gm);
    expect(Array.from(called, ([, name]) => name)).toEqual(expect.arrayContaining([...commands]));
    expect(await leaderOf(this.client.options.port!)).not.toBe(this.#leader.name);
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
