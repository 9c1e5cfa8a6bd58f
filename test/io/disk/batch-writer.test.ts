import { expect, it } from 'vitest';
import { BlockWriter } from '../../../src/io/disk/batch-block.ts';
import { BatchWriter, chunksOf } from '../../../src/io/disk/batch-writer.ts';

it('The first values of medium size are copied and the others kept by reference, with the same bytes', () => {
  const [head, tail] = [Buffer.from('head'), Buffer.alloc(500_000, 'tail')];
  const [writer, whole] = [new BatchWriter(), new BlockWriter()];
  for (let key = 1; key <= 20; key++) {
    writer.put(Buffer.of(key), head, tail);
    whole.add('put', Buffer.of(key), Buffer.concat([head, tail]));
  }
  const [batch, { block, length }] = [writer.take(), whole.take()];
  expect(batch.parts.filter(part => part === tail)).toHaveLength(3);
  const bytes = Buffer.concat([...chunksOf(batch, 0, batch.byteLength, 1 << 20)]);
  expect(bytes.equals(block.subarray(0, length))).toBe(true);
});
