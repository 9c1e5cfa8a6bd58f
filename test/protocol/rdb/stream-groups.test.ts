import { getHeapStatistics } from 'node:v8';
import { describe, expect, it } from 'vitest';
import { collectGarbage } from '../../../src/io/process/collect-garbage.ts';
import { RdbInput } from '../../../src/protocol/rdb/rdb-input.ts';
import { RdbOutput } from '../../../src/protocol/rdb/rdb-output.ts';
import { readStreamGroup, type StreamPart } from '../../../src/protocol/rdb/streams.ts';
import { ENCODING } from '../../../src/protocol/rdb/value-output.ts';
import { SLOW } from '../../support/long.ts';

/** A group with one consumer. Each pending entry has its position as its number of deliveries. */
function readGroup(pending: readonly number[], owned: readonly number[]): Iterable<StreamPart> {
  const out = new RdbOutput();
  const writeId = (id: number): void => {
    for (const word of [0, 0, 0, id]) out.u32(word);
  };
  out.string(Buffer.from('group'));
  for (const number of [0, 0, 0, pending.length]) out.count(number);
  for (const [position, id] of pending.entries()) {
    writeId(id);
    out.littleEndian(0, 8);
    out.count(position);
  }
  out.count(1);
  out.string(Buffer.from('consumer'));
  out.littleEndian(0, 8);
  out.count(owned.length);
  for (const id of owned) writeId(id);
  return readStreamGroup(new RdbInput(out.view()), ENCODING.stream);
}

function liveHeapBytes(): number {
  collectGarbage('regular');
  return getHeapStatistics().used_heap_size;
}

describe('the pending entries of a group in RDB format', () => {
  it('may come in any order', () => {
    const pending = [...readGroup([300, 2, 7, 2], [7, 300, 2])].filter(part => part.kind === 'pending');
    expect(pending.map(({ id, deliveries }) => `${id}:${deliveries}`)).toEqual(['7:2', '300:0', '2:3']);
  });

  it.each([1, 3, 5])('must include the entry %i of a consumer', id => {
    expect(() => readGroup([2, 4], [id])).toThrow('a pending entry that its group lacks');
  });

  it('take no heap', SLOW, () => {
    const ids = Array.from({ length: 50_000 }, (_, i) => i);
    const before = liveHeapBytes();
    const group = readGroup(ids, ids);
    expect(liveHeapBytes() - before).toBeLessThan(40 * ids.length);
    expect([...group]).toHaveLength(2 + ids.length);
  });
});
