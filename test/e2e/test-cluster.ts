import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import { Redis, type RedisOptions } from 'ioredis';
import { afterAll, beforeAll, expect, inject, onTestFinished } from 'vitest';
import { MALFORMED } from '../../src/node/node.ts';
import { isReady } from '../../src/tools/redis-client/node-list.ts';
import { fieldOf, type Reply } from '../../src/tools/redis-client/resp-client.ts';
import { CoterieProcess, coterie } from '../cli/coterie-process.ts';
import { run } from '../cli/server-process.ts';
import type { Authority } from '../io/tls/authority.ts';
import { freePorts } from '../support/free-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';

/** Flags, or a function that gives each node its own. Later ones override earlier ones. */
export type Flags = string | readonly Flags[] | ((node: TestNode) => Flags);

/** The default, for tests that inject faults and whose clients expect errors. */
export const SHORT_TIMEOUT = ['--request-timeout', '500ms'];
/** The memory plan of a small container, for a share of the tests. */
export const SMALL_NODE = ['--memory-limit', '512mb'];
export const PRESET = ['--preset', 'redis'];
export const ON_DISK: Flags = ({ dir }) => ['--data-dir', dir];
export const WITH_HTTP: Flags = ({ httpPort }) => ['--http-port', String(httpPort)];

/** Gives each node a configuration file with this YAML. */
export function withConfig(text: string): Flags {
  return ({ dir }) => {
    writeFileSync(`${dir}.yaml`, text);
    return ['--config', `${dir}.yaml`];
  };
}

export function flagsOf(settings: Readonly<Record<string, string | number>>): string[] {
  return Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
}

interface NodeOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Another executable than the one under test, such as an earlier release. */
  readonly program?: string;
  /** `server` runs in the node's `dir`. */
  readonly subcommand?: 'start' | 'server';
}

interface ClusterOptions extends NodeOptions {
  /** Where the nodes look for each other. */
  readonly host?: string;
  /** The nodes then accept only TLS, from clients and each other, with certificates of this authority. */
  readonly authority?: Authority;
}

/** One node as a process of its own, and how to reach it. */
export class TestNode {
  readonly name: string;
  /** A path of its own in the cluster's directory. */
  readonly dir: string;
  readonly port: number;
  readonly busPort: number;
  /** This and `sentinelPort` are reserved for the node, which listens on them only if a flag says so. */
  readonly httpPort: number;
  readonly sentinelPort: number;
  /** The executable and the environment for the next start. */
  program: string;
  env: Readonly<Record<string, string>>;
  readonly #subcommand: 'start' | 'server';
  readonly #flags: Flags;
  /** Evaluated at the first start, when the ports of all nodes are known. */
  #arguments: readonly string[] | undefined;
  #process: CoterieProcess | undefined;

  constructor(name: string, dir: string, ports: readonly number[], flags: Flags, options: NodeOptions) {
    this.name = name;
    this.dir = dir;
    [this.port, this.busPort, this.httpPort, this.sentinelPort] = ports as [number, number, number, number];
    this.program = options.program ?? inject('program');
    this.env = options.env ?? {};
    this.#subcommand = options.subcommand ?? 'start';
    const isServer = this.#subcommand === 'server';
    if (isServer) mkdirSync(dir);
    const identity = flagsOf({ name, port: this.port, 'bus-port': this.busPort });
    this.#flags = [identity, isServer ? flagsOf({ bind: '127.0.0.1', dir }) : [], inject('nodeFlags'), flags];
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
    this.#arguments ??= this.#evaluate(this.#flags);
    const args = [this.#subcommand, ...this.#arguments, ...more];
    this.#process = new CoterieProcess(args, this.env, { program: this.program });
  }

  /** Signals the process and waits until it is gone. @returns its exit code, null when the signal ended it. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    return (await this.#process?.end(signal)) ?? null;
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.child.kill(signal);
  }

  /** A client that reconnects, but retries no command and emits no error. The caller disconnects it. */
  connect(db: number, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
    return new Redis(this.port, '127.0.0.1', {
      db,
      maxRetriesPerRequest: 0,
      retryStrategy: () => 50,
      // Like Redis, a node refuses this part of the handshake, which would count in `INFO errorstats`.
      maintNotifications: 'disabled',
      ...options,
    }).on('error', () => {});
  }

  /** Runs a subcommand against this node. A later `-p` overrides its port. */
  cli(command: string, ...args: readonly string[]): ReturnType<typeof coterie> {
    return coterie([command, '-p', String(this.port), ...args]);
  }

  #evaluate(flags: Flags): readonly string[] {
    if (typeof flags === 'string') return [flags];
    return typeof flags === 'function' ? this.#evaluate(flags(this)) : flags.flatMap(each => this.#evaluate(each));
  }
}

/** Starts a cluster that lasts until the end of the current test, and waits until it is whole. */
export async function startCluster(size: number, flags?: Flags, options?: ClusterOptions): Promise<TestCluster> {
  return (await createCluster(size, flags, options)).start();
}

/** Like `startCluster`, but the caller starts the nodes. */
export function createCluster(size: number, flags?: Flags, options?: ClusterOptions): Promise<TestCluster> {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  return cluster.create(size, flags, options);
}

/** Like `startCluster`, for all tests of the current file or suite. It has no nodes until their hooks run. */
export function sharedCluster(size: number, flags?: Flags, options?: ClusterOptions): TestCluster {
  const cluster = new TestCluster();
  beforeAll(async () => void (await (await cluster.create(size, flags, options)).start()));
  afterAll(() => cluster.close());
  return cluster;
}

/** A cluster of real processes on loopback, on free ports. */
export class TestCluster {
  /** How new clients use TLS; undefined for not at all. */
  tls: ConnectionOptions | undefined;
  readonly #nodes: TestNode[] = [];
  readonly #outsiders: TestNode[] = [];
  readonly #clients: Redis[] = [];
  #directory: string | undefined;

  get nodes(): readonly TestNode[] {
    return this.#nodes;
  }

  /** The port of the first node. */
  get port(): number {
    return this.nodes[0]!.port;
  }

  /** A temporary directory, which has the `dir` of each node. */
  get directory(): string {
    this.#directory ??= temporaryDirectory();
    return this.#directory;
  }

  /** Creates the nodes `n1`, `n2` and so on, which will bootstrap the cluster together. */
  async create(size: number, flags: Flags = [], { host, authority, ...options }: ClusterOptions = {}): Promise<this> {
    const discovery = () =>
      size === 1 ? [] : [joinFlags(this.nodes.slice(0, size), host), '--expect-nodes', `${size}`];
    const tls: Flags = ({ name, port }) =>
      authority
        ? flagsOf({ ...authority.settingsFor(name), port: 'none', 'tls-port': port, 'tls-cluster': 'yes' })
        : [];
    // With a secret, `admitOnly` may disable the default user.
    const env = { ...(authority && { COTERIE_CLUSTER_SECRET: 'secret' }), ...options.env };
    this.tls = authority?.clientOptions();
    for (let i = 1; i <= size; i++)
      this.#nodes.push(await this.#createNode(`n${i}`, [discovery, tls, flags], { ...options, env }));
    return this;
  }

  /** Starts these nodes, and waits until the cluster is whole. */
  async start(nodes = this.nodes): Promise<this> {
    for (const node of nodes) node.start();
    await this.untilWhole();
    return this;
  }

  /** Stops these nodes at once, starts them again, and waits until the cluster is whole. */
  async restart(signal: NodeJS.Signals, nodes = this.nodes): Promise<void> {
    await Promise.all(nodes.map(node => node.end(signal)));
    await this.start(nodes);
  }

  /** Starts one more node, which is to join the running cluster; does not wait until it has. */
  async add(name: string, flags: Flags = [], options: NodeOptions = {}): Promise<TestNode> {
    const node = await this.#createNode(name, [joinFlags(this.nodes), flags], options);
    this.#nodes.push(node);
    node.start();
    return node;
  }

  /** Like `add`, for a node that the cluster may refuse. It is not among `nodes`. */
  async addOutsider(name: string, flags: Flags = []): Promise<TestNode> {
    const node = await this.#createNode(name, [joinFlags(this.nodes), flags], {});
    this.#outsiders.push(node);
    node.start();
    return node;
  }

  async #createNode(name: string, flags: Flags, options: NodeOptions): Promise<TestNode> {
    return new TestNode(name, join(this.directory, name), await freePorts(4), flags, options);
  }

  /** A client of a node, or of the node with this index (from 0), in keyspace `db`; closed with the cluster. */
  client(node: TestNode | number, db = 0): Redis {
    const client = (typeof node === 'number' ? this.nodes[node]! : node).connect(db, this.tls && { tls: this.tls });
    this.#clients.push(client);
    return client;
  }

  /** A new client of each node. */
  clients(db = 0): Redis[] {
    return this.nodes.map(node => this.client(node, db));
  }

  /** Runs a subcommand against the first node. */
  cli(command: string, ...args: readonly string[]): ReturnType<typeof coterie> {
    return this.nodes[0]!.cli(command, ...args);
  }

  /** Backs up one node. @returns the backup's path. */
  async backUp(name: string, node: TestNode | number = 0): Promise<string> {
    return String(await this.client(node).call('COTERIE', 'BACKUP', name));
  }

  /** Restores these backups through the first node, and expects no error or warning. @returns the report. */
  async restore(...paths: readonly string[]): Promise<string> {
    const { status, stdout, stderr } = await this.cli('restore', '--from', ...paths);
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    return stdout;
  }

  /** Waits until a running node names a leader of the first Raft group. @returns the nodes, beginning with that one. */
  async leaderFirst(): Promise<readonly [leader: TestNode, follower: TestNode, ...TestNode[]]> {
    let leader: TestNode | undefined;
    await until('there is a leader', async () => {
      const [groups] = await run(this.nodes.find(node => node.isRunning)!.port, 'COTERIE GROUPS');
      leader = this.nodes.find(({ name }) => name === fieldOf((groups as Reply[])[0]!, 'leader'));
      return leader !== undefined;
    });
    return [leader, ...this.nodes.filter(node => node !== leader)] as [TestNode, TestNode];
  }

  /**
   * Waits until every node (but those named) sees every other alive, linked and not rebuilding, and can timestamp
   * writes.
   */
  async untilWhole(except: readonly string[] = []): Promise<void> {
    const expected = this.nodes.filter(({ name }) => !except.includes(name));
    for (const node of expected) {
      const client = this.client(node);
      await until(`${node.name} sees the cluster whole`, async () => {
        const seen = await nodesSeenBy(client);
        return expected.every(({ name }) => {
          const entry = seen.get(name);
          return entry !== undefined && isReady(entry) && entry.get('refilling') === 'no';
        });
      }).catch(cause => {
        const state = node.isRunning ? 'is running' : `has exited with ${node.exitCode ?? 'a signal'}`;
        throw new Error(`${node.name} ${state}, and its output ends with:\n${node.output.slice(-2000)}`, { cause });
      });
      client.disconnect();
    }
  }

  /** Creates a user with all permissions on every node, and allows new connections only as that user. */
  async admitOnly({ username, password }: { readonly username: string; readonly password: string }): Promise<void> {
    const clients = this.clients();
    await Promise.all(clients.map(client => client.ping()));
    await clients[0]!.call('ACL', 'SETUSER', username, 'on', `>${password}`, '~*', '&*', '+@all');
    await clients[0]!.call('ACL', 'SETUSER', 'default', 'off');
    for (const client of clients)
      await until('the node has the users', async () =>
        /user default off/.test(String(await client.call('ACL', 'LIST'))),
      );
  }

  /** Kills all nodes, and keeps their files. */
  async stop(): Promise<void> {
    const nodes = [...this.nodes, ...this.#outsiders];
    for (const client of this.#clients) client.disconnect();
    for (const node of nodes) node.signal('SIGCONT');
    await Promise.all(nodes.map(node => node.end('SIGKILL')));
    const rejected = nodes.flatMap(({ output }) => output.split('\n')).filter(line => line.includes(MALFORMED));
    expect(rejected, 'messages that a peer could not decode').toEqual([]);
  }

  async close(): Promise<void> {
    await this.stop().finally(() => rmSync(this.directory, { recursive: true, force: true }));
  }
}

function joinFlags(seeds: readonly TestNode[], host = '127.0.0.1'): readonly string[] {
  return ['--join', seeds.map(({ busPort }) => `${host}:${busPort}`).join()];
}

/** Waits until the replicas of these databases are equal. */
export async function untilConverged(client: Redis, ...dbs: readonly number[]): Promise<void> {
  for (const db of dbs)
    await until(`database ${db} converges`, async () => (await client.call('COTERIE', 'CONVERGED', db)) === 0);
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
