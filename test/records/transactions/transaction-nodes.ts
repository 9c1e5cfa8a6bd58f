import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { CrdtNodes } from '../crdt/crdt-nodes.ts';

/** The keyspaces of the default configuration. */
export const KEYSPACES = [
  { ...EVENTUAL, coordinator: 'first' },
  { ...QUORUM, coordinator: 'first' },
  MIRROR,
  STRONG,
] as const;

export function defaultNodes(count = 3, options: Partial<NodeOptions> = {}): CrdtNodes {
  return new CrdtNodes(count, { keyspaces: KEYSPACES, ...options });
}

/** The reply to `EXEC`. */
export function multi(client: Client, ...lines: readonly string[]): string {
  client.pipeline(['MULTI', ...lines]);
  return client.call('EXEC');
}

/** A script that runs the commands, and returns their replies. It declares only `keys`. */
export function scriptOf(lines: readonly string[], keys: readonly string[]): string {
  const calls = lines.map(line => `redis.pcall(${line.split(' ').map(word => `'${word}'`)})`);
  return `EVAL "return {${calls}}" ${keys.length} ${keys.join(' ')}`.trim();
}
