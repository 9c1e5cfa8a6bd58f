import type { Redis } from 'ioredis';
import { remoteRegionsIn } from '../../../src/cli/admin/region-table.ts';
import type { RemoteRegion } from '../../../src/lib/remote-regions.ts';
import { nodesSeenBy, ON_DISK, TestCluster, type TestNode, WITH_HTTP } from '../test-cluster.ts';
import { WideAreaNetwork } from './wide-area-network.ts';

/** The region of each node, by index. */
export const REGION_OF = ['eu', 'eu', 'eu', 'us', 'us', 'us'] as const;
export const INDEXES = [...REGION_OF.keys()];

/** Six processes with data directories. Links within a region are direct, and the others cross `network`. */
export class TwoRegions {
  readonly network: WideAreaNetwork;
  readonly cluster = new TestCluster();
  #operators: readonly Redis[] = [];

  constructor(roundTripMs: number) {
    this.network = new WideAreaNetwork(roundTripMs);
  }

  async start(extra: readonly string[]): Promise<void> {
    const { nodes } = this.cluster;
    const regionOf = (node: TestNode): string => REGION_OF[nodes.indexOf(node)]!;
    await this.cluster.create(REGION_OF.length, node => ['--region', regionOf(node), ON_DISK, WITH_HTTP, extra]);
    const routes = await Promise.all(nodes.map(async ({ busPort }) => [busPort, await this.network.routeTo(busPort)]));
    for (const node of nodes)
      node.env = {
        NODE_OPTIONS: `--import ${new URL('routes.mjs', import.meta.url)}`,
        ROUTES: JSON.stringify(Object.fromEntries(routes.filter((_, other) => REGION_OF[other] !== regionOf(node)))),
      };
    await this.cluster.start();
    this.#operators = this.cluster.clients();
  }

  /** A client of database 0 with its default levels, or of database 1 at `local-quorum`. */
  async client(index: number, db: number): Promise<Redis> {
    const client = this.cluster.client(index, db);
    if (db === 1) await client.call('COTERIE', 'CONSISTENCY', 'READ', 'local-quorum', 'WRITE', 'local-quorum');
    else await client.ping();
    return client;
  }

  urlOf(index: number): string {
    return `http://127.0.0.1:${this.cluster.nodes[index]!.httpPort}/`;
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
    await this.cluster.close();
    this.network.close();
  }
}
