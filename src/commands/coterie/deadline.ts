import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ConnectionCommand } from '../core/command.ts';
import { NO_AUTH, NOT_AN_INTEGER } from '../syntax/errors.ts';
import { COTERIE_DEFAULTS } from './coterie-command.ts';

/**
 * A write that waits in a stalled node may run at any later time, and overwrite what other clients have written since.
 * With a deadline, whichever node would order the write refuses it instead. The reply is this node's time, so that a
 * client needs no synchronized clock. Every user may call it, because it can only prevent the user's own writes.
 */
export const DEADLINE: ConnectionCommand = {
  ...COTERIE_DEFAULTS,
  name: 'deadline',
  logVersion: SINCE.requestDeadlines,
  flags: ['loading', 'stale', 'no_auth', 'noscript'],
  usage: 'unix-time-milliseconds',
  summary: "Refuse this connection's later writes unless they run by this time",
  complexity: 'O(1)',
  run({ args, connection, server, reply }) {
    if (!connection.authenticated) return reply.error(NO_AUTH);
    const ms = parseInteger(args[2]!);
    if (ms === undefined || ms < 0) return reply.error(NOT_AN_INTEGER);
    connection.selected.deadlineMs = ms === 0 ? undefined : ms;
    reply.integer(Math.floor(server.wallMs()));
  },
};
