// Measures the table of growth in docs/operating/recovery.md, and fails if a figure there is too low.
import { randomBytes, randomInt } from 'node:crypto';
import { expect, it } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { bytesIn, untilArchived } from '../e2e/archives.ts';
import { ON_DISK, startCluster } from '../e2e/test-cluster.ts';
import { readFile } from '../support/read-file.ts';

type Write = (i: number) => readonly [name: string, ...args: (string | number | Buffer)[]];

const COMMANDS = 1_000;
const text = (bytes: number): string => randomBytes(bytes / 2).toString('hex');
const times = <T>(length: number, make: (i: number) => T[]): T[] => Array.from({ length }, (_, i) => make(i)).flat();

/** Each with the write that prepares its keys. */
const WRITES: readonly (readonly [label: string, write: Write, prepare?: Write])[] = [
  ['`SET`, 100 bytes', i => ['SET', `s${i}`, randomBytes(100)]],
  ['`SET`, 16 KiB', i => ['SET', `l${i}`, randomBytes(16_384)]],
  ['`EXPIRE`, 16 KiB', i => ['EXPIRE', `l${i}`, 9_999]],
  ['`DEL`', i => ['DEL', `l${i}`]],
  ['`INCR`', i => ['INCR', `n${i}`]],
  [
    '`SETBIT`, 1 MiB',
    () => ['SETBIT', 'bits', randomInt(8e6), 1],
    i => ['SETRANGE', 'bits', i * 1_049, randomBytes(1_049)],
  ],
  ['`APPEND` of 100 bytes to 1 MiB', () => ['APPEND', 'bits', randomBytes(100)]],
  [
    '`HINCRBY`, hash of 1 KB',
    i => ['HINCRBY', `h${i}`, 'n', 1],
    i => ['HSET', `h${i}`, ...times(20, f => [`f${f}`, text(46)])],
  ],
  ['`RPUSH`, 100 bytes', () => ['RPUSH', 'list', randomBytes(100)]],
  ['`XADD`, 100 bytes', () => ['XADD', 'stream', '*', 'f', randomBytes(100)]],
  ['`SADD`, 100,000 members', () => ['SADD', 'set', text(16)], () => ['SADD', 'set', ...times(100, () => [text(16)])]],
  [
    '`ZADD`, 100,000 members',
    () => ['ZADD', 'z', randomInt(1e9), `user:${randomInt(1e5)}`],
    i => ['ZADD', 'z', ...times(100, j => [randomInt(1e9), `user:${100 * i + j}`])],
  ],
  [
    '`JSON.NUMINCRBY`, document of 1 KB',
    i => ['JSON.NUMINCRBY', `j${i}`, '$.n', 1],
    i => ['JSON.SET', `j${i}`, '$', JSON.stringify({ n: 0, text: text(1_000) })],
  ],
  [
    '`BF.ADD`, 100,000 items',
    () => ['BF.ADD', 'bloom', text(16)],
    () => ['BF.INSERT', 'bloom', 'CAPACITY', 200_000, 'ITEMS', ...times(100, () => [text(16)])],
  ],
];

it('grows by no more than the manual says', async () => {
  const archive = temporaryDir();
  const cluster = await startCluster(1, [ON_DISK, '--archive-dir', archive, '--request-timeout', '30s']);
  const client = cluster.client(0, 3);
  const size = async (): Promise<number> => {
    await untilArchived(cluster.port, () => client.incr('tick'));
    return bytesIn(archive);
  };
  const rows = readFile('docs/operating/recovery.md')
    .split('\n')
    .map(line => line.split(/ ?\| ?/));
  for (const [label, write, prepare] of WRITES) {
    if (prepare) await Promise.all(times(COMMANDS, i => [client.call(...prepare(i))]));
    const before = await size();
    for (let i = 0; i < COMMANDS; i++) await client.call(...write(i));
    const bytes = Math.round(((await size()) - before) / COMMANDS);
    console.log(`| ${label} | ${bytes.toLocaleString('en')} |`);
    const stated = Number(rows.find(cells => cells[1] === label)?.[2]?.replace(',', ''));
    expect.soft(bytes, label).toBeLessThan(1.5 * stated + 30);
  }
});
