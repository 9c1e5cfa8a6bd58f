import { ARGUMENT_COPIES, BYTE_COPIES } from '../../lib/copy-factors.ts';
import type { WorkingLimits } from '../../lib/working-memory.ts';

/** The heap memory of one decoded argument. */
export const ARGUMENT_BYTES = 100;

/** A request below this size never waits for working memory, and is never refused for lack of it. */
export const SMALL_REQUEST_BYTES = 64 << 10;

/** The error for a request that a node with these limits could not decode, store and apply, even if it were idle. */
export function memoryErrorOf(
  bytes: number,
  argumentCount: number,
  limits: WorkingLimits,
  copies = BYTE_COPIES,
): string | undefined {
  if (bytes < SMALL_REQUEST_BYTES) return undefined;
  const heapBytes = ARGUMENT_COPIES * ARGUMENT_BYTES * argumentCount;
  const totalBytes = copies * bytes + heapBytes;
  if (totalBytes > limits.totalBytes) return errorOf('working memory', totalBytes, limits.totalBytes);
  return heapBytes > limits.heapBytes ? errorOf('heap for its arguments', heapBytes, limits.heapBytes) : undefined;
}

function errorOf(what: string, neededBytes: number, limitBytes: number): string {
  const [needed, limit] = [Math.ceil(neededBytes / 2 ** 20), Math.floor(limitBytes / 2 ** 20)];
  return `OOM this request needs at least ${needed} MiB of ${what}, and a node has ${limit} MiB: split it, or give the nodes more memory`;
}
