import { rmSync } from 'node:fs';
import type { Redis } from 'ioredis';
import { expect, inject } from 'vitest';
import { NEWEST_VERSION, OLDEST_PROPOSED_VERSION } from '../../src/protocol/redis/log-version.ts';
import { ON_DISK, TestCluster, type TestNode, WITH_HTTP } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

export const OLD_RELEASE = '0.8.0';
/** On a busy machine hardly a write would be acknowledged within the default. */
const FLAGS = ['--request-timeout', '5s', '--session-timeout', '5s'];

/** How the nodes are started, and the databases that this gives them. */
export interface Deployment {
  readonly subcommand: 'start' | 'server';
  readonly hasDisks: boolean;
  readonly leaderlessDbs: readonly number[];
  /** Databases of one strong keyspace, the first of which names its Raft group. */
  readonly strongDbs: readonly [number, ...number[]];
  /** Whether a blocking pop delivers at least once, instead of at most once. */
  readonly redelivers: boolean;
}

const START = { subcommand: 'start', leaderlessDbs: [0, 1, 2], strongDbs: [3], redelivers: false } as const;

export const DEPLOYMENTS = {
  'coterie start on disk': { ...START, hasDisks: true },
  'coterie start in memory': { ...START, hasDisks: false },
  'coterie server': { subcommand: 'server', hasDisks: true, leaderlessDbs: [], strongDbs: [0, 9], redelivers: true },
} as const satisfies Record<string, Deployment>;

/** The Raft group of the strong database. */
interface Group {
  readonly leader: TestNode;
  readonly voters: readonly TestNode[];
}

/** Four nodes that begin with the old release. Three of them vote in the strong database. */
export class UpgradingCluster {
  readonly cluster = new TestCluster();
  readonly deployment: Deployment;
  readonly #oldProgram = extractRelease(OLD_RELEASE);
  #clients: readonly Redis[] = [];
  /** The output of processes that have been stopped. */
  #pastOutput = '';

  constructor(deployment: Deployment) {
    this.deployment = deployment;
  }

  /** All lines that any process has logged. */
  get log(): readonly string[] {
    return (this.#pastOutput + this.cluster.nodes.map(node => node.output).join('')).split('\n');
  }

  /** The lines that report an error, or a message that a node has not understood. */
  get errors(): readonly string[] {
    return this.log.filter(line => /"level":"(?:error|fatal)"|cannot be read|malformed message/.test(line));
  }

  isOld(node: TestNode): boolean {
    return node.program === this.#oldProgram;
  }

  async start(): Promise<void> {
    const { subcommand, hasDisks } = this.deployment;
    const flags = [FLAGS, WITH_HTTP, hasDisks && subcommand === 'start' ? ON_DISK : []];
    const options = { subcommand, program: this.#oldProgram };
    await (await this.cluster.create(3, flags, options)).start();
    this.#clients = this.cluster.clients();
    await this.group();
    await this.cluster.add('n4', flags, options);
    this.#clients = this.cluster.clients();
    await this.#untilSettled();
  }

  /** Restarts a node as `docs/operating/ring.md` describes. */
  async restart(node: TestNode, program: 'old' | 'new'): Promise<void> {
    expect(node.isRunning, `${node.name} has exited:\n${node.output}`).toBe(true);
    expect(await node.end('SIGTERM'), node.output).toBe(0);
    await this.#startAgain(node, program);
  }

  /** Lets a node hand its data over and leave, and then join with an empty directory. */
  async rejoin(node: TestNode, program: 'old' | 'new'): Promise<void> {
    expect(await node.cli('leave')).toMatchObject({ status: 0 });
    await node.end('SIGTERM');
    rmSync(node.dir, { recursive: true });
    await this.#startAgain(node, program);
  }

  async #startAgain(node: TestNode, program: 'old' | 'new'): Promise<void> {
    this.#pastOutput += node.output;
    node.program = program === 'old' ? this.#oldProgram : inject('program');
    node.start();
    await this.#untilSettled();
  }

  /** Waits until the group has a leader and three healthy voters. */
  async group(): Promise<Group> {
    const named = (name: unknown): TestNode => this.cluster.nodes.find(node => node.name === name)!;
    let group: Group | undefined;
    let goal: number | undefined;
    const isHealthy = async (): Promise<boolean> => {
      const views = await Promise.all(this.cluster.nodes.map((node, i) => node.isRunning && this.#viewOf(i)));
      const view = views.find((each, i) => each && each.get('leader') === this.cluster.nodes[i]!.name);
      if (!view) return false;
      const members = (view.get('members') as unknown[][]).map(fieldsOf);
      group = { leader: named(view.get('leader')), voters: members.map(member => named(member.get('node'))) };
      // A voter that has restarted without a disk is still listed until it is replaced, but applies nothing more.
      goal ??= view.get('commit') as number;
      const isCurrent = (member: Map<string, unknown>) =>
        member.get('voter') === 'yes' && Number(member.get('applied')) >= goal!;
      if (members.length === 3 && members.every(isCurrent)) return true;
      throw new Error(JSON.stringify([...view]));
    };
    await until('the strong database has three healthy voters', isHealthy, 180_000, 250);
    return group!;
  }

  /** Waits until each upgraded node reports the highest log version that all nodes support. */
  async untilLogVersionAgreed(): Promise<void> {
    const isAgreed = async (): Promise<boolean> => {
      const version = this.cluster.nodes.some(node => this.isOld(node)) ? OLDEST_PROPOSED_VERSION : NEWEST_VERSION;
      for (const [index, node] of this.cluster.nodes.entries())
        if (!this.isOld(node)) expect((await this.#viewOf(index))?.get('log-version'), node.name).toBe(version);
      return true;
    };
    await until('the nodes agree on the log version', isAgreed, 180_000, 250);
  }

  async #viewOf(index: number): Promise<Map<string, unknown> | undefined> {
    const groups = (await this.#clients[index]!.call('COTERIE', 'GROUPS')) as unknown[][];
    return groups.map(fieldsOf).find(group => group.get('db') === this.deployment.strongDbs[0]);
  }

  async #untilSettled(): Promise<void> {
    await this.cluster.untilWhole();
    for (const node of this.cluster.nodes)
      await until(
        `${node.name} is ready`,
        async () => (await node.cli('status', '--ready')).status === 0,
        180_000,
        250,
      );
    await this.group();
  }
}

function fieldsOf(words: readonly unknown[]): Map<string, unknown> {
  return new Map(words.flatMap((word, i) => (i % 2 === 0 ? [[String(word), words[i + 1]]] : [])));
}
