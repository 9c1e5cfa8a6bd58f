import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { BYTES_PER_STEP } from '../../../src/commands/bitmaps/bitmap-command.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { ModuleReplica } from '../modules/module-replica.ts';

const union = (bytes: readonly number[]): number => bytes.reduce((a, b) => a | b, 0);

/** Each operation on the sources' bytes at one offset. */
const OPERATIONS: Record<string, (first: number, others: readonly number[]) => number> = {
  AND: (first, others) => others.reduce((a, b) => a & b, first),
  OR: (first, others) => first | union(others),
  XOR: (first, others) => others.reduce((a, b) => a ^ b, first),
  NOT: first => ~first,
  DIFF: (first, others) => first & ~union(others),
  DIFF1: (first, others) => ~first & union(others),
  ANDOR: (first, others) => first & union(others),
  ONE: (first, others) => union([first, ...others].map((byte, i, all) => byte & ~union(all.toSpliced(i, 1)))),
};

/** Around the ends of words and of blocks. */
const length = fc.tuple(fc.nat(2), fc.nat(10)).map(([blocks, rest]) => Math.max(1, blocks * BYTES_PER_STEP + rest - 5));

it.for(Object.entries(OPERATIONS))('BITOP %s pads shorter sources with zeros', async ([name, operation]) => {
  const replica = new ModuleReplica();
  const random = new SeededRandom(1);
  const count = name === 'NOT' ? { minLength: 1, maxLength: 1 } : { minLength: 2, maxLength: 3 };
  await fc.assert(
    fc.property(fc.array(length, count), lengths => {
      const sources = lengths.map(bytes => Buffer.from(Array.from({ length: bytes }, () => random.uint32())));
      for (const [i, source] of sources.entries()) replica.raw(`SET s${i}`, source);
      replica.raw(`BITOP ${name} result`, ...sources.map((_, i) => `s${i}`));
      const expected = Buffer.alloc(Math.max(...lengths)).map((_, at) => {
        const [first, ...others] = sources.map(source => source[at] ?? 0);
        return operation(first!, others);
      });
      expect(Buffer.compare(replica.dataset.findString(Buffer.from('result'))!.valueInPlace(), expected)).toBe(0);
    }),
    { numRuns: 20 },
  );
});
