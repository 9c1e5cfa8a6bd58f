import { expect, it } from 'vitest';
import { expectRefused, threeServers } from '../cli/configured-servers.ts';
import { run } from '../cli/server-process.ts';
import { extractRelease } from './old-program.ts';

it('The former password of a 0.5.0 cluster links its members until all are upgraded, and then nobody', async () => {
  const [a, b, c] = await threeServers('requirepass old');
  const program = extractRelease('0.5.0');
  await Promise.all([a, b, c].map(server => server.start({ program }).serves('old')));
  expect(await run(a.port, 'AUTH old', 'CONFIG SET requirepass new')).toEqual(['OK', 'OK']);

  await a.restart();
  await a.serves('new');
  await expectRefused(a, 'old');
  expect(await run(a.port, 'AUTH new', 'CONFIG REWRITE')).toEqual(['OK', expect.stringContaining('upgrade')]);
  await b.loseDisk();
  await b.start({ program }).serves('new');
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
