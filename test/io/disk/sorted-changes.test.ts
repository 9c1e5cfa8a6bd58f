import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { BlockWriter } from '../../../src/io/disk/batch-block.ts';
import { rangesIn, sortedChanges } from '../../../src/io/disk/lsm/sorted-changes.ts';

/** Few byte values, so that keys repeat, share their first four bytes, and differ only in trailing zeros. */
const keys = fc.array(fc.constantFrom(0, 0xff), { maxLength: 7 }).map(bytes => Buffer.from(bytes));

it('sortedChanges yields the last change of each key, in key order', async () => {
  await fc.assert(
    fc.property(fc.array(keys, { minLength: 1, maxLength: 300, size: 'max' }), all => {
      const writer = new BlockWriter();
      for (const [i, key] of all.entries()) writer.add('put', key, Buffer.from(`${i}`));
      const block = writer.take();
      const changes = Array.from(sortedChanges(block, rangesIn(block)), ({ key, value }) => [
        key.toHex(),
        Buffer.from(value).toString(),
      ]);
      const last = new Map(all.map((key, i) => [key.toString('hex'), `${i}`]));
      expect(changes).toEqual([...last].sort(([a], [b]) => (a < b ? -1 : 1)));
    }),
  );
});
