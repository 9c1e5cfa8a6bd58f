import type { ConnectionOptions } from 'node:tls';
import { Redis } from 'ioredis';
import { expect, inject } from 'vitest';
import { MALFORMED } from '../../src/node/node.ts';
import { isReady } from '../../src/tools/redis-client/node-list.ts';
import { CoterieProcess } from '../cli/coterie-process.ts';
import type { Authority } from '../io/tls/authority.ts';
import { freePorts } from '../support/free-ports.ts';
import { DEADLINE_MS, until } from '../support/until.ts';

/** The default, for tests that inject faults and whose clients expect errors. */
export const SHORT_TIMEOUT = ['--request-timeout', '500ms'];

/** The memory plan of a small container, for a share of the tests. */
export const SMALL_NODE = ['--memory-limit', '512mb'];

/** One node as a process of its own, and how to reach it. */
export class TestNode {
  readonly name: string;
  readonly port: number;
  readonly busPort: number;
  /** The executable for the next start. */
  program: string = inject('program');
  subcommand: 'start' | 'server' = 'start';
  readonly #arguments: readonly string[];
  readonly #environment: Readonly<Record<string, string>>;
  #process: CoterieProcess | undefined;

  constructor(
    name: string,
    port: number,
    busPort: number,
    extra: readonly string[],
    environment: Readonly<Record<string, string>> = {},
  ) {
    this.name = name;
    this.port = port;
    this.busPort = busPort;
    this.#environment = environment;
    const identity = ['--name', name, '--port', String(port), '--bus-port', String(busPort)];
    this.#arguments = [...identity, ...inject('nodeFlags'), ...extra];
  }

  /** What the process has written to its standard output and error since its last start. */
  get output(): string {
    return this.#process?.output ?? '';
  }

  /** The exit code of the process, null while it runs and when a signal ended it. */
  get exitCode(): number | null {
    return this.isRunning ? null : (this.#process?.child.exitCode ?? null);
  }

  get pid(): number {
    return this.#process!.child.pid!;
  }

  get isRunning(): boolean {
    return this.#process?.isRunning === true;
  }

  /** @param more flags for this start only, which override the others. */
  start(more: readonly string[] = []): void {
    this.#process = new CoterieProcess([this.subcommand, ...this.#arguments, ...more], this.#environment, {
      program: this.program,
    });
  }

  /** Signals the process and waits until it is gone. @returns its exit code, null when the signal ended it. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    return (await this.#process?.end(signal)) ?? null;
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.child.kill(signal);
  }
}

/** Flags for all nodes, or for each. */
type ExtraFlags = readonly string[] | ((name: string, port: number) => readonly string[]);

/** A cluster of real processes on loopback, on free ports. */
export class TestCluster {
  /** How new clients use TLS; undefined for not at all. */
  tls: ConnectionOptions | undefined;
  readonly #nodes: TestNode[];
  readonly #clients: Redis[] = [];

  /** @param nodes are started by the caller. */
  constructor(nodes: readonly TestNode[]) {
    this.#nodes = [...nodes];
  }

  get nodes(): readonly TestNode[] {
    return this.#nodes;
  }

  /** Creates `size` nodes that will look for each other on `host`. The caller starts them. */
  static async create(
    size: number,
    extra: ExtraFlags = [],
    host = '127.0.0.1',
    environment: Readonly<Record<string, string>> = {},
  ): Promise<TestCluster> {
    const extraOf = typeof extra === 'function' ? extra : () => extra;
    const ports = await freePorts(size * 2);
    const seeds = ports.slice(size).map(port => `${host}:${port}`);
    const discovery = size === 1 ? [] : ['--join', seeds.join(','), '--expect-nodes', String(size)];
    const nodes = Array.from(
      { length: size },
      (_, i) =>
        new TestNode(
          `n${i + 1}`,
          ports[i]!,
          ports[size + i]!,
          [...discovery, ...extraOf(`n${i + 1}`, ports[i]!)],
          environment,
        ),
    );
    return new TestCluster(nodes);
  }

  /** Creates and starts `size` nodes, and waits until each sees all the others alive. */
  static async start(size: number, extra?: ExtraFlags, host?: string, tls?: ConnectionOptions): Promise<TestCluster> {
    const cluster = await TestCluster.create(size, extra, host);
    cluster.tls = tls;
    return cluster.#startAll();
  }

  async #startAll(): Promise<TestCluster> {
    for (const node of this.nodes) node.start();
    try {
      await this.untilWhole();
    } catch (error) {
      await this.stop();
      throw error;
    }
    return this;
  }

  /** Starts nodes that accept only TLS, from clients and each other, with certificates of this authority. */
  static async startWithTls(size: number, authority: Authority, extra: readonly string[] = []): Promise<TestCluster> {
    const flags = (name: string, port: number) => [
      ...flagsOf({ ...authority.settingsFor(name), port: 'none', 'tls-port': port, 'tls-cluster': 'yes' }),
      ...extra,
    ];
    // With a secret, `admitOnly` may disable the default user.
    const cluster = await TestCluster.create(size, flags, '127.0.0.1', { COTERIE_CLUSTER_SECRET: 'secret' });
    cluster.tls = authority.clientOptions();
    return cluster.#startAll();
  }

  /** Starts one more node, which is to join the running cluster; does not wait until it has. */
  async add(name: string, extra: readonly string[] = []): Promise<TestNode> {
    const [port, busPort] = await freePorts(2);
    const seeds = this.nodes.map(node => `127.0.0.1:${node.busPort}`).join(',');
    const node = new TestNode(name, port!, busPort!, ['--join', seeds, ...extra]);
    this.#nodes.push(node);
    node.start();
    return node;
  }

  /** A client of node `index` (from 0) in keyspace `db`; closed with the cluster. */
  client(index: number, db = 0): Redis {
    const client = new Redis(this.nodes[index]!.port, '127.0.0.1', {
      db,
      ...(this.tls && { tls: this.tls }),
      maxRetriesPerRequest: 0,
      retryStrategy: () => 50,
      // Like Redis, a node refuses this part of the handshake, which would count in `INFO errorstats`.
      maintNotifications: 'disabled',
    });
    client.on('error', () => {});
    this.#clients.push(client);
    return client;
  }

  /**
   * Waits until every node (but those named) sees every other alive, linked and not rebuilding, and can timestamp
   * writes.
   */
  async untilWhole(except: readonly string[] = [], deadlineMs = DEADLINE_MS): Promise<void> {
    for (const [index, node] of this.nodes.entries()) {
      if (except.includes(node.name)) continue;
      const client = this.client(index);
      await until(
        `${node.name} sees the cluster whole`,
        async () => {
          const seen = await nodesSeenBy(client);
          const expected = this.nodes.filter(({ name }) => !except.includes(name));
          return expected.every(({ name }) => {
            const entry = seen.get(name);
            return entry !== undefined && isReady(entry) && entry.get('refilling') === 'no';
          });
        },
        deadlineMs,
      ).catch(cause => {
        const state = node.isRunning ? 'is running' : `has exited with ${node.exitCode ?? 'a signal'}`;
        throw new Error(`${node.name} ${state}, and its output ends with:\n${node.output.slice(-2000)}`, { cause });
      });
      client.disconnect();
    }
  }

  /** Creates a user with all permissions on every node, and allows new connections only as that user. */
  async admitOnly({ username, password }: { readonly username: string; readonly password: string }): Promise<void> {
    const clients = this.nodes.map((_, index) => this.client(index));
    await Promise.all(clients.map(client => client.ping()));
    await clients[0]!.call('ACL', 'SETUSER', username, 'on', `>${password}`, '~*', '&*', '+@all');
    await clients[0]!.call('ACL', 'SETUSER', 'default', 'off');
    for (const client of clients)
      await until('the node has the users', async () =>
        /user default off/.test(String(await client.call('ACL', 'LIST'))),
      );
  }

  async stop(): Promise<void> {
    for (const client of this.#clients) client.disconnect();
    for (const node of this.nodes) node.signal('SIGCONT');
    await Promise.all(this.nodes.map(node => node.end('SIGKILL')));
    const rejected = this.nodes.flatMap(({ output }) => output.split('\n')).filter(line => line.includes(MALFORMED));
    expect(rejected, 'messages that a peer could not decode').toEqual([]);
  }
}

export function flagsOf(settings: Readonly<Record<string, string | number>>): string[] {
  return Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
}

/** The reply to `COTERIE NODES`, by node. */
export async function nodesSeenBy(client: Redis): Promise<Map<string, Map<string, string>>> {
  const reply = (await client.call('COTERIE', 'NODES')) as unknown[][];
  return new Map(
    reply.map(fields => {
      const entry = new Map<string, string>();
      for (let i = 0; i < fields.length; i += 2) entry.set(String(fields[i]), String(fields[i + 1]));
      return [entry.get('name')!, entry];
    }),
  );
}
