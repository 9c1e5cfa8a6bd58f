import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { workMeter } from '../lib/work-meter.ts';

const CHECK_INTERVAL_MS = 10_000;
/** A smaller young generation is not worth a full collection. */
const MIN_RELEASED_BYTES = 8 << 20;

type CollectGarbage = (options: { type: 'major'; execution: 'sync'; flavor: 'last-resort' }) => void;

/**
 * Shrinks V8's young generation whenever the process has accessed no key for a while. Startup and load grow it to 32 MiB,
 * and V8 leaves it at that (decision 0014). Only for a process that runs nothing but the node.
 */
export function releaseMemoryWhenIdle(): void {
  let collect: CollectGarbage | undefined;
  let workUnits = workMeter.units;
  setInterval(() => {
    const isIdle = workMeter.units === workUnits;
    workUnits = workMeter.units;
    if (!isIdle || youngGenerationBytes() < MIN_RELEASED_BYTES) return;
    collect ??= garbageCollector();
    collect({ type: 'major', execution: 'sync', flavor: 'last-resort' });
  }, CHECK_INTERVAL_MS).unref();
}

function youngGenerationBytes(): number {
  return getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')?.physical_space_size ?? 0;
}

/** The flag takes effect in contexts that are created afterwards. */
function garbageCollector(): CollectGarbage {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}
