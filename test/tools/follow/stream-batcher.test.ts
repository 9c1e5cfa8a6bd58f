import { describe, expect, it } from 'vitest';
import { totalLength } from '../../../src/lib/sum.ts';
import { beginExpiringHash, EXPIRING_HASH } from '../../../src/protocol/rdb/expiring-hashes.ts';
import { Payload } from '../../../src/protocol/rdb/payload.ts';
import { plainOutput } from '../../../src/protocol/rdb/value-output.ts';
import { postponed } from '../../../src/tools/aof/postponed-expiry.ts';
import { MAX_BATCH_BYTES, type StreamBatch, StreamBatcher } from '../../../src/tools/follow/stream-batcher.ts';

const DATABASES = new Map([
  [0, 3],
  [1, 4],
]);
const LARGE = Buffer.alloc(6 << 20);

/** Feeds the commands from a position on. Each counts as one byte, and `LARGE` stands for 6 MiB. */
function batchesOf(lines: readonly string[], from = { offset: 0, db: 0, applied: 0 }): readonly StreamBatch[] {
  const batcher = new StreamBatcher(DATABASES, from);
  return lines.slice(from.offset).flatMap(line => {
    batcher.add(
      line.split(' ').map(word => (word === 'LARGE' ? LARGE : Buffer.from(word))),
      1,
    );
    return batcher.take();
  });
}

/** Each request after the database that it runs in. */
function effectsOf(batches: readonly StreamBatch[]): string[] {
  return batches.flatMap(({ requests }) => {
    let db = '-';
    return requests.flatMap(request => {
      if (request[0] !== 'SELECT') return `${db}: ${request.map(arg => (arg.length > 99 ? 'LARGE' : arg)).join(' ')}`;
      db = String(request[1]);
      return [];
    });
  });
}

describe('The replication stream', () => {
  it('keeps a transaction in one batch, and holds it back until its EXEC', () => {
    const lines = ['MULTI', 'INCR a', 'SELECT 1', 'INCR b', 'EXEC'];
    expect(batchesOf(lines.slice(0, -1))).toEqual([]);
    expect(batchesOf(lines).map(batch => [effectsOf([batch]), batch.position])).toEqual([
      [['3: INCR a', '4: INCR b'], { offset: 5, db: 1, applied: 0 }],
    ]);
  });

  it('does not join large commands, which a small node would refuse together', () => {
    const batcher = new StreamBatcher(DATABASES, { offset: 0, db: 0, applied: 0 });
    for (const key of ['a', 'b']) batcher.add([Buffer.from('SET'), Buffer.from(key), LARGE], 1);
    expect(batcher.take()).toHaveLength(2);
  });

  it('does not join commands with very many arguments either', () => {
    const batcher = new StreamBatcher(DATABASES, { offset: 0, db: 0, applied: 0 });
    const push = ['RPUSH', 'k', ...'1'.repeat(20_000)].map(word => Buffer.from(word));
    for (let i = 0; i < 4; i++) batcher.add(push, 1);
    expect(batcher.take()).toHaveLength(2);
  });

  it('resumes after any batch without a gap or a repeat, also within an oversized transaction', () => {
    const pushes = Array.from({ length: 5 }, (_, i) => [`SELECT ${i % 2}`, `RPUSH list${i} LARGE`]).flat();
    const lines = ['SELECT 1', 'INCR a', 'MULTI', 'INCR b', ...pushes, 'EXEC', 'RPUSH c LARGE LARGE LARGE', 'INCR d'];
    const batches = batchesOf(lines);
    expect(effectsOf(batches)).toHaveLength(10);
    expect(batches.filter(({ position }) => position.applied > 0)).toHaveLength(3);
    for (const [i, { requests, position }] of batches.entries()) {
      expect(requests.reduce((sum, request) => sum + totalLength(request), 0)).toBeLessThan(MAX_BATCH_BYTES);
      expect(effectsOf(batchesOf(lines, position))).toEqual(effectsOf(batches.slice(i + 1)));
    }
  });

  it.each([
    ['FLUSHALL ASYNC', ['3: FLUSHDB', '4: FLUSHDB']],
    ['SWAPDB 0 1', ['-: SWAPDB 3 4']],
    ['SWAPDB 7 8', []],
    ['MOVE k 1', ['3: MOVE k 4']],
    ['MOVE k 7', ['3: DEL k']],
    ['COPY db db DB 1 REPLACE', ['3: COPY db db DB 4 REPLACE']],
    ['COPY a db', ['3: COPY a db']],
    ['COPY a b DB 7', []],
    ['PUBLISH __sentinel__:hello x', []],
    ['REPLCONF GETACK *', []],
    ['PEXPIREAT k 5 GT', [`3: PEXPIREAT k ${postponed(5)}`]],
    ['set k v IFNE PX PXAT 5', [`3: SET k v PXAT ${postponed(5)}`]],
    ['msetex 2 a 1 b 2 NX PXAT 5', [`3: SET a 1 PXAT ${postponed(5)}`, `3: SET b 2 PXAT ${postponed(5)}`]],
    ['xadd s KEEPREF MAXLEN = 1 1-1 a b', ['3: xadd s MAXLEN = 1 1-1 a b']],
  ])('maps %s', (line, effects) => {
    expect(effectsOf(batchesOf([line]))).toEqual(effects);
  });

  it('postpones the expiries of the fields in a RESTORE', () => {
    const hash = plainOutput(EXPIRING_HASH, out => beginExpiringHash(out, 1, 5));
    hash.add(Buffer.from('a'), Buffer.from('1'), 5);
    const batcher = new StreamBatcher(DATABASES, { offset: 0, db: 0, applied: 0 });
    const [name, key, atMs, option] = ['RESTORE', 'h', '7', 'ABSTTL'].map(word => Buffer.from(word));
    batcher.add([name!, key!, atMs!, Payload.of(hash.encoding, hash.finish()).bytes, option!], 1);
    expect(effectsOf(batcher.take())).toEqual([
      '3: DEL h',
      '3: HSET h a 1',
      `3: HPEXPIREAT h ${postponed(5)} FIELDS 1 a`,
      `3: PEXPIREAT h ${postponed(7)}`,
    ]);
  });

  it('skips the writes to other databases, and fails if keys come from there', () => {
    expect(effectsOf(batchesOf(['SELECT 7', 'INCR a', 'FUNCTION DELETE lib']))).toEqual(['-: FUNCTION DELETE lib']);
    for (const line of ['MOVE k 0', 'COPY a b DB 1', 'SWAPDB 7 0'])
      expect(() => batchesOf(['SELECT 7', line])).toThrow('with a database that is not imported');
  });
});
