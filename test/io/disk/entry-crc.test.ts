import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { entryCrc } from '../../../src/io/disk/entry-crc.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';

it("entryCrc equals zlib's checksum for any length and offset", () => {
  const random = new SeededRandom(1);
  const bytes = Buffer.from(Array.from({ length: 400 }, () => randomBelow(random, 256)));
  for (let length = 0; length < 300; length++) {
    const start = randomBelow(random, 100);
    expect(entryCrc(bytes, start, start + length)).toBe(crc32(bytes.subarray(start, start + length)));
  }
});
