import { BOOTSTRAP_INDEX } from '../../../raft/snapshot.ts';
import type { Group } from '../group/group.ts';

/**
 * Whether this node leads a new keyspace: no earlier leader has appended a command. Only that leader commits its `shards`
 * setting, so no later election, restart or join can divide a keyspace that is in use.
 */
export function isFirstLeader({ leads, raft }: Group): boolean {
  if (!leads || raft === undefined || raft.log.snapshot.index > BOOTSTRAP_INDEX) return false;
  const { log, term } = raft;
  for (let index = log.first; index <= log.last && log.termAt(index) !== term; index++)
    if (log.slice(index, index)[0]!.kind === 'command') return false;
  return true;
}
