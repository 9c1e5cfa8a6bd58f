import { describe, expect, it } from 'vitest';
import { CommandMemory, UNLIMITED_MEMORY } from '../../../src/types/dataset/command-memory.ts';
import { BYTES, CompactList, NUMBERS } from '../../../src/types/dataset/compact-list.ts';

describe('a compact list', () => {
  it.each([0, 1, 1_024, 1_025, 2_048, 3_000])('behaves as an array of %i items', length => {
    const items = Array.from({ length }, (_, i) => String(i).repeat(i % 5));
    const list = new CompactList(BYTES, UNLIMITED_MEMORY);
    for (const item of items) list.push(Buffer.from(item));
    expect([...list].map(String)).toEqual(items);
    expect(items.map((_, i) => String(list.at(length - 1 - i)))).toEqual(items.toReversed());
    expect(list.at(length)).toBeUndefined();
  });

  it('counts towards the memory of its command', () => {
    const memory = new CommandMemory();
    memory.begin({ totalBytes: 100_000, heapBytes: 0 });
    const list = new CompactList(NUMBERS, memory);
    expect(() => {
      while (list.length < 20_000) list.push(1);
    }).toThrow('OOM the request needs more than 100000 bytes');
  });
});
