import { afterEach, expect, it } from 'vitest';
import { closeAll, join, startBus, until } from './support.ts';

afterEach(closeAll);

it.each([
  ['no secret', { secret: '' }, true],
  ['the secret', {}, false],
  ['the secret as an option too', { isSecretOptional: true }, false],
])('A bus with an optional secret links both ways to one with %s', async (_case, options, isWarned) => {
  const a = await startBus({ name: 'a', isSecretOptional: true });
  await join(a, await startBus({ name: 'b', ...options }));
  expect(a.logs.some(({ event }) => event === 'the peer has no cluster secret')).toBe(isWarned);
});

it('A bus with an optional secret links neither way to one with another secret', async () => {
  const a = await startBus({ name: 'a', isSecretOptional: true });
  const b = await startBus({ name: 'b', secret: 'other' });
  a.bus.dial(b.address);
  b.bus.dial(a.address);
  await until(() => a.reports.length > 0 && b.reports.length > 0);
  expect(new Set([...a.reports, ...b.reports])).toEqual(new Set(['refused the cluster secret differs']));
});

it('A secret for members links a bus to members, and to others in neither direction', async () => {
  const otherSecrets = [{ text: 'key', isForMembers: true }];
  const start = (name: string, members: string) =>
    startBus({ name, secret: name, otherSecrets, isMember: peer => members.includes(peer) });
  const [a, b, c] = [await start('a', 'ab'), await start('b', 'ab'), await start('c', 'abc')];
  a.bus.dial(c.address);
  c.bus.dial(a.address);
  await until(() => a.reports.length > 0 && c.reports.length > 0);
  expect(new Set([...a.reports, ...c.reports])).toEqual(new Set(['refused the cluster secret differs']));
  await join(a, b);
});
