import { isLive } from '../../commands/cluster/cluster-slots.ts';
import type { ClusterEndpoint, ClusterView, Membership, ServerNode } from '../../commands/ports/cluster.ts';
import type { Connection } from '../../commands/ports/connection.ts';
import { CROSS_SLOT } from '../../commands/syntax/errors.ts';
import type { Log } from '../../lib/ports/log.ts';
import { type DatabaseRange, keyspaceWith, lastDbOf } from '../../protocol/redis/databases.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import type { NodeStatus } from '../member/node-status.ts';
import type { NodeOptions, NodePorts } from '../options/node-options.ts';
import type { SharedSettings } from '../settings/shared-settings.ts';
import { Announcements } from './announcements.ts';
import { CurrentLayout } from './current-layout.ts';
import type { EndpointLayout } from './endpoint-layout.ts';

const MAX_HOSTS = 1_000;

const DUPLICATE_KEYS =
  'a cluster client scans or counts keys, and gets all of them from each master: set cluster-view to redis, which needs a strong default-keyspace';
const OTHER_VIEW = 'another member has cluster-view redis, and this node has not: give all nodes the same';

/** Warns once of each sign that a node with the default view needs `cluster-view: redis`. */
class ViewAdvice {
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

interface ViewHost extends Pick<NodeStatus, 'cluster'> {
  readonly membership: Membership;
  readonly settings: SharedSettings;
}

/**
 * Every node can run every command, so a redirection only teaches the client the map, and no guarantee depends on it.
 * Whenever one could make a command fail, the node runs the command instead.
 */
export class NodeClusterView implements ClusterView {
  mayRedirect: boolean;
  readonly #node: ViewHost;
  readonly #options: NodeOptions;
  readonly #keyspace: DatabaseRange;
  readonly #announcements: Announcements;
  readonly #advice: ViewAdvice;
  /** Undefined in the default view. */
  readonly #layout: CurrentLayout | undefined;

  constructor(node: ViewHost, options: NodeOptions, { clock, log }: Pick<NodePorts, 'clock' | 'log'>) {
    const { defaultKeyspace: db, redisView } = options;
    const announcements = new Announcements(node.settings);
    const commands = () => node.cluster?.databaseOf(db)?.commands;
    this.#node = node;
    this.#options = options;
    this.#keyspace = keyspaceWith(options.keyspaces, db)!;
    this.#announcements = announcements;
    this.#advice = new ViewAdvice(log);
    this.#layout = redisView && new CurrentLayout({ clock, db, membership: node.membership, announcements, commands });
    this.mayRedirect = redisView !== undefined;
  }

  tick(): void {
    const { cluster, membership } = this.#node;
    if (cluster === undefined) return;
    const { name, hostname, redisView, clusterEnabled } = this.#options;
    if (!membership.hasLeft) this.#announcements.announce(name, hostname, redisView?.replicaPorts);
    if (this.#layout !== undefined) return void this.#layout.refresh();
    // Once it has left, a node sends clients away, unless the cluster has only standalone ones.
    this.mayRedirect = clusterEnabled && this.#announcements.hasClusterClients && membership.self.ring !== 'member';
    const other = cluster.peers.find(peer => this.#announcements.replicaPortsOf(peer.name) !== undefined);
    if (other !== undefined) this.#advice.sawOtherView(other.name);
  }

  // Endpoints

  endpointOf(connection: Connection): ClusterEndpoint | undefined {
    if (this.#layout === undefined || !this.#appliesTo(connection, connection.db)) return undefined;
    return this.#endpointIn(this.#layout.current, connection);
  }

  endpoints(): readonly ClusterEndpoint[] {
    return this.#layout!.cached.endpoints;
  }

  #appliesTo({ isStandalone, isSentinel }: Connection, db: number): boolean {
    return !isStandalone && !isSentinel && db >= this.#keyspace.db && db <= lastDbOf(this.#keyspace);
  }

  /** A replica port without a role is another way to the client port. */
  #endpointIn(layout: EndpointLayout, { replicaPort }: Connection): ClusterEndpoint {
    const { port } = this.#options.client;
    return layout.ownAt(replicaPort ?? port) ?? layout.ownAt(port)!;
  }

  #covers(layout: EndpointLayout, connection: Connection, slot: number, asReplica: boolean): boolean {
    const endpoint = this.#endpointIn(layout, connection);
    const master = layout.masterOf(slot);
    return master === endpoint || (asReplica && master === endpoint.master);
  }

  showsEvents(connection: Connection, db: number, key: Buffer): boolean {
    if (this.#layout === undefined || !this.#appliesTo(connection, db)) return true;
    const slot = slotOf(key);
    return this.#covers(this.#layout.currentFor(slot), connection, slot, true);
  }

  // Redirections

  redirect(connection: Connection, keys: readonly Buffer[], isWrite: boolean): string | undefined {
    if (keys.length === 0 || !this.#appliesTo(connection, connection.db)) return undefined;
    const slot = slotOf(keys[0]!);
    if (this.#node.membership.hasLeft) return this.#sendAway(slot);
    const layout = this.#layout;
    if (layout === undefined) return undefined;
    for (let i = 1; i < keys.length; i++) if (slotOf(keys[i]!) !== slot) return CROSS_SLOT;
    const asReplica = connection.isReadOnly && !isWrite;
    if (this.#covers(layout.cached, connection, slot, asReplica)) return undefined;
    if (this.#covers(layout.currentFor(slot), connection, slot, asReplica)) return undefined;
    const master = layout.cached.masterOf(slot);
    const isReachable = this.#node.cluster?.peerOf(master.name)?.reachable === true;
    const isSafe = master.isSelf || (isReachable && !layout.isHandingOver(slot));
    return isSafe && layout.hasLeader(slot) ? this.#moved(slot, master) : undefined;
  }

  /** A node that has left hears no news, but any member is a better choice. */
  #sendAway(slot: number): string | undefined {
    const members = this.#node.membership.nodes(this.#keyspace.db).filter(({ isSelf }) => !isSelf);
    const target = this.#layout?.refresh().masterOf(slot) ?? members.find(isLive) ?? members[0];
    return target && this.#moved(slot, target);
  }

  #moved(slot: number, to: ServerNode): string {
    return `MOVED ${slot} ${this.preferredHostOf(to) ?? ''}:${to.client.port}`;
  }

  // Addresses

  get availabilityZone(): string | undefined {
    return this.#options.zone === 'default' ? undefined : this.#options.zone;
  }

  hostnameOf({ name, isSelf }: ServerNode): string | undefined {
    return isSelf ? this.#options.hostname : this.#announcements.hostnameOf(name);
  }

  preferredHostOf(node: ServerNode): string | null {
    const type = this.#options.settings.get('cluster-preferred-endpoint-type');
    if (type === 'unknown-endpoint') return null;
    return (type === 'hostname' && this.hostnameOf(node)) || node.client.host;
  }

  // Cluster clients in the default view

  sawClusterClient(connection: Connection): void {
    if (this.#layout !== undefined) return void this.#layout.refresh();
    this.#announcements.announceClusterClients();
    this.#advice.sawClusterClient(connection);
  }

  sawScan(connection: Connection): void {
    if (this.#appliesTo(connection, connection.db) && this.#node.cluster!.peers.length > 1)
      this.#advice.sawScan(connection);
  }
}
