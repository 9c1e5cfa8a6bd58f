import type { Connection } from '../../commands/core/connection.ts';
import type { Log } from '../../lib/ports/log.ts';

const MAX_HOSTS = 1_000;

const DUPLICATE_KEYS =
  'a cluster client scans or counts keys, and gets all of them from each master: set cluster-view to redis, which needs a strong default-keyspace';
const OTHER_VIEW = 'another member has cluster-view redis, and this node has not: give all nodes the same';

/** Warns once of each sign that a node with the default view needs `cluster-view: redis`. */
export class ViewAdvice {
  readonly #log: Log;
  /** The hosts of cluster clients, which often request the map and scan on different connections. */
  readonly #hosts = new Set<string>();
  readonly #logged = new Set<string>();

  constructor(log: Log) {
    this.#log = log;
  }

  sawClusterClient(connection: Connection): void {
    if (this.#hosts.size < MAX_HOSTS) this.#hosts.add(hostOf(connection));
  }

  sawScan(connection: Connection): void {
    if (this.#hosts.has(hostOf(connection))) this.#warn(DUPLICATE_KEYS, { client: connection.address });
  }

  sawOtherView(member: string): void {
    this.#warn(OTHER_VIEW, { member });
  }

  #warn(event: string, fields: Readonly<Record<string, string>>): void {
    if (!this.#logged.has(event)) this.#log.warn(event, fields);
    this.#logged.add(event);
  }
}

function hostOf({ address }: Connection): string {
  return address.slice(0, address.lastIndexOf(':'));
}
