import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { COLLECTION_ENCODINGS, elementsIn, type RdbElement } from '../../../src/protocol/rdb/encodings.ts';
import { compress, decompress } from '../../../src/protocol/rdb/lzf.ts';
import { RdbFormatError } from '../../../src/protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../../src/protocol/rdb/rdb-input.ts';
import { RdbOutput } from '../../../src/protocol/rdb/rdb-output.ts';
import { StreamOutput } from '../../../src/protocol/rdb/stream-output.ts';
import { streamParts } from '../../../src/protocol/rdb/streams.ts';
import {
  type CollectionOutput,
  ENCODING,
  IntsetOutput,
  ListOutput,
  ListpackOutput,
  tableOutput,
} from '../../../src/protocol/rdb/value-output.ts';

const integer = fc.oneof(fc.integer(), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }));
const text = fc.oneof(
  fc.uint8Array({ maxLength: 100 }).map(Buffer.from),
  fc.tuple(fc.nat(9_000), fc.nat(3)).map(([length, byte]) => Buffer.alloc(length, `ab${byte}`)),
  integer.map(value => Buffer.from(`${value}`)),
);
const score = fc.oneof(fc.double({ noNaN: true }), fc.integer());

/** Each way to write a collection, with elements that it takes. */
const COLLECTIONS: Readonly<Record<string, readonly [(count: number) => CollectionOutput, fc.Arbitrary<RdbElement>]>> =
  {
    list: [() => new ListOutput(true), fc.record({ item: text })],
    intset: [() => new IntsetOutput(), fc.record({ item: integer.map(value => Buffer.from(`${value}`)) })],
    'set in a table': [count => tableOutput('set', count), fc.record({ item: text })],
    'hash in a table': [count => tableOutput('hash', count), fc.record({ item: text, value: text })],
    'hash in a listpack': [() => new ListpackOutput(ENCODING.hashListpack), fc.record({ item: text, value: text })],
    'sorted set in a table': [count => tableOutput('zset', count), fc.record({ item: text, score })],
    'sorted set in a listpack': [
      () => new ListpackOutput(ENCODING.sortedSetListpack),
      fc.record({ item: text, score: score }),
    ],
  };

/** Text is compared far faster than bytes. */
function show({ item, value, score }: RdbElement): string {
  return `${item.toString('latin1')} ${value?.toString('latin1')} ${score}`;
}

function written(output: CollectionOutput, elements: readonly RdbElement[]): Buffer {
  for (const { item, value, score } of elements) output.add(item, value!, score!);
  return Buffer.concat(output.finish());
}

function read(value: Buffer, encoding: number): RdbElement[] {
  return [...elementsIn(new RdbInput(value), COLLECTION_ENCODINGS[encoding]!)];
}

describe('Encodings', () => {
  it.each(Object.entries(COLLECTIONS))('of a %s keep all elements', async (name, [open, element]) => {
    await fc.assert(
      fc.property(fc.array(element, { minLength: 1, maxLength: 30 }), elements => {
        const output = open(elements.length);
        const found = read(written(output, elements), output.encoding);
        const shown = (all: readonly RdbElement[]) => (name === 'intset' ? all.map(show).toSorted() : all.map(show));
        expect(shown(found)).toEqual(shown(elements));
      }),
      { numRuns: 100 },
    );
  });

  it.each(Object.entries(COLLECTIONS))('of a %s that is damaged are read or refused', async (_, [open, element]) => {
    await fc.assert(
      fc.property(
        fc.array(element, { minLength: 1, maxLength: 10 }),
        fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1, maxLength: 4 }),
        fc.nat(),
        (elements, flips, length) => {
          const output = open(elements.length);
          const value = written(output, elements);
          for (const [at, byte] of flips) value[at % value.length] = byte;
          for (const damaged of [value, value.subarray(0, length % value.length)]) refusingDamage(damaged, output);
        },
      ),
      { numRuns: 300 },
    );
  });

  it.each(Object.keys(COLLECTION_ENCODINGS))('number %s handles any bytes', async encoding => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), bytes =>
        refusingDamage(Buffer.from(bytes), { encoding: Number(encoding) }),
      ),
      { numRuns: 500 },
    );
  });

  function refusingDamage(value: Buffer, { encoding }: { readonly encoding: number }): void {
    orRefused(() => read(value, encoding));
  }

  function orRefused(action: () => void): void {
    try {
      action();
    } catch (error) {
      expect(error).toBeInstanceOf(RdbFormatError);
    }
  }

  it.each([15, 19, 21])('of streams since %i are read or refused when they are damaged', async encoding => {
    const output = new StreamOutput();
    for (let i = 1n; i < 5n; i++)
      output.addEntry(
        i << 64n,
        ['name', 'Ann', 'visits', `${i}`].map(word => Buffer.from(word)),
      );
    output.setState({ length: 4n, lastId: 4n << 64n, maxDeletedId: 0n, entriesAdded: 4n }, 1n << 64n, 1);
    output.addGroup(Buffer.from('readers'), 2n << 64n, 2n, 1);
    output.addPending(2n << 64n, 1_000, 1n);
    output.addConsumerCount(1);
    output.addConsumer(Buffer.from('ann'), 1_000, 1);
    output.addPendingId(2n << 64n);
    const value = Buffer.concat(output.finish());
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 4 }), fc.nat(), (flips, length) => {
        const damaged = Buffer.from(value);
        for (const [at, byte] of flips) damaged[at % value.length] = byte;
        for (const each of [damaged, value.subarray(0, length % value.length)])
          orRefused(() => [...streamParts(new RdbInput(each), encoding)]);
      }),
      { numRuns: 1_000 },
    );
  });

  it('of numbers and strings keep them', async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), text, (number, string) => {
        const output = new RdbOutput();
        output.count(number);
        output.string(string);
        const input = new RdbInput(output.view());
        expect([input.uint64(), input.string().equals(string), input.remaining]).toEqual([number, true, 0]);
      }),
    );
  });
});

describe('LZF', () => {
  const repetitive = fc
    .array(fc.tuple(fc.constantFrom('a', 'bc', 'hello', '\0', 'xyzxyz'), fc.nat(300)), { maxLength: 20 })
    .map(parts => Buffer.from(parts.map(([part, count]) => part.repeat(count)).join('')));

  it('decompresses what it has compressed, and saves more than four bytes', async () => {
    await fc.assert(
      fc.property(fc.oneof(repetitive, fc.uint8Array({ maxLength: 300 }).map(Buffer.from)), bytes => {
        const fast = compress(bytes, true);
        if (fast !== undefined) expect(decompress(fast, bytes.length).equals(bytes)).toBe(true);
        const compressed = compress(bytes);
        if (compressed === undefined) return;
        expect(compressed.length).toBeLessThan(bytes.length - 3);
        expect(decompress(compressed, bytes.length).equals(bytes)).toBe(true);
      }),
      { numRuns: 500 },
    );
  });

  it('refuses a length that no input of that size has, before it allocates memory', () => {
    expect(() => decompress(Buffer.from('abc'), 2 ** 29)).toThrow(RdbFormatError);
  });
});
