import type { Health } from '../../messages/report-messages.ts';
import type { ClusterView, KeyspaceView, NodeView, Problem, ShellCommand } from '../../reporting/views.ts';
import { capitalize, databasesOf, percent, verb } from './phrases.ts';

/** The cluster view, plus derived values that several checks use. */
export interface Situation extends ClusterView {
  /** The nodes whose reports are current. */
  readonly reporting: readonly ReportingNode[];
  /** The nodes that are down, except those of regions that are away. */
  readonly down: readonly NodeView[];
  /** The nodes of other regions in which all nodes are down. */
  readonly away: readonly NodeView[];
  /** The keyspaces with too few replicas, and those with just enough. */
  readonly failing: readonly KeyspaceView[];
  readonly fragile: readonly KeyspaceView[];
  /** A `redis-cli` command line that sends the command to a node, by default this one. */
  command(args: string, to?: NodeView): ShellCommand;
}

export type ReportingNode = NodeView & { readonly health: Health };

/** Detects one kind of problem. */
export type Check = (situation: Situation) => Problem | undefined;

/** The start of a `redis-cli` command line that connects to the node. */
export type RedisCli = (node: NodeView) => string;

export function situationOf(cluster: ClusterView, redisCli: RedisCli): Situation {
  const { nodes, keyspaces, self } = cluster;
  const local = nodes.find(({ name }) => name === self) ?? nodes[0]!;
  const regionsUp = new Set([local, ...nodes.filter(({ contact }) => contact !== 'down')].map(({ region }) => region));
  return {
    ...cluster,
    reporting: nodes.filter((node): node is ReportingNode => node.contact === 'reports' && node.health !== undefined),
    down: nodes.filter(({ contact, region }) => contact === 'down' && regionsUp.has(region)),
    away: nodes.filter(({ region }) => !regionsUp.has(region)),
    failing: keyspaces.filter(({ margin }) => margin.usable < margin.needed),
    fragile: keyspaces.filter(({ margin }) => margin.usable === margin.needed),
    command: (args, to = local) => ({ where: 'anywhere', line: `${redisCli(to)} ${args}` }),
  };
}

/** The common fields of a problem that does not affect clients yet. */
export function warning(nodes: readonly { readonly name: string }[], badge: string, title: string) {
  const headline = `Clients are served, but ${title.replace(/^The /, 'the ')}`;
  return { level: 'warn', headline, title, nodes: nodes.map(({ name }) => name), badge } as const;
}

/** The fields of a problem that makes keyspaces unavailable. */
export function outage({ failing, keyspaces }: Situation) {
  const share = Math.max(...failing.map(({ margin }) => margin.failingShare));
  const areReadable = failing.every(({ margin }) => margin.isReadable);
  const others = keyspaces.filter(keyspace => !failing.includes(keyspace));
  const state = areReadable
    ? `${verb(failing, 'rejects', 'reject')} writes`
    : `${verb(failing, 'is', 'are')} unavailable`;
  const keys = share < 1 ? `up to ${percent(share)} of the keys` : 'any key';
  const rest =
    others.length === 0 ? '' : ` ${capitalize(databasesOf(others))} ${verb(others, 'is', 'are')} unaffected.`;
  return {
    level: 'bad',
    headline: `${capitalize(databasesOf(failing))} ${state}${share < 1 ? ' for some keys' : ''}`,
    affected: `Clients of ${databasesOf(failing)}: ${areReadable ? 'writes' : 'commands'} on ${keys} may fail.${rest}`,
  } as const;
}
