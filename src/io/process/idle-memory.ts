import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { workMeter } from '../../lib/time-slices.ts';
import { collectGarbage } from './collect-garbage.ts';

const CHECK_INTERVAL_MS = 10_000;
/**
 * The collection also frees the hidden classes of short-lived objects, and with them most optimized code. Compiling that
 * again takes seconds, so after the first collection a pause between two bursts of load must not cause another.
 */
const LATER_IDLE_MS = 600_000;
/** This much memory in buffers without data is worth that cost. Large requests and deleted values leave it behind. */
const MIN_GARBAGE_BYTES = 64 << 20;
/** A smaller young generation is not worth a full collection. */
const MIN_RELEASED_BYTES = 4 << 20;
/** The collection stops the process for a time that grows with the heap, and must stay below an election timeout. */
const MAX_HEAP_BYTES = 96 << 20;
/** The client traffic per interval that health checks may cause. More is load, even if it accesses no key (pub/sub). */
const MAX_IDLE_CLIENT_BYTES = 64 << 10;

/**
 * Frees dead buffers and shrinks V8's young generation while the process is idle. Startup and load grow that to 32 MiB,
 * and V8 leaves it so (decision 0014). Only for a process that runs nothing but the node.
 *
 * @param clientBytes the bytes received from clients and sent to them, since the start or `CONFIG RESETSTAT`.
 * @param dataBytes the memory that the keyspaces have reserved.
 */
export function releaseMemoryWhenIdle(clientBytes: () => number, dataBytes: () => number): void {
  let workUnits = workMeter.units;
  let bytes = clientBytes();
  let idleMs = 0;
  let minIdleMs = CHECK_INTERVAL_MS;
  /** The buffers without data that the last collection could not free. */
  let liveBytes = 0;
  const bufferBytes = (): number => getHeapStatistics().external_memory - dataBytes();
  setInterval(() => {
    const isIdle = workMeter.units === workUnits && Math.abs(clientBytes() - bytes) <= MAX_IDLE_CLIENT_BYTES;
    workUnits = workMeter.units;
    bytes = clientBytes();
    idleMs = isIdle ? idleMs + CHECK_INTERVAL_MS : 0;
    if (!isIdle || getHeapStatistics().used_heap_size > MAX_HEAP_BYTES) return;
    liveBytes = Math.min(liveBytes, bufferBytes());
    const canShrink = idleMs >= minIdleMs && youngGenerationBytes() >= MIN_RELEASED_BYTES;
    if (!canShrink && bufferBytes() - liveBytes < MIN_GARBAGE_BYTES) return;
    collectGarbage('last-resort');
    liveBytes = bufferBytes();
    minIdleMs = LATER_IDLE_MS;
  }, CHECK_INTERVAL_MS).unref();
}

function youngGenerationBytes(): number {
  return getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space')?.physical_space_size ?? 0;
}
