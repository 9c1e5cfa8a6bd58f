import { expect } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import type { MirrorDatabase } from '../../src/mirror/mirror-database.ts';
import { MirrorEngine } from '../../src/mirror/mirror-engine.ts';
import type { MirrorKeyspace } from '../../src/mirror/mirror-keyspace.ts';
import { MIRROR } from '../dynamo/test-network.ts';
import { client, type Envelope, type Nodes } from '../node/test-nodes.ts';

/** Sends commands to database 2 of a node, and returns the replies since the last call. */
export function asker(nodes: Nodes, name: string): (...lines: string[]) => string {
  const { execute, output } = client(nodes.nodes.get(name)!, ++sessions);
  execute('SELECT 2');
  output();
  return (...lines) => {
    for (const line of lines) expect(execute(line)).toBe(true);
    return output();
  };
}

/** The third byte of a pull, and of a delta. */
export const PULL = 1;
export const DELTA = 3;

let sessions = 0;

export function databaseOf(nodes: Nodes, name: string): MirrorDatabase {
  const engine = nodes.nodes.get(name)!.cluster!.engines.find(engine => engine instanceof MirrorEngine)!;
  return engine.databases.get(MIRROR.db)!;
}

export function keyspaceOf(nodes: Nodes, name: string): MirrorKeyspace {
  return databaseOf(nodes, name).keyspace;
}

/** Loses the messages of mirror keyspaces between some nodes, as `n1n2`. */
export function without(...pairs: string[]): (envelope: Envelope) => boolean {
  return ({ from, to, bytes }) =>
    bytes[0] === MessageType.mirror && (pairs.includes(from + to) || pairs.includes(to + from));
}
