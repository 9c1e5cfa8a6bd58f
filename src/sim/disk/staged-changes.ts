import type { StagedChanges } from '../../lib/ports/disk.ts';

/** `Disk.stage` as a list of calls. */
export function stageFor(disk: Omit<StagedChanges, 'commit'>): StagedChanges {
  const calls: (() => void)[] = [];
  return {
    put: (key, value, tail) => calls.push(disk.put.bind(disk, Buffer.from(key), Buffer.from(value), tail)),
    delete: key => calls.push(disk.delete.bind(disk, Buffer.from(key))),
    deleteRange: (from, to) => calls.push(disk.deleteRange.bind(disk, Buffer.from(from), Buffer.from(to))),
    commit() {
      for (const call of calls.splice(0)) call();
    },
  };
}
