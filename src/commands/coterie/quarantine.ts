import { type ConnectionCommand, THIRD_ARGUMENT } from '../core/command.ts';
import type { ReplicationPort } from '../ports/replication.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { COTERIE_ADMIN_DEFAULTS } from './coterie-command.ts';

/** `COTERIE QUARANTINE LIST|CLEAR|DROP key`: records whose timestamps are too far in the future. */
export const QUARANTINE: ConnectionCommand<ReplicationPort> = {
  ...COTERIE_ADMIN_DEFAULTS,
  name: 'quarantine',
  usage: '(LIST|CLEAR|DROP key)',
  keys: THIRD_ARGUMENT,
  keyFlags: ['RW', 'delete'],
  summary: 'List or drop records that this node withholds because their timestamps are in the future',
  complexity: 'O(N) where N is the number of quarantined records',
  run({ args, connection, reply, server }) {
    const [, , verb, key] = args as readonly [Buffer, Buffer, Buffer, Buffer?];
    if (args.length === 3 && isKeyword(verb, 'list')) {
      const records = server.quarantined();
      writeData(
        reply,
        records.map(({ db, key: name, dot, aheadMs, from }) => ({ db, key: name, dot, 'ahead-ms': aheadMs, from })),
      );
    } else if (args.length === 3 && isKeyword(verb, 'clear')) reply.integer(server.dropQuarantined('all'));
    else if (args.length === 4 && isKeyword(verb, 'drop')) {
      reply.integer(server.dropQuarantined({ db: connection.db, key: key! }));
    } else reply.error(SYNTAX_ERROR);
  },
};
