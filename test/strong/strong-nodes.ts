import { expect } from 'vitest';
import type { ServerGroup } from '../../src/commands/ports/replication.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import { type EngineFactory, makeEngines } from '../../src/node/member/make-engines.ts';
import type { Session } from '../../src/node/sessions/session.ts';
import { StrongEngine } from '../../src/strong/keyspace/strong-engine.ts';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { DEFAULT_LOG_LIMITS } from '../../src/strong/member/log-limits.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { type Command, client, Nodes } from '../node/test-nodes.ts';

export const STRONG: KeyspacePolicy = {
  ...EVENTUAL,
  db: 3,
  name: 'strong',
  policy: 'strong',
  read: 'quorum',
  write: 'quorum',
};

/** With its log and its keys on disk. */
export const ON_DISK: KeyspacePolicy = { ...STRONG, durability: 'sync' };

/** Three nodes with a strong keyspace, after they have elected a leader. */
export function threeStrong(policy = STRONG, { clusterEnabled = true } = {}): Nodes {
  return new Nodes({ keyspaces: [EVENTUAL, policy], clusterEnabled }).bootstrap(3, 5_000);
}

/** The built-in engines, with other limits for the logs of strong keyspaces. */
export function withLogLimits(limits: typeof DEFAULT_LOG_LIMITS): EngineFactory {
  return (options, host, counters) => {
    const others = options.keyspaces.filter(({ policy }) => policy !== 'strong');
    const strong = options.keyspaces.filter(({ policy }) => policy === 'strong');
    const engines = makeEngines({ ...options, keyspaces: others }, host, counters);
    return [
      ...engines.filter(engine => !(engine instanceof StrongEngine)),
      new StrongEngine(strong, host, options.replication.requestTimeoutMs, limits),
    ];
  };
}

/** Logs are compacted after four entries, so a voter that misses a few writes gets a snapshot. */
export const withShortLogs = withLogLimits({ ...DEFAULT_LOG_LIMITS, compactAfterEntries: 4 });

export function keyspaceOf(nodes: Nodes, name: string, db = STRONG.db): StrongKeyspace {
  return nodes.node(name).cluster!.databases.get(db) as StrongKeyspace;
}

/** A node's member of the Raft group of a strong keyspace. */
export function groupOf(nodes: Nodes, name: string, db = STRONG.db): StrongKeyspace['group'] {
  return keyspaceOf(nodes, name, db).group;
}

/** The group of the strong keyspace, as a node knows it. */
export function groupSeenBy(nodes: Nodes, name: string): ServerGroup {
  const [group] = nodes.nodes.get(name)!.server.groups();
  return group!;
}

/** The nodes with a voter, as a node knows them. */
export function votersSeenBy(nodes: Nodes, name: string): readonly string[] {
  return groupSeenBy(nodes, name)
    .members.filter(({ isVoter }) => isVoter)
    .map(({ node }) => node);
}

/** A client of one node that has selected the strong keyspace. */
export class StrongClient {
  readonly session: Session;
  readonly send: (command: Command) => boolean;
  /** The replies that have arrived since the last call. */
  readonly replies: () => string;
  readonly #nodes: Nodes;
  static #lastId = 0;

  constructor(nodes: Nodes, node: string) {
    const { session, execute, output } = client(nodes.node(node), ++StrongClient.#lastId);
    this.#nodes = nodes;
    this.session = session;
    this.send = execute;
    this.replies = output;
    execute('SELECT 3');
    output();
  }

  /** Sends a command and lets 200 ms pass. */
  call(command: Command): string {
    this.send(command);
    this.#nodes.advance(200);
    return this.replies();
  }

  /** Like `call` for each command. @returns the replies, trimmed, with spaces between them. */
  callAll(...commands: readonly Command[]): string {
    return commands.map(command => this.call(command).trim()).join(' ');
  }

  /** Sends a command, and lets time pass until there is a reply. */
  callUntilReply(command: Command): string {
    this.send(command);
    for (;;) {
      this.#nodes.advance(20);
      const reply = this.replies();
      if (reply !== '') return reply;
    }
  }
}

/** Sends a blocking command from a new client, which has to wait. */
export function waiting(nodes: Nodes, node: string, command: string): StrongClient {
  const client = new StrongClient(nodes, node);
  expect(client.call(command)).toBe('');
  return client;
}

export function lastIndex(nodes: Nodes): number {
  return groupSeenBy(nodes, 'n1').lastEntry.index;
}
