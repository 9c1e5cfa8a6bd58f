/**
 * The memory that a million keys of 16 bytes with values of 64 bytes need in one node of Coterie and in Redis: see
 * docs/operating/benchmarks.md.
 *
 *     npm run bench -- memory [--keys 1000000 --value-bytes 64] [--json FILE]
 *     npm run bench -- memory --of hashes      as many hashes of 5 short fields
 *     npm run bench -- memory --of zset        one sorted set with as many members; or hash, list, set, stream
 */
import { sendRequests } from '../src/tools/redis-client/resp-client.ts';
import type { Contestant } from './harness/contestant.ts';
import { benchmarkKey, COLLECTIONS, fill } from './harness/fill.ts';
import { commandLine, numberFlag, orRefuse, readFlags } from './harness/flags.ts';
import { describeMachine, machineLine } from './harness/machine.ts';
import { memoryOf, residentAtRest } from './harness/proc.ts';
import { grouped, markdownTable, mib, writeJson } from './harness/report.ts';
import { startCoterie } from './harness/start-coterie.ts';
import { requireRedis, startRedis } from './harness/start-redis.ts';

/**
 * Upper bounds on Coterie ÷ Redis: for total resident memory with string keys, and for the memory that collection
 * elements add.
 */
const TARGET = 3;
const ELEMENTS_TARGET = 1;

const REQUEST_TIMEOUT_MS = 2_000;

interface Footprint {
  readonly emptyBytes: number;
  readonly filledBytes: number;
  readonly peakBytes: number;
}

const flags = readFlags({
  keys: { type: 'string', default: '1000000' },
  'value-bytes': { type: 'string', default: '64' },
  of: { type: 'string' },
  json: { type: 'string' },
});
const collection = orRefuse(() => {
  const found = COLLECTIONS.find(each => each === flags.of);
  if (flags.of === undefined || found !== undefined) return found;
  throw new Error(`--of: "${flags.of}" is not allowed; expected one of ${COLLECTIONS.join(', ')}`);
});
const keys = orRefuse(() => numberFlag('keys', flags.keys, 1, 1e8));
const valueBytes = orRefuse(() => numberFlag('value-bytes', flags['value-bytes'], 0, 1e6));
requireRedis();

const machine = describeMachine();
const coterie = await measure(await startCoterie(1));
const redis = await measure(await startRedis(0));
const grown = ({ emptyBytes, filledBytes }: Footprint): number => filledBytes - emptyBytes;
const [ratio, target] =
  collection === undefined
    ? [coterie.filledBytes / redis.filledBytes, TARGET]
    : [grown(coterie) / grown(redis), ELEMENTS_TARGET];
const row = (name: string, footprint: Footprint) => [
  name,
  mib(footprint.emptyBytes),
  mib(footprint.filledBytes),
  mib(footprint.peakBytes),
  grouped(grown(footprint) / keys),
];
const table = markdownTable(
  ['', 'resident, before', `resident, ${grouped(keys)} keys`, 'at its peak', 'bytes per key'],
  [row('coterie', coterie), row('Redis', redis)],
);
const verdict = `coterie ÷ Redis: ${ratio.toFixed(2)}; target: under ${target}; ${ratio < target ? 'met' : '**missed**'}.`;
const text = `${table}\n\n${verdict}\n\n\`${commandLine('bench -- memory')}\`. ${machineLine(machine)}`;
process.stdout.write(`${text}\n`);
writeJson('memory', flags.json, {
  command: commandLine('bench -- memory'),
  machine,
  keys,
  valueBytes,
  coterie,
  redis,
  ratio,
});
process.exit(0);

/**
 * Fills a server, measures its memory, and stops it. Collections are filled twice and only the second half is measured,
 * because the first also grows the Raft log to its steady size.
 */
async function measure(contestant: Contestant): Promise<Footprint> {
  process.stderr.write(`filling ${contestant.name} with ${keys} keys …\n`);
  const server = contestant.servers[0]!;
  await contestant.rest();
  // Only database 3 supports collections of this size.
  const db = collection === undefined || contestant.name !== 'coterie' ? 0 : 3;
  const filling = { port: server.port, db, keys, valueBytes, ...(collection && { collection }) };
  if (collection !== undefined) await fill({ ...filling, keyOf: index => benchmarkKey(keys + index) });
  const emptyBytes = collection === undefined ? memoryOf(server.pid).residentBytes : await residentAtRest(server.pid);
  await fill({ ...filling, keyOf: benchmarkKey });
  const expected = collection === undefined ? keys : collection === 'hashes' ? 2 * keys : 1;
  const select = ['SELECT', String(db)];
  const [, held] = await sendRequests(
    { host: '127.0.0.1', port: server.port },
    [select, ['DBSIZE']],
    REQUEST_TIMEOUT_MS,
  );
  if (held !== expected) throw new Error(`${contestant.name} holds ${held} keys of ${expected}`);
  const filledBytes = await residentAtRest(server.pid);
  const { peakBytes } = memoryOf(server.pid);
  await contestant.stop();
  return { emptyBytes, filledBytes, peakBytes };
}
