import { MAX_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';

/** Returns `value` if it is a non-negative safe integer. @param what names the field in the error. */
export function naturalOf(value: number, what: string): number {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new MalformedMessageError(`Cannot read ${what}: ${value} is not a non-negative safe integer`);
  return value;
}

/** A non-negative safe integer, sent as f64. */
export function readNatural(input: ByteReader, what: string): number {
  return naturalOf(input.f64(), what);
}

/** One of `words`, sent as its index. An unknown index is an error: no word would be a safe default. */
export function readWord<T extends string>(input: ByteReader, words: readonly T[], what: string): T {
  const index = input.u8();
  const word = words[index];
  if (word === undefined) throw new MalformedMessageError(`Cannot read ${what}: code ${index} is unknown`);
  return word;
}

export function readSlot(input: ByteReader): number {
  const slot = input.u16();
  if (slot >= SLOT_COUNT) throw new MalformedMessageError(`Cannot read a slot: ${slot} is not below ${SLOT_COUNT}`);
  return slot;
}

/** An HLC timestamp, sent as f64. */
export function readStamp(input: ByteReader): Stamp {
  const stamp = readNatural(input, 'a timestamp');
  if (stamp > MAX_STAMP)
    throw new MalformedMessageError(`Cannot read a timestamp: ${stamp} is above the maximum, ${MAX_STAMP}`);
  return stamp;
}
