import { expect, it } from 'vitest';
import { spaceIn } from '../../../src/io/disk/disk-space.ts';

it.each([
  ['frsize, as on virtiofs', { bsize: 1 << 20, frsize: 4096 }],
  ['bsize if Node.js reports nothing else', { bsize: 4096 }],
])('Disk space is counted in %s', (_, sizes) => {
  expect(spaceIn({ blocks: 10, bavail: 3, ...sizes })).toEqual({ totalBytes: 40_960, freeBytes: 12_288 });
});
