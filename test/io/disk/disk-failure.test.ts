import { expect, it } from 'vitest';
import { failureOf } from '../../../src/io/disk/disk-failure.ts';

it.each([
  ['ENOSPC', 'full'],
  ['EMFILE', 'full'],
  ['EACCES', 'read-only'],
  ['EROFS', 'read-only'],
  ['EINVAL', 'io'],
])('The system error %s is a failure of the kind %s', (code, kind) => {
  const error = Object.assign(new Error('its message'), { code });
  expect(failureOf(error, 'open /data')).toEqual({ kind, message: 'Cannot open /data: its message' });
});
