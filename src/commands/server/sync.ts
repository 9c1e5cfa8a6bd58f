// The part of Redis's replication protocol that `redis-cli --rdb` uses: a snapshot without the stream of writes.

import { databasesIn, keyspaceWith } from '../../protocol/redis/databases.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { ADMIN_DEFAULTS, type Command, type ConnectionCommand } from '../core/command.ts';
import type { ClusterViewPort } from '../ports/cluster.ts';
import type { Connection } from '../ports/connection.ts';
import type { KeyspacesPort } from '../ports/keyspaces.ts';
import type { RdbExportPort } from '../ports/saves.ts';
import type { SettingsPort } from '../ports/settings.ts';
import { NOT_AN_INTEGER, quote, SYNTAX_ERROR } from '../syntax/errors.ts';

const ONLY_SNAPSHOTS =
  'ERR this server has no replication stream, and sends only RDB files: use redis-cli --rdb 7.0 or later, or coterie export';

/** What a client has announced with `REPLCONF`. The options `rdb-databases` and `rdb-field-expiry` are Coterie's own. */
interface SyncOptions {
  /** Whether it accepts a file whose length is not known in advance. */
  hasEof?: boolean;
  isRdbOnly?: boolean;
  hasKeys?: boolean;
  hasFieldExpiry?: boolean;
  databases?: ReadonlyMap<number, number>;
}

/** Not part of `Connection`, because hardly any has them. */
const OPTIONS = new WeakMap<Connection, SyncOptions>();

const REPLCONF: ConnectionCommand<KeyspacesPort> = {
  ...ADMIN_DEFAULTS,
  name: 'replconf',
  logVersion: SINCE.migration,
  usage: '[option value]...',
  flags: [...ADMIN_DEFAULTS.flags, 'allow_busy'],
  summary: 'Set the options of a following SYNC',
  run({ args, connection, reply, server }) {
    if (args.length % 2 === 0) return reply.error(SYNTAX_ERROR);
    const options = OPTIONS.get(connection) ?? {};
    OPTIONS.set(connection, options);
    for (let i = 1; i < args.length; i += 2) {
      const value = args[i + 1]!.toString('latin1', 0, 1024).toLowerCase();
      const name = args[i]!.toString('latin1', 0, 64).toLowerCase();
      // As in Redis, these get no reply.
      if (name === 'ack' || name === 'getack') return;
      if (name === 'capa') options.hasEof ||= value === 'eof';
      else if (name === 'rdb-only') {
        if (value !== '0' && value !== '1') return reply.error(NOT_AN_INTEGER);
        options.isRdbOnly = value === '1';
      } else if (name === 'rdb-filter-only') {
        if (value !== 'functions')
          return reply.errorBytes(`ERR Unsupported rdb-filter-only option: ${quote(args[i + 1]!)}`);
        options.hasKeys = false;
      } else if (name === 'rdb-field-expiry') {
        if (value !== '0' && value !== '1') return reply.error(NOT_AN_INTEGER);
        options.hasFieldExpiry = value === '1';
      } else if (name === 'rdb-databases') {
        const databases = parseDatabases(value, allDatabases(server));
        if (typeof databases === 'string') return reply.error(databases);
        options.databases = databases;
      } else if (name !== 'listening-port' && name !== 'ip-address')
        return reply.errorBytes(`ERR Unrecognized REPLCONF option: ${quote(args[i]!)}`);
    }
    reply.ok();
  },
};

const SYNC: ConnectionCommand<KeyspacesPort & RdbExportPort & ClusterViewPort & SettingsPort> = {
  ...ADMIN_DEFAULTS,
  name: 'sync',
  logVersion: SINCE.migration,
  flags: ['admin', 'noscript', 'no_async_loading', 'no_multi'],
  isBarrier: true,
  summary: 'Send all keys and functions as an RDB file, and close the connection',
  complexity: 'O(N) where N is the number of elements in all keys',
  run({ connection, isInExec, reply, server }) {
    if (isInExec) return reply.error('ERR Command not allowed inside a transaction');
    const { hasEof, isRdbOnly, hasKeys = true, hasFieldExpiry = true, databases } = OPTIONS.get(connection) ?? {};
    // Nothing else may be sent in the middle of the file.
    const getsPushes = connection.isMonitor || connection.subscriptions !== undefined || connection.tracking;
    const endpoint = server.clusterView.endpointOf(connection);
    // Unlike a replica, `redis-cli --cluster backup` announces nothing. It does accept a file of unknown length.
    const isBackup = endpoint !== undefined && !OPTIONS.has(connection);
    if (!isBackup && !(hasEof && isRdbOnly)) return reply.error(ONLY_SNAPSHOTS);
    if (getsPushes || connection.suppressedReplies > 0) return reply.error('ERR SYNC needs a connection of its own');
    // Only `coterie export` names databases, and it wants all of their keys.
    const slots = databases === undefined ? endpoint?.slots : undefined;
    const shown =
      slots === undefined ? allDatabases(server) : databasesIn(keyspaceWith(server.keyspaces(), connection.db)!);
    const all = new Map(shown.map(db => [db, db]));
    const compresses = server.tuning.get('rdbcompression') !== 'no';
    const error = server.sendRdb(connection, {
      databases: databases ?? all,
      hasKeys,
      hasFieldExpiry,
      compresses,
      slots,
    });
    if (error !== undefined) reply.error(error);
  },
};

export const SYNC_COMMANDS: readonly Command[] = [REPLCONF, SYNC];

function allDatabases(server: KeyspacesPort): number[] {
  return server.keyspaces().flatMap(keyspace => databasesIn(keyspace));
}

/** Parses `rdb-databases from=to,…`. @returns an error reply if it is invalid. */
function parseDatabases(text: string, existing: readonly number[]): ReadonlyMap<number, number> | string {
  const databases = new Map<number, number>();
  for (const pair of text.split(',')) {
    const [from, to] = /^(\d{1,5})=(\d{1,5})$/.exec(pair)?.slice(1).map(Number) ?? [];
    if (from === undefined || to === undefined) return SYNTAX_ERROR;
    if (!existing.includes(from)) return `ERR there is no database ${from}`;
    // Redis rejects a file with a duplicate key.
    if ([...databases.values()].includes(to)) return `ERR two databases cannot both become database ${to}`;
    databases.set(from, to);
  }
  return databases;
}
