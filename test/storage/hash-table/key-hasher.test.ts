import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { halfSipHash } from '../../../src/lib/half-sip-hash.ts';
import { KeyHasher } from '../../../src/storage/hash-table/key-hasher.ts';

const HASH_KEY = [1, 2] as const;
const KEYS = ['a', 'b', 'c'].map(text => Buffer.from(text));

it('gives each key its hash, whichever keys were hashed ahead', async () => {
  const keys = fc.array(fc.constantFrom(...KEYS), { maxLength: 40, size: 'max' });
  await fc.assert(
    fc.property(fc.array(fc.tuple(keys, keys, fc.boolean())), pipelines => {
      const hasher = new KeyHasher(HASH_KEY);
      const hashesOf = (all: readonly Buffer[]): number[] => all.map(key => halfSipHash(key, HASH_KEY));
      for (const [ahead, others, isInOrder] of pipelines) {
        const asked = isInOrder ? [...ahead, ...others] : others;
        hasher.clear();
        expect(ahead.map(key => hasher.hashAhead(key))).toEqual(hashesOf(ahead));
        expect(asked.map(key => hasher.hashOf(key))).toEqual(hashesOf(asked));
      }
    }),
  );
});

it('does not read a key again that was hashed ahead', () => {
  const hasher = new KeyHasher(HASH_KEY);
  const key = Buffer.from('a');
  const hash = hasher.hashAhead(key);
  key.fill('b');
  expect(hasher.hashOf(key)).toBe(hash);
});
