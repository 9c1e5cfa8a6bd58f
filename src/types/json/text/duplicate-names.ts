import type { ByteWriter } from '../../../lib/byte-writer.ts';
import type { Steps } from '../../../lib/steps.ts';
import { type Meter, VALUE_UNITS } from '../../dataset/meter.ts';
import { COMMA, closingQuote, hashOfName } from './tokens.ts';

const BUCKETS_PER_NAME = 8;

/**
 * Rewrites the members at the end of `out` so that a repeated name has its first position and its last value, as in
 * Redis. Only names that share a hash bucket become strings, since an object may have millions.
 *
 * @param starts the offset of each member.
 */
export function* removeDuplicateNames(out: ByteWriter, starts: readonly number[], meter: Meter): Steps<void> {
  const text = out.view();
  const buckets = Buffer.allocUnsafe(BUCKETS_PER_NAME * starts.length).fill(0);
  const bucketOf = (index: number): number => (hashOfName(text, starts[index]!) >>> 1) % buckets.length;
  let collisions = 0;
  for (let i = 0; i < starts.length; i++) {
    const bucket = bucketOf(i);
    if (buckets[bucket] !== 0) collisions++;
    buckets[bucket] = Math.min(2, buckets[bucket]! + 1);
    if (meter.spendLinear(VALUE_UNITS / 4)) yield;
  }
  if (collisions === 0) return;

  const kept: number[] = [];
  const positions = new Map<string, number>();
  for (let i = 0; i < starts.length; i++) {
    if (meter.spendLinear(VALUE_UNITS / 2)) yield;
    if (buckets[bucketOf(i)] === 1) kept.push(i);
    else {
      const name = text.toString('latin1', starts[i], closingQuote(text, starts[i]!));
      meter.spendLinear(name.length);
      kept[positions.getOrInsert(name, kept.length)] = i;
    }
  }
  if (kept.length === starts.length) return;

  const first = starts[0]!;
  const members = Buffer.from(text.subarray(first));
  // Each enclosing object may copy these bytes again, so this work is not linear.
  meter.spend(members.length >>> 1);
  out.truncate(first);
  for (const index of kept) {
    if (out.length > first) out.u8(COMMA);
    out.raw(members, starts[index]! - first, (starts[index + 1] ?? text.length + 1) - 1 - first);
    if (meter.spendLinear(VALUE_UNITS / 4)) yield;
  }
}
