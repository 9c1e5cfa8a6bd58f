import { expect, it } from 'vitest';
import type { Request } from '../../../src/engine-host/strong-request.ts';
import { applyOn, requestOf, runOn, testMachine } from '../test-machine.ts';

const read = (line: string): Request => ({ ...requestOf(line), isRead: true });
const MEMBERS = Array.from({ length: 20_000 }, (_, i) => [`${i}`, `member${i}`]).flat();

/** Applies one entry with 40 pairs of this request and an `INCR`. @returns how many increments ran on two replicas. */
function incrementsBeside(request: Request, setUp: readonly string[]): readonly number[] {
  const requests = Array.from({ length: 40 }, () => [request, requestOf('INCR n')]).flat();
  return [true, false].map(wantsReplies => {
    const machine = testMachine();
    runOn(machine, setUp);
    const replies = applyOn(machine, requests, { wantsReplies });
    expect(replies.filter(reply => reply.startsWith('-'))).toEqual([]);
    return Number(runOn(machine, ['INCRBY', 'n', '0']).slice(1));
  });
}

it.each([
  ['reads of a large string', read('GET k'), ['SETRANGE', 'k', `${8 << 20}`, 'x']],
  ['writes with large replies', requestOf('GETEX k PERSIST'), ['SETRANGE', 'k', `${8 << 20}`, 'x']],
  ['writes that store large values', requestOf('COPY k copy REPLACE'), ['SETRANGE', 'k', '3000000', 'x']],
  ['writes that visit many elements', requestOf('ZUNIONSTORE out 1 k'), ['ZADD', 'k', ...MEMBERS]],
])('An entry ends early after %s, at the same request on all replicas', (_, request, setUp) => {
  const [onReplying, onOther] = incrementsBeside(request, setUp);
  expect(onReplying).toBeGreaterThan(0);
  expect(onReplying).toBeLessThan(15);
  expect(onOther).toBe(onReplying);
});

it('An entry has room for many reads of single elements of a large collection', () => {
  expect(incrementsBeside(read('ZSCORE k member1'), ['ZADD', 'k', ...MEMBERS])).toEqual([40, 40]);
});

it.each(['GETBIT k 7', 'STRLEN k', 'GETRANGE k -9 -1'])(
  'An entry has room for many small reads of a large string: %s',
  line => {
    expect(incrementsBeside(read(line), ['SETRANGE', 'k', `${8 << 20}`, 'x'])).toEqual([40, 40]);
  },
);
