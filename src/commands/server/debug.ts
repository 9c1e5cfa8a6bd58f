import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import { container } from '../core/container.ts';
import type { ClientsPort } from '../ports/clients.ts';
import type { ClusterPort } from '../ports/cluster.ts';
import { truncatedText } from '../syntax/arguments.ts';
import { FAULTS_ARE_OFF } from '../syntax/errors.ts';

/** A day: more than any test waits. */
const MAX_SECONDS = 86_400;

const DEBUG_DEFAULTS = { ...ADMIN_DEFAULTS, since: '1.0.0', complexity: 'O(1)' } as const;

/** Pauses only the clients: the node keeps taking part in the cluster. */
const SLEEP: ConnectionCommand<ClusterPort & ClientsPort> = {
  ...DEBUG_DEFAULTS,
  name: 'sleep',
  usage: 'seconds',
  summary: 'Fault injection: pause all clients of this node for some seconds',
  run({ args, connection, reply, server }) {
    if (!server.faultCommands) return reply.error(FAULTS_ARE_OFF);
    const text = truncatedText(args[2]!);
    const seconds = /^\d+(?:\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
    if (!(seconds <= MAX_SECONDS)) return reply.error(`ERR the seconds must be a number from 0 to ${MAX_SECONDS}`);
    const fill = server.deferReply(connection);
    server.pauseClients('all', seconds * 1000, () => fill(later => later.ok()));
  },
};

/** The tests of client libraries use it. */
const ERROR: ConnectionCommand<ClusterPort> = {
  ...DEBUG_DEFAULTS,
  name: 'error',
  usage: 'message',
  summary: 'Fault injection: reply with this error',
  run({ args, reply, server }) {
    if (server.faultCommands) reply.errorBytes(truncatedText(args[2]!));
    else reply.error(FAULTS_ARE_OFF);
  },
};

export const DEBUG: Command = container({ name: 'debug', summary: 'Inject faults', group: 'server' }, [ERROR, SLEEP]);
