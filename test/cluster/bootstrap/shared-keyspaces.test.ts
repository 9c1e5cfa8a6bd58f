import { expect, it } from 'vitest';
import { differenceOf } from '../../../src/cluster/bootstrap/shared-keyspaces.ts';

it('The difference between two lists of keyspaces names each keyspace that differs, by database number', () => {
  const wanted = [
    [0, 3],
    [1, 3],
    [2, 1],
  ] as const;
  expect(differenceOf([...wanted].reverse(), wanted)).toBeUndefined();
  expect(
    differenceOf(
      [
        [0, 3],
        [10, 3],
        [1, 2],
      ],
      wanted,
    ),
  ).toBe('1 has replicas: 2, not 3; 2 (replicas: 1) is missing; 10 is not in the cluster');
});
