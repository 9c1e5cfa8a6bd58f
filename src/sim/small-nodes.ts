import type { ProcessLimits } from '../node/options/memory-plan.ts';

const MIB = 2 ** 20;

/**
 * Every third seed runs with the memory plan of small containers, from 256 MiB. The sizes are uneven, so that no share
 * of them is whole by luck.
 *
 * @returns the limits of each node; undefined for unlimited memory.
 */
export function smallNodesOf(seed: number): ((index: number) => ProcessLimits) | undefined {
  if (seed % 3 !== 0) return undefined;
  return index => ({ residentBytes: (256 + 64 * (index % 5)) * MIB + 4_099, heapBytes: 259 * MIB + 7 });
}
