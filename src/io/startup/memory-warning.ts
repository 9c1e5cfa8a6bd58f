import type { Config } from '../../config/config.ts';
import type { Log } from '../../lib/ports/log.ts';
import { archiveBytesOf, baseBytesOf, DATA_FACTOR, fullBytesOf } from '../../node/options/memory-plan.ts';

const MIB = 2 ** 20;

/** The resident memory to expect when the node is full; undefined without a limit. */
function expectedResidentBytes(config: Config, baseBytes: number): number | undefined {
  const limits = config.keyspaces.map(({ maxMemoryBytes }) => maxMemoryBytes || config.maxmemory);
  const recordBytes = fullBytesOf(config['maxmemory-total'], limits);
  return recordBytes === 0 ? undefined : baseBytes + DATA_FACTOR * recordBytes;
}

/** @param limitBytes as `memoryLimitBytes`. */
export function warnOfMemoryLimit(config: Config, limitBytes: number, log: Log): void {
  const baseBytes = baseBytesOf(limitBytes) + (config['archive-dir'] === undefined ? 0 : archiveBytesOf(limitBytes));
  const neededBytes = expectedResidentBytes(config, baseBytes);
  if (neededBytes === undefined || limitBytes === 0 || limitBytes >= neededBytes) return;
  const fitsMib = Math.floor((limitBytes - baseBytes) / DATA_FACTOR / MIB);
  const remedy = fitsMib < 1 ? 'raise the limit' : `raise the limit, or set maxmemory-total to ${fitsMib}mb`;
  log.warn(`the container's memory limit is too low for maxmemory, so the kernel may kill this node; ${remedy}`, {
    limitMib: Math.floor(limitBytes / MIB),
    neededMib: Math.ceil(neededBytes / MIB),
  });
}
