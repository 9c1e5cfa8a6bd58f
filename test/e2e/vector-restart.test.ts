// @module-tag slow
// @module-tag heavy
import { globSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, ServerProcess, temporaryDir } from '../cli/server-process.ts';
import { times } from '../search/vector/model.ts';
import { freePort } from '../support/free-ports.ts';
import { until } from '../support/until.ts';

const CREATE = 'FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE UINT8 DIM 5 DISTANCE_METRIC L2 EF_CONSTRUCTION 24';
const FIND = 'FT.SEARCH i *=>[KNN\t1\t@v\t$q\tEF_RUNTIME\t50] PARAMS 2 q 10077 NOCONTENT DIALECT 2';

it('A server saves a graph when it stops, reuses it, and rebuilds a damaged one', async () => {
  const [dir, port] = [temporaryDir(), await freePort()];
  /** @returns the graph's file after the server has stopped. */
  const serve = async (...lines: readonly string[]) => {
    const server = await new ServerProcess(dir, port, '--appendonly', 'yes').ready();
    expect((await run(port, ...lines, FIND)).at(-1)).toEqual([1, 'd77']);
    await until('the graph is complete', async () => String(await run(port, 'FT.INFO i')).includes('vector_backlog,0'));
    expect(await run(port, FIND)).toEqual([[1, 'd77']]);
    await server.end('SIGTERM');
    const path = globSync(join(dir, '**/graphs/*'))[0]!;
    const { size, mtimeMs } = statSync(path);
    return { path, size, mtimeMs };
  };
  const saved = await serve(CREATE, ...times(1_500, i => `HSET d${i} v ${10_000 + i}`));
  // A graph that was built again would be saved again.
  expect(await serve()).toEqual(saved);
  truncateSync(saved.path, 1_000);
  expect((await serve()).size).toBe(saved.size);
});
