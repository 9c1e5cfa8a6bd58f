import type { ServerGroup } from '../../src/commands/ports/replication.ts';
import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import type { Session } from '../../src/node/sessions/session.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { executeAlone } from '../node/execute-alone.ts';
import { linkAll, Nodes } from '../node/test-nodes.ts';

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
  const nodes = new Nodes();
  for (const name of ['n1', 'n2', 'n3']) nodes.add(name, { keyspaces: [EVENTUAL, policy], clusterEnabled });
  linkAll(nodes);
  nodes.advance(5_000);
  return nodes;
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
  readonly #nodes: Nodes;
  static #lastId = 0;

  constructor(nodes: Nodes, node: string) {
    this.#nodes = nodes;
    const id = ++StrongClient.#lastId;
    this.session = nodes.nodes
      .get(node)!
      .openSession({ id, address: 'client:1', localAddress: 'node:2', queuedBytes: 0, unreadBytes: 0 }, () => {});
    this.send('SELECT 3');
    this.replies();
  }

  /** @param command a list if its arguments contain spaces. */
  send(command: string | readonly string[]): boolean {
    const args = typeof command === 'string' ? command.split(' ') : command;
    this.session.received(1);
    return executeAlone(
      this.session,
      args.map(argument => Buffer.from(argument)),
    );
  }

  /** The replies that have arrived since the last call. */
  replies(): string {
    return Buffer.concat(this.session.output.takeSegments()).toString('latin1');
  }

  /** Sends a command and lets 200 ms pass. */
  call(command: string | readonly string[]): string {
    this.send(command);
    this.#nodes.advance(200);
    return this.replies();
  }
}
