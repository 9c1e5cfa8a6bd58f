// What the archive knows about the keys of a store.

import { DiskTable } from '../../lib/ports/disk-tables.ts';
import { CACHES_KEY, IDENTITY_KEY } from '../../node/persistence/node-table.ts';
import { contentOfTable } from '../../strong/member/persistence/dataset-ids.ts';
import type { BlockReader } from '../disk/batch-block.ts';

/** The length of `shardPrefix`. */
const SHARD_PREFIX_BYTES = 6;

/** `unused`: no restore reads it, so it is not archived. That includes the Raft logs and the users. */
export type EntryKind = 'records' | 'pages' | 'metadata' | 'unused';

/** The offset in `entry.bytes` of its table, which may follow the prefix of a shard. */
export function tableAt({ bytes, keyAt, valueAt }: BlockReader): number {
  return bytes[keyAt] === DiskTable.shard && valueAt - keyAt > SHARD_PREFIX_BYTES ? keyAt + SHARD_PREFIX_BYTES : keyAt;
}

export function kindOfEntry(entry: BlockReader): EntryKind {
  const table = entry.bytes[tableAt(entry)]!;
  switch (table) {
    case DiskTable.record:
    case DiskTable.fallbackRecord:
    case DiskTable.mirrorRecord:
      return 'records';
    case DiskTable.group:
    case DiskTable.spareIdentity:
    case DiskTable.strongLog:
    case DiskTable.hint:
    case DiskTable.conflict:
      return 'unused';
    case DiskTable.node:
      return entry.compareKey(IDENTITY_KEY) === 0 || entry.compareKey(CACHES_KEY) === 0 ? 'metadata' : 'unused';
    default:
      return contentOfTable(table) ?? 'metadata';
  }
}
