import { expect, it } from 'vitest';
import type { Change } from '../../../src/keyspaces/mirror/messages.ts';
import { StagedChanges } from '../../../src/keyspaces/mirror/staged-changes.ts';

function changeIn(part: Buffer, stamp: number): Change {
  const record = { dot: { actor: 0, stamp }, value: part.subarray(1), vector: new Map(), expiry: undefined };
  return { key: part.subarray(0, 1), record };
}

it('beyond its limit, a delta keeps only a copy of the latest version of each key', () => {
  const staged = new StagedChanges();
  staged.add([changeIn(Buffer.from('a1'), 1)], 65 << 20);
  for (const [i, text] of ['b2', 'c3', 'b4'].entries()) {
    const part = Buffer.from(text);
    staged.add([changeIn(part, i + 2)], part.length);
    part.fill(0);
  }
  expect(staged.all.map(({ key, record }) => `${key}${record.value}`)).toEqual(['a1', 'b4', 'c3']);
});
