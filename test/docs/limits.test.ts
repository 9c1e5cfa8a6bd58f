import { expect, it } from 'vitest';
import { LEADERLESS_BYTE_COPIES, REPLICATED_BYTE_COPIES, REPLY_COPIES } from '../../src/lib/copy-factors.ts';
import { workingLimitsOf } from '../../src/node/options/memory-plan.ts';
import { memoryErrorOf } from '../../src/protocol/resp/request-cost.ts';
import { readFile } from '../support/read-file.ts';

const MIB = 2 ** 20;
const MAX_VALUE_MIB = 512;

/** The row of the table for a node, in MiB. */
function rowOf(containerMib: number, maxMemoryMib: number): number[] {
  const process = { residentBytes: containerMib * MIB, heapBytes: containerMib * MIB };
  const limits = workingLimitsOf(process, 0, maxMemoryMib * MIB);
  const largestMib = (copies: number | undefined): number => {
    let mib = MAX_VALUE_MIB;
    while (memoryErrorOf(mib * MIB, 0, limits, copies) !== undefined) mib--;
    return mib;
  };
  const sizes = [undefined, REPLICATED_BYTE_COPIES, LEADERLESS_BYTE_COPIES, REPLY_COPIES].map(largestMib);
  return [containerMib, maxMemoryMib, Math.floor(limits.totalBytes / MIB), ...sizes];
}

it('the table of sizes has the limits that a node computes', () => {
  const lines = readFile('docs/using/limits.md').match(/^(?:\| [\d,]+ )+\|$/gm) ?? [];
  const rows = lines.map(line => line.replaceAll(',', '').match(/\d+/g)!.map(Number));
  expect(rows.length).toBeGreaterThan(3);
  expect(rows).toEqual(rows.map(([container, maxMemory]) => rowOf(container!, maxMemory!)));
});
