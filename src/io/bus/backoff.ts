import type { Random } from '../../lib/ports/random.ts';
import { randomFraction } from '../../lib/random.ts';

/**
 * The delay after failure number `attempt` (from 0): uniform in [0, min(maxMs, minMs × 2^attempt)) milliseconds. This
 * is the "full jitter" of M. Brooker, "Exponential Backoff and Jitter" (AWS Architecture Blog, 2015): nodes that lost
 * the same peer do not all reconnect at once.
 */
export function backoffMs(random: Random, attempt: number, minMs: number, maxMs: number): number {
  return randomFraction(random) * Math.min(maxMs, minMs * 2 ** attempt);
}

/** The maximum of `backoffStretch`. */
const MAX_STRETCH = 10;

/**
 * The factor by which the back-off grows when `unlinked` addresses have no link: 1 up to `few`, then proportional. A
 * node's total dial rate is thus the same with a hundred unreachable nodes as with ten.
 */
export function backoffStretch(unlinked: number, few: number): number {
  return Math.min(MAX_STRETCH, Math.max(1, unlinked / few));
}
