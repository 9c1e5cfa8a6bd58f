import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { fieldOf } from '../../../src/tools/redis-client/resp-client.ts';
import { freePorts } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';
import { run, ServerProcess, temporaryDir } from '../server-process.ts';

const SCHEMA = 'SCHEMA v VECTOR HNSW 10 TYPE UINT8 DIM 5 DISTANCE_METRIC L2 M 4 EF_CONSTRUCTION 8';
const WRITES = Array.from({ length: 1_200 }, (_, i) => `HSET d${i} v ${10_000 + i}`);

it('a server saves its vector graphs, and reads them at its next start', SLOW, async () => {
  const [dir, [port]] = [temporaryDir(), await freePorts(1)];
  const isLinked = async () => {
    const [info] = await run(port!, 'FT.INFO i');
    return ['indexing', 'vector_backlog'].every(field => Number(fieldOf(info!, field)) === 0);
  };
  const first = await new ServerProcess(dir, port!).ready();
  await run(port!, `FT.CREATE i ${SCHEMA}`, ...WRITES);
  await until('the graph is built', isLinked);
  const graphs = join(dir, 'coterie/graphs');
  await until('it is saved', () => existsSync(graphs) && /^[\da-f]+$/.test(readdirSync(graphs).join()));
  await first.end('SIGTERM');
  const second = await new ServerProcess(dir, port!).ready();
  await until('the graph is restored', isLinked);
  expect(second.output).not.toContain('vector graph');
});
