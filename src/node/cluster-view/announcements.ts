import type { NodeName } from '../../lib/ports/outbox.ts';
import type { SharedSettings } from '../settings/shared-settings.ts';

const HOSTNAME = 'hostname:';
/** The word `redis`, followed by the replica ports. Empty in the default view. */
const VIEW = 'cluster-view:';
const CLUSTER_CLIENTS = 'cluster-clients';

/** What nodes tell each other for the sake of cluster clients. Releases that do not know these settings pass them on. */
export class Announcements {
  readonly #settings: Pick<SharedSettings, 'entries' | 'set'>;

  constructor(settings: Pick<SharedSettings, 'entries' | 'set'>) {
    this.#settings = settings;
  }

  /** Call this regularly: an entry of the node's previous process may arrive at any time, and win. */
  announce(self: NodeName, hostname: string | undefined, replicaPorts: readonly number[] | undefined): void {
    this.#set(HOSTNAME + self, hostname ?? '');
    this.#set(VIEW + self, replicaPorts === undefined ? '' : ['redis', ...replicaPorts].join());
  }

  hostnameOf(node: NodeName): string | undefined {
    return this.#get(HOSTNAME + node);
  }

  /** Undefined unless the node has `cluster-view: redis`. */
  replicaPortsOf(node: NodeName): readonly number[] | undefined {
    return this.#get(VIEW + node)
      ?.split(',')
      .slice(1)
      .map(Number);
  }

  /** Whether any node has ever been asked for its slot map. */
  get hasClusterClients(): boolean {
    return this.#get(CLUSTER_CLIENTS) !== undefined;
  }

  announceClusterClients(): void {
    this.#set(CLUSTER_CLIENTS, 'yes');
  }

  #get(name: string): string | undefined {
    return this.#settings.entries.get(name)?.value || undefined;
  }

  #set(name: string, value: string): void {
    if (value !== (this.#get(name) ?? '')) this.#settings.set(new Map([[name, value]]), () => {});
  }
}
