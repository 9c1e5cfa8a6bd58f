import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import type { Client } from '../../node/linked-nodes.ts';
import type { Envelope } from '../../node/test-nodes.ts';
import { type CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';

export const tokenOf = (client: Client): string => plain(client.call('COTERIE SESSION'));
export const resume = (nodes: CrdtNodes, name: string, token: string): Client =>
  nodes.client(name, `COTERIE SESSION ${token}`);
export const keysUpTo = (count: number): readonly string[] => Array.from({ length: count }, (_, i) => `key${i}`);
const isData = ({ bytes }: Envelope): boolean => bytes[0] !== MessageType.control;

export function whileLosing<T>(nodes: CrdtNodes, lost: (envelope: Envelope) => boolean, action: () => T): T {
  const before = nodes.lost;
  nodes.lost = envelope => isData(envelope) && lost(envelope);
  const result = action();
  nodes.lost = before;
  return result;
}

/** Restarts a node, whose memory is lost, and lets it rebuild. */
export function restart(nodes: CrdtNodes, name: string, downMs = 0): void {
  nodes.crash(name);
  nodes.advance(downMs);
  nodes.bringBack(name);
  nodes.advance(3_000);
}

/** The distinct replies to a `GET` of each key. */
export function valuesOf(client: Client, keys: readonly string[]): readonly string[] {
  return [...new Set(keys.map(key => plain(client.call(`GET ${key}`))))];
}
