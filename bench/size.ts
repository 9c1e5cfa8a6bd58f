/**
 * One `coterie-server` and then one Redis with gigabytes of data. Exits with 1 if Coterie exceeds the documented memory,
 * or pauses for too long. See docs/operating/benchmarks.md.
 *
 *     npm run bench -- size [--only mixed,keys,operations --servers coterie,redis --gigabytes 10 --million-keys 50
 *                            --in-memory --operations-gigabytes 5]
 *     npm run bench -- size --only leaderless [--leaderless-keys 10000000 --leaderless-image DIRECTORY]
 *     npm run bench -- size --only maintenance [--maintenance-gigabytes 3]
 */

import { rmSync } from 'node:fs';
import { freePorts } from '../test/support/free-ports.ts';
import { temporaryDirectory } from '../test/support/temporary-directory.ts';
import { buildCommit } from './compare/builds.ts';
import { commandLine, listFlag, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { PAUSE_PROBE } from './harness/probe-report.ts';
import { markdownTable } from './harness/report.ts';
import { requireRedis } from './harness/start-redis.ts';
import { coterieServer, installCoterie, redisServer, timeToFirstWrite } from './harness/start-server.ts';
import { CAPACITY_HEADINGS, measureCapacity } from './size/capacity.ts';
import { type Dataset, mixedDataset, smallKeys } from './size/datasets.ts';
import { leaderlessTable } from './size/leaderless.ts';
import { maintenanceTable } from './size/maintenance.ts';
import { measureOperations } from './size/operations.ts';
import { IN_MEMORY, ON_DISK } from './size/servers.ts';

const RELEASE_0_6_0 = 'b2bef893';

const flags = readFlags({
  only: { type: 'string' },
  servers: { type: 'string' },
  gigabytes: { type: 'string', default: '10' },
  'million-keys': { type: 'string', default: '50' },
  'leaderless-keys': { type: 'string', default: '10000000' },
  'leaderless-image': { type: 'string' },
  'in-memory': { type: 'boolean', default: false },
  'operations-gigabytes': { type: 'string', default: '5' },
  'maintenance-gigabytes': { type: 'string', default: '3' },
});
const sizeOf = (name: 'gigabytes' | 'million-keys' | `${'operations' | 'maintenance'}-gigabytes`): number =>
  orRefuse(() => numberFlag(name, flags[name], 0.01, 2_000));
const datasets = { mixed: mixedDataset(1e9 * sizeOf('gigabytes')), keys: smallKeys(1e6 * sizeOf('million-keys')) };
const operationsGigabytes = sizeOf('operations-gigabytes');
const maintenanceBytes = 1e9 * sizeOf('maintenance-gigabytes');
const leaderlessKeys = orRefuse(() => numberFlag('leaderless-keys', flags['leaderless-keys'], 1e5, 1e9));
const parts = orRefuse(() =>
  listFlag('only', flags.only, ['mixed', 'keys', 'operations', 'maintenance', 'leaderless']),
);
const servers = orRefuse(() => listFlag('servers', flags.servers, ['coterie', 'redis']));
requireRedis();
const program = await installCoterie();

async function capacityTable(dataset: Dataset): Promise<string> {
  const rows: (readonly string[])[] = [];
  for (const kind of servers) {
    const [[port], directory] = [await freePorts(1), temporaryDirectory()];
    const start = kind === 'redis' ? redisServer : coterieServer(program, undefined, [PAUSE_PROBE]);
    const { server } = await timeToFirstWrite(() =>
      start(port!, directory, ...(flags['in-memory'] ? IN_MEMORY : ON_DISK)),
    );
    for await (const { row, isWithinLimits } of measureCapacity(server, dataset, kind === 'coterie')) {
      if (!isWithinLimits) process.exitCode = 1;
      process.stderr.write(`${row.join(' | ')}\n`);
      rows.push(row);
    }
    await server.kill();
    rmSync(directory, { recursive: true });
  }
  return markdownTable(CAPACITY_HEADINGS, rows);
}

/** At two sizes, ten times apart. */
async function operationsTable(): Promise<string> {
  const headings = [''];
  const rows = new Map<string, string[]>();
  for (const gigabytes of [operationsGigabytes / 10, operationsGigabytes])
    for (const kind of servers) {
      const costs = await measureOperations(kind === 'redis' ? undefined : program, mixedDataset(1e9 * gigabytes));
      process.stderr.write(`${JSON.stringify(costs)}\n`);
      headings.push(`${kind}, ${gigabytes} GB`);
      for (const [name, cost] of Object.entries(costs))
        rows.set(name, [...(rows.get(name) ?? [name]), cost.toFixed(1)]);
    }
  return markdownTable(headings, [...rows.values()]);
}

const tables = {
  mixed: () => capacityTable(datasets.mixed),
  keys: () => capacityTable(datasets.keys),
  operations: operationsTable,
  maintenance: () => maintenanceTable(program, buildCommit(RELEASE_0_6_0).program, maintenanceBytes),
  leaderless: () => leaderlessTable(program, leaderlessKeys, flags['leaderless-image']),
};
for (const part of parts) process.stdout.write(`\n${part}\n\n${await tables[part]()}\n`);
process.stdout.write(`\n\`${commandLine('bench -- size')}\`. ${machineLine(describeMachine())}\n`);
process.exit();
