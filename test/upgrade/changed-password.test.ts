import { expect, it } from 'vitest';
import { expectRefused, threeServers } from '../cli/configured-servers.ts';
import { run } from '../cli/server-process.ts';
import { extractRelease } from './old-program.ts';

it('Members of 0.6.0 and this version link after a change of the password, but not with the former one', async () => {
  const [a, b, c] = await threeServers('requirepass old');
  const program = extractRelease('0.6.0');
  await Promise.all([a, b, c].map(server => server.start({ program }).serves('old')));
  expect(await run(a.port, 'AUTH old', 'CONFIG SET requirepass new')).toEqual(['OK', 'OK']);

  await a.restart();
  await a.serves('new');
  await expectRefused(a, 'old');
  for (const server of [c, b]) {
    await server.restart();
    await server.serves('new');
  }

  expect(await run(b.port, 'AUTH new', 'CONFIG REWRITE')).toEqual(['OK', 'OK']);
  await c.loseDisk();
  await c.start().printed('the cluster secret differs');
  c.edit('requirepass old', 'requirepass new');
  await c.restart();
  await c.serves('new');
});
