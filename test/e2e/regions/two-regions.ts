import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Redis } from 'ioredis';
import { remoteRegionsIn } from '../../../src/cli/admin/region-table.ts';
import type { RemoteRegion } from '../../../src/lib/remote-regions.ts';
import { freePorts } from '../../support/free-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { flagsOf, nodesSeenBy, TestCluster, TestNode } from '../test-cluster.ts';
import { WideAreaNetwork } from './wide-area-network.ts';

/** The region of each node, by index. */
export const REGION_OF = ['eu', 'eu', 'eu', 'us', 'us', 'us'] as const;
export const INDEXES = [...REGION_OF.keys()];

/** Six processes with data directories. Links within a region are direct, and the others cross `network`. */
export class TwoRegions {
  readonly network: WideAreaNetwork;
  cluster = new TestCluster([]);
  readonly #directory = temporaryDirectory();
  #httpPorts: readonly number[] = [];
  #operators: readonly Redis[] = [];

  constructor(roundTripMs: number) {
    this.network = new WideAreaNetwork(roundTripMs);
  }

  async start(extra: readonly string[]): Promise<void> {
    const [ports, busPorts, httpPorts] = [await freePorts(6), await freePorts(6), await freePorts(6)];
    const routes = await Promise.all(busPorts.map(async port => [port, await this.network.routeTo(port)]));
    const nodes = REGION_OF.map((region, i) => {
      const name = `n${i + 1}`;
      const flags = flagsOf({
        region,
        join: busPorts.map(port => `127.0.0.1:${port}`).join(),
        'data-dir': join(this.#directory, name),
        'http-port': httpPorts[i]!,
      });
      return new TestNode(name, ports[i]!, busPorts[i]!, [...flags, ...extra], {
        NODE_OPTIONS: `--import ${new URL('routes.mjs', import.meta.url)}`,
        ROUTES: JSON.stringify(Object.fromEntries(routes.filter((_, other) => REGION_OF[other] !== region))),
      });
    });
    this.cluster = new TestCluster(nodes);
    this.#httpPorts = httpPorts;
    for (const node of nodes) node.start();
    await this.cluster.untilWhole();
    this.#operators = INDEXES.map(index => this.cluster.client(index));
  }

  /** A client of database 0 with its default levels, or of database 1 at `local-quorum`. */
  async client(index: number, db: number): Promise<Redis> {
    const client = this.cluster.client(index, db);
    if (db === 1) await client.call('COTERIE', 'CONSISTENCY', 'READ', 'local-quorum', 'WRITE', 'local-quorum');
    else await client.ping();
    return client;
  }

  urlOf(index: number): string {
    return `http://127.0.0.1:${this.#httpPorts[index]}/`;
  }

  /** The other region as each node sees it. */
  views(): Promise<RemoteRegion[]> {
    return Promise.all(
      this.#operators.map(async client => remoteRegionsIn([...(await nodesSeenBy(client)).values()])[0]!),
    );
  }

  /** The CPU time of all nodes since their start. */
  async cpuSeconds(): Promise<number> {
    const texts = await Promise.all(this.#operators.map(client => client.info('cpu')));
    const times = texts.join('').matchAll(/^used_cpu_(?:sys|user):([\d.]+)/gm);
    return [...times].reduce((sum, [, seconds]) => sum + Number(seconds), 0);
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
    this.network.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
