import type { ServerKeyspace } from '../../commands/ports/keyspaces.ts';
import type { FeedGauges, ServerGroup } from '../../commands/ports/replication.ts';
import type { ServerMemory } from '../../commands/ports/stats.ts';
import type { EngineGauges, ReplicationLag } from '../../engine-host/engine-stats.ts';
import { type RemoteRegion, remoteRegionsOf } from '../../lib/remote-regions.ts';
import { keyspaceWith } from '../../protocol/redis/databases.ts';
import type { Node } from '../node.ts';

/** The names in `Server.statistics`. */
export type Statistic =
  keyof (Node['counters'] & Node['clients']['counters'] & EngineGauges) | 'usedCpuSys' | 'usedCpuUser';

/** One scrape of a node. Values that several metrics share are measured once. */
export class Scrape {
  readonly node: Node;
  readonly keyspaces: readonly ServerKeyspace[];
  readonly groups: readonly ServerGroup[];
  readonly feeds: readonly FeedGauges[];
  readonly memory: ServerMemory;
  readonly lag: Required<ReplicationLag>;
  /** The other regions. */
  readonly regions: readonly RemoteRegion[];
  readonly #statistics: Readonly<Record<string, string | number>>;

  constructor(node: Node) {
    const { server, cluster } = node;
    this.node = node;
    this.keyspaces = server.keyspaces();
    this.groups = server.groups();
    this.feeds = this.keyspaces.flatMap(({ db }) => cluster?.databases.get(db)?.commands?.describeFeeds() ?? []);
    this.memory = server.memory();
    this.regions = remoteRegionsOf(server.remoteMembers());
    this.#statistics = server.statistics();
    const lags = cluster?.engines.flatMap(engine => engine.repair?.lag() ?? []) ?? [];
    this.lag = {
      hints: lags.flatMap(({ hints }) => hints ?? []),
      antiEntropy: lags.flatMap(({ antiEntropy }) => antiEntropy ?? []),
      mirrors: lags.flatMap(({ mirrors }) => mirrors ?? []),
    };
  }

  statistic(name: Statistic): number {
    return Number(this.#statistics[name]);
  }

  /** The value of the label `keyspace`. */
  nameOf(db: number): string {
    return keyspaceWith(this.keyspaces, db)!.name;
  }
}
