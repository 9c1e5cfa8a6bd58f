import { expect, it, onTestFinished, vi } from 'vitest';
import { ChunkedOutput } from '../../src/protocol/rdb/chunked-output.ts';
import { LocalSnapshot } from '../../src/strong/shard/snapshot/shard-snapshot.ts';
import { TreeSortedMap } from '../../src/types/collections/btree/tree-sorted-map.ts';
import { ModuleReplica } from '../commands/modules/module-replica.ts';
import { SLOW } from '../support/long.ts';

/** The version and the checksum of a payload. */
const TRAILER_BYTES = 10;

it.for([
  [3, 1],
  [1_500, 5_000],
] as const)(
  'a save reads groups of %i pending entries in place, while they are deleted',
  SLOW,
  ([count, nameBytes]) => {
    const replica = new ModuleReplica();
    replica.call('EVAL', `for i = 1, ${count} do redis.call('XADD', 's', i, 'f', 'v') end`, '0');
    const groups = ['z', 'a'.repeat(nameBytes), 'm'];
    for (const group of groups) {
      replica.call(`XGROUP CREATE s ${group} 0`);
      for (const consumer of groups)
        replica.call(`XREADGROUP GROUP ${group} ${consumer} COUNT ${count / 3} STREAMS s >`);
    }
    expect(replica.call('XNACK s z FAIL IDS 2 2 1')).toBe(':2');
    expect(replica.call('XADD s MAXLEN 2 IDMP producer message * f v')).not.toContain('ERR');
    const dumped = replica.bytes('DUMP s').subarray(1, -TRAILER_BYTES);

    const snapshot = new LocalSnapshot(replica.machine);
    const set = vi.spyOn(TreeSortedMap.prototype, 'set');
    onTestFinished(() => set.mockRestore());
    const value = new ChunkedOutput();
    const request = { databases: new Map([[0, 0]]), firstDb: 0, hasFieldExpiry: true, isWanted: () => true };
    for (const _ of snapshot.writeKeys(request, { value, beginKey: () => {} }))
      if (value.unreadBytes > 0 && groups.length > 0) replica.call(`XGROUP DESTROY s ${groups.pop()}`);
    snapshot.end();
    const chunks: Uint8Array[] = [];
    while (value.unreadBytes > 0) chunks.push(value.take());
    expect(Buffer.concat(chunks).equals(dumped)).toBe(true);
    expect(set.mock.calls.length).toBe(0);
  },
);
