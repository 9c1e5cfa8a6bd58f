import { expect, it } from 'vitest';
import { sha1Hex, sha256Hex } from '../../src/lib/sha.ts';

it.each([
  ['SHA-1', sha1Hex, 'a9993e364706816aba3e25717850c26c9cd0d89d'],
  ['SHA-256', sha256Hex, 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad'],
])('%s matches the example of FIPS 180', (_, digest, expected) => {
  expect(digest(Buffer.from('abc'))).toBe(expected);
});
