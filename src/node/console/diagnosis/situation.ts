import type { Health } from '../report-messages.ts';
import type { ClusterView, KeyspaceView, NodeView, Problem, ShellCommand } from '../views.ts';
import { capitalized, databasesOf, percent, verb } from './phrases.ts';

/** The cluster, and what many checks derive from it. */
export interface Situation extends ClusterView {
  /** The nodes whose reports tell of the present. */
  readonly reporting: readonly ReportingNode[];
  readonly down: readonly NodeView[];
  /** The keyspaces with too few copies, and those with just enough. */
  readonly failing: readonly KeyspaceView[];
  readonly fragile: readonly KeyspaceView[];
  /** A line for `redis-cli` that sends the command to a node, by default to this one. */
  command(words: string, to?: NodeView): ShellCommand;
}

export type ReportingNode = NodeView & { readonly health: Health };

/** Looks for one cause of trouble. */
export type Check = (situation: Situation) => Problem | undefined;

/** The start of a command line that asks the node. */
export type RedisCli = (node: NodeView) => string;

export function situationOf(cluster: ClusterView, redisCli: RedisCli): Situation {
  const { nodes, keyspaces, self } = cluster;
  const asked = nodes.find(({ name }) => name === self) ?? nodes[0]!;
  return {
    ...cluster,
    reporting: nodes.filter((node): node is ReportingNode => node.contact === 'reports' && node.health !== undefined),
    down: nodes.filter(({ contact }) => contact === 'down'),
    failing: keyspaces.filter(({ margin }) => margin.usable < margin.needed),
    fragile: keyspaces.filter(({ margin }) => margin.usable === margin.needed),
    command: (words, to = asked) => ({ where: 'anywhere', line: `${redisCli(to)} ${words}` }),
  };
}

/** The start of a problem about these nodes that no client notices yet. */
export function warning(nodes: readonly { readonly name: string }[], badge: string, title: string) {
  const headline = `Clients are served, but ${title.replace(/^The /, 'the ')}`;
  return { level: 'warn', headline, title, nodes: nodes.map(({ name }) => name), badge } as const;
}

/** What a problem says if it makes keyspaces fail. */
export function outage({ failing, keyspaces }: Situation) {
  const share = Math.max(...failing.map(({ margin }) => margin.failingShare));
  const areReadable = failing.every(({ margin }) => margin.isReadable);
  const others = keyspaces.filter(keyspace => !failing.includes(keyspace));
  const state = areReadable
    ? `${verb(failing, 'takes', 'take')} no writes`
    : `${verb(failing, 'does', 'do')} not answer`;
  const keys = share < 1 ? `up to ${percent(share)} of the keys` : 'any key';
  const rest = others.length === 0 ? '' : ` ${capitalized(databasesOf(others))} ${verb(others, 'goes', 'go')} on.`;
  return {
    level: 'bad',
    headline: `${capitalized(databasesOf(failing))} ${state}${share < 1 ? ' for some keys' : ''}`,
    affected: `Clients of ${databasesOf(failing)}: ${areReadable ? 'writes' : 'commands'} on ${keys} may fail.${rest}`,
  } as const;
}
