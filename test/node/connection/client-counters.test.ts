import { expect, it } from 'vitest';
import { ClientCounters } from '../../../src/node/connection/client-counters.ts';

it('Errors are counted by code, and together from the 129th code on', () => {
  const counters = new ClientCounters();
  for (let i = 0; i < 200; i++) counters.countError(`CODE${i} text`);
  counters.countError('CODE0 again');
  counters.countError('x'.repeat(65));
  const { errorsByCode } = counters;
  expect([errorsByCode.size, errorsByCode.get('CODE0'), errorsByCode.get('ERRORSTATS_OVERFLOW')]).toEqual([129, 2, 73]);
  expect(counters.totalErrorReplies).toBe(202);
});
