import { expect, it } from 'vitest';
import { Failure } from '../../../src/io/process/failure.ts';
import { ConnectionClosed, isInterruption } from '../../../src/tools/redis-client/transient-errors.ts';

const reporting = (cause: unknown): Failure => new Failure(1, 'the load has failed').causedBy(cause);

it.each([
  ['UNAVAILABLE no leader', true],
  ['INDETERMINATE the write may have run', true],
  ['OOM command not allowed', false],
  ["ERR unknown command 'UNAVAILABLE'", false],
])('the reply %s counts as an interruption: %s', (text, expected) => {
  const failure = reporting(new Error(text));
  expect([isInterruption(failure), isInterruption(reporting(failure))]).toEqual([expected, expected]);
});

it('a closed connection is an interruption, also as the cause of another failure', () => {
  const closed = new ConnectionClosed(1, 'closed');
  expect([closed, reporting(closed), new Failure(1, 'closed')].map(isInterruption)).toEqual([true, true, false]);
});
