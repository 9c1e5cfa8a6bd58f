// The IPC messages between `coterie cluster` and its children. They do not use the client port, because an aclfile may
// leave the parent without a user to log in as.

import type { ServerNode } from '../commands/ports/cluster.ts';
import type { BusAddress } from '../lib/ports/outbox.ts';

/** The parent's only message. The child responds with `readyNodes`. */
export const COUNT_READY = 'count-ready';

/** `listening` is sent once, with the address of the console if the node has one. */
export type ChildMessage =
  { readonly listening: true; readonly http: BusAddress | undefined } | { readonly readyNodes: number };

/** Counts the serving nodes, including suspect ones: on a busy machine some are always suspected, and refute it. */
export function countReady(nodes: readonly Pick<ServerNode, 'status' | 'ring' | 'clockOff'>[]): number {
  return nodes.filter(
    ({ status, ring, clockOff }) => ['alive', 'suspect'].includes(status) && ring === 'member' && !clockOff,
  ).length;
}
