import type { KeyspacePolicy } from '../../src/engine-host/policy.ts';
import type { Node } from '../../src/node/node.ts';
import type { NodeOptions } from '../../src/node/options/node-options.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { client, Nodes } from './test-nodes.ts';

export const SYNC: KeyspacePolicy = { ...EVENTUAL, durability: 'sync' };
export const BATCHED: KeyspacePolicy = { ...EVENTUAL, db: 1, name: 'batched', durability: 'batched' };

export const ALONE: Partial<NodeOptions> = { alone: true, expectNodes: 1, keyspaces: [SYNC, BATCHED] };

/** A cluster of one node. */
export function alone(changes: Partial<NodeOptions> = {}): Nodes {
  const nodes = new Nodes();
  nodes.add('n1', { ...ALONE, ...changes });
  nodes.advance(300);
  return nodes;
}

/** Kills and restarts the node. */
export function restart(nodes: Nodes, name: string, changes: Partial<NodeOptions> = ALONE): Node {
  nodes.kill(name);
  return nodes.add(name, changes);
}

/** Runs one command, and lets time pass for its reply. */
export function run(nodes: Nodes, node: Node, line: string, db = 0, ms = 100): string {
  const { execute, output } = client(node);
  execute(`SELECT ${db}`);
  execute(line);
  nodes.advance(ms);
  return output().slice('+OK\r\n'.length);
}

export function storeOf(node: Node, db = 0) {
  return leaderlessOf(node)!.keyspaces.get(db)!;
}

/** Restarts n3 and lets it read its disk. It has no links until `meetThird`. */
export function restartThird(nodes: Nodes, changes: Partial<NodeOptions>): Node {
  for (const name of ['n1', 'n2']) nodes.nodes.get(name)!.linkDown('n3');
  const n3 = nodes.add('n3', changes);
  nodes.advance(20);
  return n3;
}

export function meetThird(nodes: Nodes): void {
  nodes.link('n1', 'n3');
  nodes.link('n2', 'n3');
}
