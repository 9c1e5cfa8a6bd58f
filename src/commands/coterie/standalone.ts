import { SINCE } from '../../protocol/redis/log-version.ts';
import type { ConnectionCommand } from '../core/command.ts';
import { COTERIE_DEFAULTS } from './coterie-command.ts';

export const STANDALONE: ConnectionCommand = {
  ...COTERIE_DEFAULTS,
  name: 'standalone',
  logVersion: SINCE.clusterView,
  arity: 2,
  summary: 'Show this connection the whole keyspace, and never redirect it',
  complexity: 'O(1)',
  run({ connection, reply }) {
    connection.isStandalone = true;
    reply.ok();
  },
};
