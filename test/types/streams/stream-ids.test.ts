import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { textOfId, writeId } from '../../../src/types/streams/stream-id.ts';
import { ENTRIES, idIn, keyWithId } from '../../../src/types/streams/stream-keys.ts';
import { consumerBytes, consumerIn, stateBytes, stateIn } from '../../../src/types/streams/stream-values.ts';

/** Numbers of every length, often next to a power of two. */
const U64 = fc
  .tuple(
    fc.integer({ min: 0, max: 64 }),
    fc.oneof(fc.constantFrom(0n, 1n, -1n), fc.bigInt({ min: 0n, max: 2n ** 64n })),
  )
  .map(([bits, offset]) => BigInt.asUintN(Math.min(64, bits + 1), 2n ** BigInt(bits) + offset));

const hexOf = (number: bigint, bytes = 8): string => (bytes === 0 ? '' : number.toString(16).padStart(2 * bytes, '0'));

it("a key has each half of its ID without leading zeros, after that half's length", async () => {
  const encode = (number: bigint): string => {
    const bytes = number >= 2n ** 48n ? 8 : number === 0n ? 0 : Math.ceil(number.toString(16).length / 2);
    return `0${bytes}${hexOf(number, bytes)}`;
  };
  const property = fc.property(U64, U64, (milliseconds, sequence) => {
    const id = (milliseconds << 64n) | sequence;
    const key = keyWithId(ENTRIES, id);
    expect(key.toString('hex')).toBe(`06${encode(milliseconds)}${encode(sequence)}`);
    expect(idIn(key, ENTRIES)).toBe(id);
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
});

it('a reply has both halves of an ID in decimal', async () => {
  const reply = new ReplyWriter();
  const property = fc.property(U64, U64, (milliseconds, sequence) => {
    const text = `${milliseconds}-${sequence}`;
    expect(textOfId((milliseconds << 64n) | sequence)).toBe(text);
    writeId(reply, (milliseconds << 64n) | sequence);
    expect(reply.takeCopy().toString()).toBe(`$${text.length}\r\n${text}\r\n`);
  });
  await fc.assert(property, { seed: 1, numRuns: 2_000 });
});

it("a stream's state is stored as big-endian words", async () => {
  const property = fc.property(fc.tuple(U64, U64, U64, U64, U64), fc.nat(), (words, lastGroup) => {
    const [lastId, maxDeletedId] = [0, 2].map(i => (words[i]! << 64n) | words[i + 1]!) as [bigint, bigint];
    const state = { lastId, maxDeletedId, entriesAdded: words[4], lastGroup };
    const bytes = Buffer.from(stateBytes(state));
    expect(bytes.toString('hex')).toBe([...words, BigInt(lastGroup)].map(word => hexOf(word)).join(''));
    expect(stateIn(bytes)).toEqual(state);
  });
  await fc.assert(property, { seed: 1 });
});

it("a consumer's times are stored in two's complement", async () => {
  const time = fc.maxSafeNat();
  const property = fc.property(fc.nat(), time, fc.oneof(time, fc.constant(-1)), (number, seenMs, activeMs) => {
    const bytes = Buffer.from(consumerBytes({ number, seenMs, activeMs }));
    const words = [number, seenMs, activeMs].map(word => hexOf(BigInt.asUintN(64, BigInt(word))));
    expect(bytes.toString('hex')).toBe(words.join(''));
    expect(consumerIn(bytes)).toEqual({ number, seenMs, activeMs });
  });
  await fc.assert(property, { seed: 1 });
});
