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
