import { type ConnectionCommand, SECOND_ARGUMENT } from '../core/command.ts';
import type { ReplicaConflict, ReplicationPort, ReplicaVersion } from '../ports/replication.ts';
import { type ReplyFields, writeData } from '../syntax/reply-map.ts';
import { COTERIE_DEFAULTS } from './coterie-command.ts';

/** `COTERIE CONFLICTS key`: the versions that lost on any replica, deduplicated. */
export const CONFLICTS: ConnectionCommand<ReplicationPort> = {
  ...COTERIE_DEFAULTS,
  name: 'conflicts',
  usage: 'key',
  keys: SECOND_ARGUMENT,
  keyFlags: ['RO', 'access'],
  categories: ['read'],
  summary: 'List the versions of a key that lost to a concurrent write, newest first',
  complexity: 'O(N) where N is the number of replicas, one round trip',
  run({ args, connection, server }) {
    const fill = server.deferReply(connection);
    server.explain(connection.db, args[2]!, 'conflicts', versions => {
      fill(reply => {
        const silent = versions.filter(({ status }) => status === 'no answer').map(({ node }) => node);
        writeData(reply, { conflicts: mergeConflicts(versions), 'no-answer': silent.length > 0 ? silent : undefined });
      });
    });
  },
};

function mergeConflicts(versions: readonly ReplicaVersion[]): readonly ReplyFields[] {
  const byDot = new Map<string, { conflict: ReplicaConflict; seenBy: string[] }>();
  for (const { node, conflicts = [] } of versions) {
    for (const conflict of conflicts) {
      const known = byDot.get(conflict.dot);
      if (known === undefined) byDot.set(conflict.dot, { conflict, seenBy: [node] });
      else {
        known.seenBy.push(node);
        if (known.conflict.value === undefined) known.conflict = conflict;
      }
    }
  }
  const latestFirst = [...byDot.values()].sort((a, b) => stampOf(b.conflict) - stampOf(a.conflict));
  return latestFirst.map(({ conflict: { dot, writtenMs, field, length, value }, seenBy }) => ({
    dot,
    'written-ms': writtenMs,
    status: length === undefined ? 'tombstone' : 'value',
    field,
    length,
    value,
    'seen-by': seenBy,
  }));
}

function stampOf({ dot }: ReplicaConflict): number {
  return Number(dot.slice(dot.lastIndexOf('@') + 1));
}
