import type { Random } from '../../../lib/ports/random.ts';
import { randomBelow } from '../../../lib/random.ts';
import { SLOT_COUNT, slotOf } from '../../../protocol/redis/slots.ts';

/** A shard gives away its lowest slots first. So the first of three slots moves most often, and the last may stay. */
const SLOT_LIMITS = [SLOT_COUNT / 32, SLOT_COUNT / 2, SLOT_COUNT] as const;

/** Copies of the keys in a few random slots. */
export function inRandomSlots(random: Random, keys: readonly string[]): readonly string[] {
  return SLOT_LIMITS.map(limit => randomTag(random, limit)).flatMap(tag => keys.map(key => key + tag));
}

/** The hash tag of one of these keys, with its braces. */
export function tagOf(key: string): string {
  return key.slice(key.indexOf('{'));
}

export function slotsOf(keys: readonly string[]): readonly number[] {
  return [...new Set(keys.map(key => slotOf(Buffer.from(key))))];
}

function randomTag(random: Random, slotLimit: number): string {
  for (;;) {
    const tag = `{${randomBelow(random, 100_000)}}`;
    if (slotOf(Buffer.from(tag)) < slotLimit) return tag;
  }
}
