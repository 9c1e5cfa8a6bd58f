import { SINCE } from '../../protocol/redis/log-version.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { requireDisk } from '../../types/dataset/require-disk.ts';
import { STORED_COPIES } from '../../types/dataset/require-memory.ts';
import { type DatabasesCommand, FIRST_ARGUMENT } from '../core/command.ts';
import { databaseIn } from '../core/database-argument.ts';
import { NO_SUCH_DATABASE } from '../syntax/arguments.ts';
import { SAME_OBJECT } from '../syntax/errors.ts';

/** Each database has its own memory, so a collection is copied element by element. */
const MOVE: DatabasesCommand = {
  name: 'move',
  scope: 'databases',
  logVersion: SINCE.databases,
  usage: 'key db',
  flags: ['write', 'fast'],
  keys: FIRST_ARGUMENT,
  keyFlags: ['RW', 'access', 'update'],
  databasesIn: args => args.slice(2),
  group: 'generic',
  summary: 'Move a key to another database of the keyspace, unless it exists there',
  complexity: 'O(N) where N is the number of elements of the value',
  run({ args, keys, databases, reply }) {
    const key = args[1]!;
    const db = databaseIn(databases, args[2]!);
    if (db === databases.selected) return reply.error(SAME_OBJECT);
    if (keys.find(key) === undefined || databases.in(db, () => keys.find(key)) !== undefined) return reply.integer(0);
    keys.memory.require(STORED_COPIES * keys.bytesOf(key));
    requireDisk(keys, keys.bytesOf(key));
    databases.copy(key, db, key, () => {
      keys.remove(key, 'move_from');
      databases.in(db, () => keys.notify(key, 'move_to'));
      reply.integer(1);
    });
  },
};

const SWAPDB: DatabasesCommand = {
  name: 'swapdb',
  scope: 'databases',
  logVersion: SINCE.databases,
  usage: 'index1 index2',
  flags: ['write', 'fast'],
  categories: ['keyspace', 'dangerous'],
  databasesIn: args => args.slice(1),
  group: 'server',
  summary: 'Exchange the keys of two databases of the keyspace',
  run({ args, databases, feeds, reply }) {
    const [first, second] = [parseInteger(args[1]!), parseInteger(args[2]!)];
    if (!isInt32(first)) return reply.error('ERR invalid first DB index');
    if (!isInt32(second)) return reply.error('ERR invalid second DB index');
    if (!databases.has(first) || !databases.has(second)) return reply.error(NO_SUCH_DATABASE);
    if (first !== second && [first, second].some(db => databases.in(db, () => feeds.list().length > 0)))
      return reply.error('ERR SWAPDB is not allowed on a database with a change feed');
    databases.swap(first, second);
    reply.ok();
  },
};

function isInt32(value: number | undefined): value is number {
  return value !== undefined && value === (value | 0);
}

export const MOVE_SWAPDB_COMMANDS: readonly DatabasesCommand[] = [MOVE, SWAPDB];
