import type { Server } from '../../commands/ports/server.ts';
import type { NodeStatus } from '../member/node-status.ts';
import type { Clients } from '../sessions/clients.ts';

/** The parts of a node that the console and the metrics read. */
export interface ObservedNode extends NodeStatus {
  readonly server: Server;
  readonly clients: Clients;
}
