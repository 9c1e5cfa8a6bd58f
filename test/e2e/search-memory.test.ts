// @module-tag slow
import { expect, it } from 'vitest';
import { configuredServer } from '../cli/configured-servers.ts';
import { run } from '../cli/server-process.ts';

it('a node with a small heap refuses an aggregation that would exhaust it, and runs the next', async () => {
  const server = await configuredServer();
  const { port } = server;
  await server.start({ env: { NODE_OPTIONS: '--max-old-space-size=256' } }).ready();
  const list = Array.from({ length: 1_000 }, (_, i) => i).join();
  const aggregate = 'FT.AGGREGATE i * TIMEOUT 0 APPLY split(@t) AS a APPLY @a AS b APPLY @a AS c';
  await run(port, 'FT.CREATE i SCHEMA t TAG', `HSET d t ${list}`);
  expect(await run(port, `${aggregate} GROUPBY 3 @a @b @c`)).toEqual([expect.stringMatching(/^-OOM not enough/)]);
  expect(await run(port, `${aggregate} GROUPBY 1 @a LIMIT 0 0`)).toEqual([[1_000]]);
});
