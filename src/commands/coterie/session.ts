import type { ConnectionCommand } from '../core/command.ts';
import { notBootstrapped, wrongArity } from '../core/errors.ts';
import { replyOutcome } from '../core/replies.ts';
import type { ClusterPort } from '../server-interfaces/cluster.ts';
import { COTERIE_DEFAULTS } from './coterie-command.ts';

/** `COTERIE SESSION [token]`: transfers a session to another connection, possibly on another node. */
/** Far longer than any token. */
const MAX_TOKEN_BYTES = 16 << 20;

export const SESSION: ConnectionCommand<ClusterPort> = {
  ...COTERIE_DEFAULTS,
  name: 'session',
  usage: '[token]',
  arity: -2,
  waitsForAll: true,
  summary: "Return a token for this connection's session, or resume the session of a token",
  complexity: 'O(N) where N is the number of versions that not all replicas have yet',
  run({ args, connection, reply, server }) {
    if (args.length > 3) return reply.error(wrongArity('coterie|session'));
    if (server.membership.cluster === undefined) return reply.errorBytes(notBootstrapped(server.membership));
    const token = args[2]?.toString('latin1', 0, MAX_TOKEN_BYTES);
    if (token === undefined) {
      const fill = server.deferReply(connection);
      connection.selected.saveSession(made => fill(writer => writer.bulkString(made)));
      return;
    }
    replyOutcome(reply, connection.selected.restoreSession(token));
  },
};
