import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { isReady } from '../../src/tools/redis-client/node-list.ts';
import { elements, textOf } from '../compatibility/replies.ts';
import { freePorts } from '../support/free-ports.ts';
import { SmallFileSystem } from '../support/small-file-system.ts';
import { NodeProcess } from './node-process.ts';
import { DATABASES, STRONG } from './outcome.ts';
import { fieldsOf, shown, succeeded } from './resp.ts';
import { times } from './rng.ts';
import type { Watchdog } from './watchdog.ts';

export const VOLUME_BYTES = 4 * 2 ** 30;

export interface Layout {
  readonly nodes: 1 | 3 | 5;
  readonly hasDisks: boolean;
}

export interface ClusterOptions extends Layout {
  readonly program: string;
  /** For logs, data and backups. */
  readonly directory: string;
  /** Whether each data directory is on a file system of its own, which can fill up. */
  readonly hasVolumes: boolean;
  readonly takesHeapSnapshots?: boolean;
  /** More flags for every node. */
  readonly settings?: readonly string[];
}

/** Default settings, except for short intervals, so that a round need not wait for repairs. */
const SETTINGS = [
  ...['--fault-commands', 'yes', '--log-format', 'json'],
  ...['--anti-entropy-interval', '2s', '--tombstone-collection-interval', '1s'],
];

/** Real nodes on loopback, with the default keyspaces. */
export class Cluster {
  readonly nodes: readonly NodeProcess[];
  readonly options: ClusterOptions;
  readonly volumes = new Map<NodeProcess, SmallFileSystem>();
  readonly #watchdog: Watchdog;

  static async create(options: ClusterOptions, watchdog: Watchdog): Promise<Cluster> {
    return new Cluster(options, await freePorts(3 * options.nodes), watchdog);
  }

  private constructor(options: ClusterOptions, ports: readonly number[], watchdog: Watchdog) {
    const { nodes, hasDisks, program, directory, settings = [] } = options;
    this.options = options;
    this.#watchdog = watchdog;
    const seeds = times(nodes, i => `127.0.0.1:${ports[3 * i + 1]}`).join(',');
    this.nodes = times(nodes, i => {
      const name = `n${i + 1}`;
      const [port, busPort, httpPort] = ports.slice(3 * i) as [number, number, number];
      const dataDir = hasDisks ? join(directory, name, 'data') : undefined;
      const command = [
        ...[program, 'start', '--name', name, ...SETTINGS, ...settings],
        ...['--port', `${port}`, '--bus-port', `${busPort}`, '--http-port', `${httpPort}`],
        ...(nodes > 1 ? ['--join', seeds] : []),
        ...(dataDir === undefined ? [] : ['--data-dir', dataDir, '--backup-dir', this.backupDir]),
      ];
      const logFile = join(directory, `${name}.log`);
      const heapSnapshotDir = options.takesHeapSnapshots ? join(directory, `${name}-heap`) : undefined;
      return new NodeProcess({ name, port, httpPort, dataDir, command, logFile, heapSnapshotDir }, watchdog);
    });
  }

  get backupDir(): string {
    return join(this.options.directory, 'backups');
  }

  async start(): Promise<void> {
    const { directory, hasVolumes } = this.options;
    mkdirSync(directory, { recursive: true });
    for (const node of this.nodes) {
      if (hasVolumes) this.volumes.set(node, new SmallFileSystem(join(directory, node.name), VOLUME_BYTES));
      node.start();
    }
    await this.untilHealthy();
  }

  /** Stops all nodes gracefully, and starts them again. */
  async restart(): Promise<void> {
    await Promise.all(this.nodes.map(node => node.stop('SIGTERM')));
    for (const node of this.nodes) node.start();
    await this.untilHealthy();
  }

  /** Waits until the cluster could lose any one node. */
  async untilHealthy(): Promise<void> {
    for (const node of this.nodes) await this.#watchdog.until(`${node.name} to be healthy`, () => this.#ailment(node));
    for (const node of this.nodes) node.isReady = true;
  }

  /** Waits until the replicas of each keyspace are equal. No client may write meanwhile. */
  async untilConverged(): Promise<void> {
    for (const db of DATABASES.filter(db => db !== STRONG))
      await this.#watchdog.until(`database ${db} to converge`, async () => {
        const reply = await this.nodes[0]!.visit(db, connection => connection.call('COTERIE', 'CONVERGED'));
        return reply === ':0\r\n' ? undefined : `COTERIE CONVERGED says ${shown(reply)}`;
      });
  }

  /** The leader of the strong keyspace. */
  async leader(): Promise<NodeProcess> {
    let leader: NodeProcess | undefined;
    await this.#watchdog.until('a leader', async () => {
      const reply = await this.nodes[0]!.visit(STRONG, connection => connection.must('COTERIE', 'GROUPS'));
      leader = this.nodes.find(({ name }) => name === textOf(fieldsOf(elements(reply)[0]!).get('leader')!));
      return leader === undefined ? shown(reply) : undefined;
    });
    return leader!;
  }

  async stop(): Promise<void> {
    for (const node of this.nodes) node.disconnectClients();
    await Promise.all(this.nodes.map(node => node.stop('SIGKILL')));
    for (const volume of this.volumes.values()) volume.unmount();
    this.volumes.clear();
  }

  async #ailment(node: NodeProcess): Promise<string | undefined> {
    const queries = [
      ['COTERIE', 'NODES'],
      ['COTERIE', 'GROUPS'],
      ['COTERIE', 'EXPLAIN', 'probe'],
      ['INFO', 'persistence'],
      ...DATABASES.flatMap(db => [
        ['SELECT', `${db}`],
        ['EXISTS', 'probe'],
      ]),
    ];
    const replies = await node.visit(STRONG, connection => connection.pipeline(queries));
    if (!replies.every(succeeded)) return shown(replies.find(reply => !succeeded(reply)));
    const [members, groups, replicas, info] = replies as [string, string, string, string];
    const healthy = elements(members)
      .map(member => new Map([...fieldsOf(member)].map(([name, value]) => [name, textOf(value)])))
      .filter(member => isReady(member) && member.get('refilling') === 'no');
    if (healthy.length < this.nodes.length) return `COTERIE NODES says ${shown(members, 2000)}`;
    const isWhole = (group: string): boolean =>
      group.split('voter\r\n$3\r\nyes').length > Math.min(3, this.nodes.length) &&
      !(group.includes('last-index\r\n:0\r\n') && group.includes(`${node.name}\r\n`));
    if (!elements(groups).every(isWhole)) return `COTERIE GROUPS says ${shown(groups, 2000)}`;
    if (replicas.includes('refilling\r\n$3\r\nyes')) return `COTERIE EXPLAIN says ${shown(replicas, 2000)}`;
    return info.includes('aof_last_write_status:ok') ? undefined : 'its disk refuses writes';
  }
}
