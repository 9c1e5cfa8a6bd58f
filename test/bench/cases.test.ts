import { describe, expect, test } from 'vitest';
import { chooseCases } from '../../bench/harness/cases.ts';

describe('--only', () => {
  test('selects every setting, command and pipeline by default', () => {
    expect(chooseCases('')).toHaveLength(7 * 2 * 3 + 4 + 5 + 1);
  });

  test('treats words of one kind as alternatives, and combines the kinds', () => {
    const chosen = chooseCases('one,set,p1,p16').map(({ setting, command, pipeline }) => [
      setting.id,
      command,
      pipeline,
    ]);
    expect(chosen).toEqual([
      ['one', 'SET', 1],
      ['one', 'SET', 16],
    ]);
  });

  test('refuses an unknown word, and lists the known ones', () => {
    expect(() => chooseCases('one,p2')).toThrow(
      '"p2" is not allowed; expected some of one, one-sync, one-batched, one-strong, three-eventual, three-quorum, three-strong, set, get, incr, hset, lpush, evalsha, hget, rpop, zadd, bullmq, p1, p16, p100',
    );
  });
});

test('every target belongs to a case', () => {
  const targets = chooseCases('').flatMap(({ setting, command, pipeline, target }) =>
    target === undefined ? [] : [`${setting.id} ${command} ${pipeline}: ${target}`],
  );
  expect(targets).toEqual([
    'one SET 1: 1',
    'one SET 16: 0.9',
    'one SET 100: 0.9',
    'one GET 1: 1',
    'one GET 16: 0.9',
    'one GET 100: 0.9',
    'one-sync SET 1: 0.8',
    'one-batched SET 16: 0.5',
    'one-strong SET 16: 0.55',
    'one-strong GET 16: 0.6',
    'one-strong INCR 16: 0.5',
    'one-strong HSET 16: 0.4',
    'one-strong LPUSH 16: 0.4',
    'one-strong EVALSHA 16: 0.4',
    'three-eventual SET 16: 0.5',
    'three-quorum SET 1: 0.5',
    'three-quorum SET 16: 0.45',
    'three-quorum GET 16: 0.45',
    'three-strong SET 16: 0.5',
    'three-strong HSET 16: 0.35',
    'three-strong HGET 16: 0.35',
    'three-strong LPUSH 16: 0.35',
    'three-strong RPOP 16: 0.35',
    'three-strong ZADD 16: 0.35',
    'three-strong BULLMQ 1: 0.3',
  ]);
});
