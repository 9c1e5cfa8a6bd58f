import { expect, it } from 'vitest';
import { countReady } from '../../../src/cli/parent-channel.ts';
import { isReady } from '../../../src/tools/redis-client/node-list.ts';

const READY = { status: 'alive', ring: 'member', 'clock-off': 'no' };

it('a node is ready when it is alive, in the ring, and can timestamp writes', () => {
  expect(isReady(new Map(Object.entries(READY)))).toBe(true);
});

it.each([
  ['is not alive', { status: 'suspect' }],
  ['belongs to no cluster yet', { ring: 'none' }],
  ['is off with its clock', { 'clock-off': 'yes' }],
])('a node that %s is not ready', (_, fields) => {
  expect(isReady(new Map(Object.entries({ ...READY, ...fields })))).toBe(false);
});

it('a node serves while it is only suspect, but not when it is dead or not in the ring', () => {
  const ready = { status: 'alive', ring: 'member', clockOff: false } as const;
  expect(countReady([ready, { ...ready, status: 'suspect' }])).toBe(2);
  const changes = [{ status: 'dead' }, { status: 'unknown' }, { ring: 'none' }, { clockOff: true }] as const;
  expect(countReady(changes.map(change => ({ ...ready, ...change })))).toBe(0);
});
