// @module-tag heavy
import { describe, expect, it, onTestFinished } from 'vitest';
import { HEAP_PROBE, type HeapReport, probe } from '../../bench/harness/probe-report.ts';
import { addItems, COMMON_SHAPES, REDIS_8_SHAPES, type Shape, STRONG_SHAPES } from '../../bench/harness/shapes.ts';
import { CoterieProcess } from '../cli/coterie-process.ts';
import { run, temporaryDir } from '../cli/server-process.ts';
import { freePortRange } from '../support/free-ports.ts';
import { isLong, SLOW } from '../support/long.ts';
import { peakResidentMibOf } from '../support/resident-memory.ts';
import { until } from '../support/until.ts';

const MIB = 2 ** 20;
/** The larger size of a shape has at most this many items, and this many bytes. */
const [MAX_ITEMS, MAX_BYTES] = [30_000, 40 * MIB];
/** Less than an object for each small item, and less than a Buffer for every other large one. */
const [MAX_GROWTH_BYTES, MAX_NEW_BUFFERS] = [MIB, 800];
/** How often a shape gets more items while the heap grows. A bounded cache stops growing, and so does noise. */
const MAX_ROUNDS = 4;
/** With this heap, the cache of CRDT collections is full after one round. */
const SMALL_HEAP = '--max-old-space-size=96';

/** A record in a slab, a record with a large value, and a CRDT collection. */
const ONE_OF_EACH_FORM = ['small strings', 'large strings', 'small hashes'] as const;
const LEADERLESS_SHAPES = isLong
  ? COMMON_SHAPES
  : Object.fromEntries(ONE_OF_EACH_FORM.map(name => [name, COMMON_SHAPES[name]]));

/** Only `test:long` has these further shapes of a type. */
const REPEATED = new Set(isLong ? [] : ['counters', 'sorted set members', 'queued jobs', 'large fields']);
const SHAPES = Object.fromEntries(
  Object.entries({ ...COMMON_SHAPES, ...STRONG_SHAPES, ...REDIS_8_SHAPES }).filter(([name]) => !REPEATED.has(name)),
);

/** A node with a probe. */
class ProbedNode extends CoterieProcess {
  readonly port: number;

  constructor(port: number, args: readonly string[], nodeFlags = '') {
    super([...args, '--bind', '127.0.0.1', '--port', String(port)], { NODE_OPTIONS: `${HEAP_PROBE} ${nodeFlags}` });
    this.port = port;
    onTestFinished(() => this.kill());
  }

  async ready(db = 0): Promise<this> {
    await until('a write succeeds', async () => (await run(this.port, `SELECT ${db}`, 'SET ready 1'))[1] === 'OK');
    return this;
  }

  probe(): Promise<HeapReport> {
    return probe(this.child.pid!, () => this.stdout.split('\n'));
  }

  async info(field: string): Promise<number> {
    return Number(new RegExp(`${field}:(\\d+)`).exec(String(await run(this.port, 'INFO memory')))![1]);
  }

  /** The formula in docs/operating/sizing.md. */
  async expectDocumentedSize(): Promise<void> {
    const dataMib = (await this.info('used_memory_dataset')) / MIB;
    expect(peakResidentMibOf(this.child.pid!)).toBeLessThan(384 + 1.25 * dataMib);
  }
}

function hasGrown(before: HeapReport, { liveHeapBytes, liveBuffers }: HeapReport): boolean {
  return liveHeapBytes > before.liveHeapBytes + MAX_GROWTH_BYTES || liveBuffers > before.liveBuffers + MAX_NEW_BUFFERS;
}

/** Fills the node with each shape at two sizes, ten times apart. @returns the shapes with which its heap grows. */
async function growingShapes(node: ProbedNode, db: number, shapes: Record<string, Shape>): Promise<string[]> {
  const countOf = ({ bytes }: Shape): number => Math.floor(Math.min(MAX_ITEMS, MAX_BYTES / bytes) / 10);
  const growing: string[] = [];
  for (const shape of Object.values(shapes)) await addItems(node.port, db, shape, 0, countOf(shape));
  let report = await node.probe();
  for (const [name, shape] of Object.entries(shapes))
    for (let round = 1; round <= MAX_ROUNDS; round++) {
      await addItems(node.port, db, shape, (9 * round - 8) * countOf(shape), (9 * round + 1) * countOf(shape));
      await node.expectDocumentedSize();
      const before = report;
      report = await node.probe();
      if (!hasGrown(before, report)) break;
      if (round === MAX_ROUNDS) growing.push(name);
    }
  return growing;
}

describe('Ten times the data needs no more heap', { ...SLOW, timeout: 1_800_000 }, () => {
  it('in a strong keyspace, also after a restart, and a flush returns the memory', async () => {
    const [port, args] = [await freePortRange(1), ['server', '--dir', temporaryDir(), '--save', '86400 1']];
    const node = await new ProbedNode(port, args).ready();
    expect(await growingShapes(node, 0, SHAPES)).toEqual([]);
    const samples = [
      'DBSIZE',
      'GET page:7',
      'HGET order:7 item:1',
      'LLEN feed:7',
      'ZRANGE top:7 0 -1',
      'JSON.GET doc:7',
    ];
    const [replies, report] = [await run(port, ...samples), await node.probe()];
    await node.end('SIGKILL');

    const restarted = await new ProbedNode(port, args).ready();
    expect(await run(port, ...samples)).toEqual(replies);
    expect(hasGrown(report, await restarted.probe())).toBe(false);
    await restarted.expectDocumentedSize();
    await run(port, 'FLUSHALL');
    await until('the memory is returned', async () => (await restarted.info('used_memory_rss')) < 384 * MIB);
  });

  // The three have the same store, and a mirror also has its log.
  it.each(isLong ? [0, 1, 2] : [2])('in database %i of a cluster', async db => {
    const first = await freePortRange(2);
    const ports = [first, first + 1];
    const seeds = ports.map(port => `127.0.0.1:${port + 10_000}`).join();
    const args = ['start', '--request-timeout', '10s', '--join', seeds];
    const [node] = await Promise.all(
      ports.map(port => new ProbedNode(port, [...args, '--name', `n${port}`], SMALL_HEAP).ready(db)),
    );
    expect(await growingShapes(node!, db, LEADERLESS_SHAPES)).toEqual([]);
  });

  it('unless a planted bug keeps the Buffer of each value', async () => {
    const leak =
      'const{set}=Buffer.prototype,kept=[];Buffer.prototype.set=function(v,at){if(v.length>16384)kept.push(v);set.call(this,v,at)}';
    const node = await new ProbedNode(
      await freePortRange(1),
      ['start'],
      `--import=data:text/javascript,${leak}`,
    ).ready();
    expect(await growingShapes(node, 0, { strings: COMMON_SHAPES['large strings'] })).toHaveLength(1);
  });
});
