import { ADMIN_DEFAULTS, type ConnectionCommand } from '../core/command.ts';
import type { ClientsPort } from '../ports/clients.ts';

export const MONITOR: ConnectionCommand<ClientsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'monitor',
  isBarrier: true,
  summary: 'Stream the commands that clients send to any node',
  complexity: 'O(N) for each command of any client, where N is the number of monitors',
  run({ connection, isInExec, reply, server }) {
    if (isInExec) return reply.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    const fill = server.deferReply(connection);
    server.monitors.begin(connection, () => fill(later => later.ok()));
  },
};
