import { type Command, NO_KEYS } from './command.ts';
import type { Connection } from './context.ts';

/** The monitors of this node. */
export interface Monitoring {
  /** Calls back when all nodes that can be reached send their commands. The client gets them from then on. */
  begin(connection: Connection, done: () => void): void;
  end(connection: Connection): void;
}

export const MONITOR: Command = {
  name: 'monitor',
  scope: 'connection',
  arity: 1,
  flags: ['admin', 'noscript', 'loading', 'stale'],
  keys: NO_KEYS,
  categories: [],
  runsAlone: true,
  summary: 'Listen for all requests received by the server in real time',
  complexity: 'O(N) for each command of any client, where N is the number of monitors',
  group: 'server',
  run({ connection, isInExec, reply, server }) {
    if (isInExec) return reply.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    const fill = server.deferReply(connection);
    server.monitors.begin(connection, () => fill(later => later.ok()));
  },
};
