import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isWildcard } from '../../config/address.ts';
import type { Config } from '../../config/config.ts';
import type { Shell } from '../../io/process/shell.ts';
import { onStopSignals } from '../../io/process/signals.ts';
import { forEachLimit } from '../../lib/for-each-limit.ts';
import { type BusAddress, formatAddress } from '../../lib/ports/outbox.ts';
import { shellWord } from '../../node/console/shell-commands.ts';
import type { ChildNode, Exit } from './child-node.ts';
import { cpuWarning, HOST } from './cluster-plan.ts';
import { ReadinessPoller } from './readiness-poller.ts';

/** Nodes are killed this long after their shutdown-timeout. */
const STOP_GRACE_MS = 2000;
const POLL_INTERVAL_MS = 100;
/** A warning is printed if the cluster is not ready after this time. */
const WARN_AFTER_MS = 15_000;

/**
 * At least this many nodes start concurrently, or two per CPU. If a hundred started at once, none would listen until
 * the last had loaded its code, and those already bootstrapping would be starved of CPU.
 */
const MIN_STARTING = 4;

/** How the user runs this program: by a script of a checkout's `package.json`, or installed. */
const SELF = process.env['npm_lifecycle_script']?.includes('current-program.ts') ? 'npm run -s coterie --' : 'coterie';

export interface NodeDescription {
  /** Undefined in a cluster with one region. */
  readonly region: string | undefined;
  /** The subcommand that restarts the node. */
  readonly restart: string;
}

/**
 * Supervises the nodes of `coterie cluster` until the last one exits. If a node exits before the cluster is ready, all
 * are stopped, because the cluster can no longer become ready. A later exit is reported, and the other nodes keep
 * running.
 */
export class LocalCluster {
  readonly #nodes: readonly ChildNode[];
  readonly #config: Config;
  readonly #descriptions: readonly NodeDescription[];
  readonly #shell: Shell;
  #ready = false;
  #stopping = false;
  #status: 0 | 1 = 0;

  /** @param descriptions one for each node. */
  constructor(nodes: readonly ChildNode[], config: Config, descriptions: readonly NodeDescription[], shell: Shell) {
    this.#nodes = nodes;
    this.#config = config;
    this.#descriptions = descriptions;
    this.#shell = shell;
  }

  /** Resolves when all nodes have exited. @returns the exit status: 0 if they were stopped on request. */
  async run(): Promise<0 | 1> {
    onStopSignals(
      () => this.#stop(),
      () => this.#kill(),
    );
    // The terminal or pipe is closed, so the user is gone.
    process.stdout.on('error', () => this.#stop());
    const warning = cpuWarning(this.#nodes.length, availableParallelism());
    if (warning !== undefined) this.#print(warning);
    void this.#awaitReady();
    const exits: Promise<void>[] = [];
    const start = ([index, node]: readonly [number, ChildNode], next: () => void): void => {
      if (this.#stopping) return next();
      const { listening, exited } = node.start();
      exits.push(exited.then(exit => this.#onExit(node, exit, index)));
      listening.then(next);
    };
    const limit = Math.max(MIN_STARTING, 2 * availableParallelism());
    await new Promise<void>(resolve => forEachLimit([...this.#nodes.entries()], limit, start, resolve));
    await Promise.all(exits);
    return this.#status;
  }

  #onExit(node: ChildNode, { status, signal }: Exit, index: number): void {
    const how = signal === null ? `exited with status ${status}` : `was killed by ${signal}`;
    if (this.#stopping) {
      if (status !== 0) this.#fail(`${node.name} ${how}`);
      return;
    }
    if (!this.#ready) {
      this.#fail(`${node.name} ${how} before the cluster was ready; stopping the others`);
      this.#stop();
      return;
    }
    const left = this.#nodes.filter(other => other.running).length;
    if (left === 0) {
      this.#fail(`${node.name} ${how}; no nodes are left`);
      return;
    }
    this.#print(`${node.name} ${how}; ${left === 1 ? 'the other keeps' : 'the others keep'} running. To restart it:`);
    this.#print(`  ${SELF} ${this.#descriptions[index]!.restart}`);
  }

  #fail(message: string): void {
    this.#status = 1;
    this.#print(message);
  }

  /** The cluster is ready when every node sees every node as alive or suspect, in the ring, and without clock skew. */
  async #awaitReady(): Promise<void> {
    const startedMs = performance.now();
    const poller = new ReadinessPoller(this.#nodes, async node => (await node.countReady()) === this.#nodes.length);
    let warned = false;
    while (!(await poller.allReady())) {
      if (this.#stopping) return;
      if (!warned && performance.now() - startedMs > WARN_AFTER_MS) {
        warned = true;
        const ready = await Promise.all(this.#nodes.map(node => node.countReady()));
        const seen = this.#nodes.map((node, index) => `${node.name} sees ${ready[index]}`).join(', ');
        this.#print(`still waiting for ${this.#nodes.length} nodes to see each other ready: ${seen}`);
      }
      await sleep(POLL_INTERVAL_MS);
    }
    if (this.#stopping) return;
    this.#ready = true;
    this.#logReady();
  }

  #logReady(): void {
    const regions = Map.groupBy(this.#nodes, (_, index) => this.#descriptions[index]!.region);
    // With several regions, the example reads in the second region what it has written in the first.
    const examples = regions.size > 1 ? [...regions.values()].map(([node]) => node!) : this.#nodes;
    const [first, second, third] = [0, 1, 2].map(index => examples[index % examples.length]!.client.port);
    const tls = tlsOptionsFor(this.#config);
    const login = `${tls}${this.#config.password === '' ? '' : ' -a "$COTERIE_PASSWORD"'}`;
    const where = this.#nodes.map(node => `${node.name} on ${formatAddress(node.client)} (pid ${node.pid})`);
    this.#print(`ready: ${where.join(', ')}`);
    if (regions.size > 1)
      for (const [region, nodes] of regions)
        this.#print(`region ${region}: ${nodes.map(({ name }) => name).join(', ')}`);
    this.#print('Try in another terminal:');
    this.#print(`  redis-cli${login} -p ${first} SET k v`);
    this.#print(`  redis-cli${login} -p ${second} GET k`);
    if (this.#config.keyspaces.some(({ db }) => db === 1)) {
      this.#print(`  redis-cli${login} -p ${third} -n 1 SET k v    (database 1: quorum reads and writes)`);
    }
    this.#print(`  ${SELF} status${tls} -p ${first}`);
    if (this.#config.aclfile !== undefined)
      this.#print(`To log in as a user of ${this.#config.aclfile}, add: --user NAME -a PASSWORD`);
    const { http } = this.#nodes[0]!;
    if (http !== undefined) this.#print(`Console: ${consoleUrl(http, this.#config)}`);
    this.#print('Press Ctrl-C to stop all nodes.');
  }

  #stop(): void {
    if (this.#stopping) return;
    this.#stopping = true;
    for (const node of this.#nodes) node.signal('SIGTERM');
    const timer = setTimeout(() => this.#kill(), this.#config['shutdown-timeout'] + STOP_GRACE_MS);
    timer.unref();
  }

  #kill(): void {
    for (const node of this.#nodes) node.signal('SIGKILL');
  }

  #print(line: string): void {
    this.#shell.out(`coterie | ${line}\n`);
  }
}

/** The options that redis-cli and `coterie status` need for a TLS-only node; empty for other nodes. */
function tlsOptionsFor({ port, tls }: Config): string {
  if (port !== undefined || tls === undefined) return '';
  const { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': ca } = tls.files;
  const trust = ca === undefined ? '--insecure' : `--cacert ${shellWord(ca)}`;
  return ` --tls ${trust}${tls.authClients === 'yes' ? ` --cert ${shellWord(cert)} --key ${shellWord(key)}` : ''}`;
}

function consoleUrl({ host, port }: BusAddress, { tls }: Config): string {
  return `${tls?.http ? 'https' : 'http'}://${formatAddress({ host: isWildcard(host) ? HOST : host, port })}/`;
}
