import { expect, test } from 'vitest';
import { adopt, isReused, markModified } from '../../../src/lib/own-bytes.ts';
import { ReplyWriter } from '../../../src/protocol/resp/reply-writer.ts';
import { Blobs, MAX_RECENT_BLOBS } from '../../../src/storage/allocator/blobs.ts';
import { MAX_BLOCK_BYTES } from '../../../src/storage/allocator/size-classes.ts';
import { Slab } from '../../../src/storage/allocator/slab.ts';

const LENGTHS = [0, 1, 1_100, 20_000, MAX_BLOCK_BYTES - 8, MAX_BLOCK_BYTES - 7];
const contentOf = (i: number): Buffer => Buffer.alloc(LENGTHS[i % (i < 100 ? 6 : 4)]!, i);

test.for(['copy', 'store', 'keep'] as const)(
  'blobs from %s survive defragmentation, and leave nothing when freed',
  add => {
    const blobs = new Blobs(new Slab());
    const refs = new Map(Array.from({ length: 2_000 }, (_, i) => [i, blobs[add](contentOf(i))]));
    for (const [i, ref] of refs) if (i % 7 > 0 && refs.delete(i)) blobs.free(ref);
    const before = [...refs.values()];
    blobs.slab.defragment(1, () => {
      for (const [i, ref] of refs) refs.set(i, blobs.relocate(ref));
    });
    expect(blobs.slab.evacuatingCount).toBe(0);
    expect([...refs.values()]).not.toEqual(before);
    expect([...refs].filter(([i, ref]) => !blobs.view(ref).equals(contentOf(i)))).toEqual([]);
    for (const ref of refs.values()) blobs.free(ref);
    expect([blobs.slab.usedBytes, blobs.bufferBytes]).toEqual([0, 0]);
  },
);

test('only the latest values stay in their Buffers', () => {
  const blobs = new Blobs(new Slab());
  const refs = Array.from({ length: 2 * MAX_RECENT_BLOBS }, () => blobs.keep(Buffer.alloc(20_000)));
  expect(refs.filter(ref => !isReused(blobs.view(ref)))).toEqual(refs.slice(-MAX_RECENT_BLOBS));
});

test('a value is copied into the slab at once, unless it is too long or will be modified', () => {
  const blobs = new Blobs(new Slab());
  const values = [20_000, MAX_BLOCK_BYTES, 20_000].map(length => Buffer.alloc(length));
  markModified(values[2]!.buffer);
  expect(values.map(value => blobs.view(blobs.store(value)) === value)).toEqual([false, true, true]);
});

test.for(LENGTHS)('a reply and an adopted view of %i bytes outlive their blob', length => {
  const [blobs, reply, content] = [new Blobs(new Slab()), new ReplyWriter(), Buffer.alloc(length, 'x')];
  const ref = blobs.copy(content);
  reply.bulk(blobs.view(ref));
  const adopted = adopt(blobs.view(ref));
  blobs.free(ref);
  expect(adopted.equals(content)).toBe(true);
  expect(String(Buffer.concat(reply.takeSegments())) === `$${length}\r\n${content}\r\n`).toBe(true);
});
