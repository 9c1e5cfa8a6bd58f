// @module-tag slow
import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { type RdbSink, RdbSnapshot } from '../../src/node/export/rdb-snapshot.ts';
import { COLLECTION_ENCODINGS, elementsIn } from '../../src/protocol/rdb/encodings.ts';
import { type RdbKey, readHeader, readItem } from '../../src/protocol/rdb/file-items.ts';
import { RdbInput } from '../../src/protocol/rdb/rdb-input.ts';
import { CrdtNodes } from '../records/crdt/crdt-nodes.ts';

const NAMES = Array.from({ length: 100 }, () => randomBytes(5_000).toString('hex')).sort();

/** Exports a database with one key. @returns its elements, or the error. */
function exported(nodes: CrdtNodes, name: string, db: number, midway: () => void): readonly string[] | string {
  const [slices, chunks]: [(() => void)[], Uint8Array[]] = [[], []];
  let result: string | undefined;
  const sink: RdbSink = {
    runLater: slice => slices.push(slice),
    begin: () => ({}),
    isFull: () => false,
    write: chunk => chunks.push(chunk),
    finish: () => (result = ''),
    fail: error => (result = String(error)),
    timedOut: () => {},
  };
  const request = { databases: new Map([[db, db]]), hasKeys: true, hasFieldExpiry: true };
  const clock = { monotonicMs: () => nodes.nowMs, wallMs: () => 0 };
  const snapshot = new RdbSnapshot(request, [nodes.node(name).cluster!.databaseOf(db)!], sink, clock);
  const runUntil = (holds: () => boolean): void =>
    nodes.advanceUntil(() => {
      snapshot.tick(nodes.nowMs);
      slices.shift()?.();
      return holds() || result !== undefined;
    });
  runUntil(() => chunks.some(({ length }) => length > 1_000));
  midway();
  runUntil(() => false);
  if (result) return result;
  const input = new RdbInput(Buffer.concat(chunks).subarray(0, -9));
  readItem(input, readHeader(input));
  const encoding = COLLECTION_ENCODINGS[(readItem(input, 0) as RdbKey).encoding]!;
  return Array.from(elementsIn(input, encoding), ({ item, value, score }) => `${item} ${value ?? score ?? 1}`).sort();
}

it.each([
  [0, 'HSET k % 1', 'HSET k % 2', 'HDEL k %'],
  [1, 'ZADD k 1 %', 'ZINCRBY k 1 %', 'ZREM k %'],
  [2, 'SADD k %', 'SADD k new%', 'SREM k %'],
])('exports a collection of database %d that exceeds the working memory, as it was', (db, add, change, remove) => {
  const nodes = new CrdtNodes(4);
  const client = nodes.at('n1', db);
  for (const name of NAMES) expect(client.call(add.replace('%', name))).toBe(':1');
  nodes.advance(2_000);
  for (const { workingMemory } of nodes.nodes.values()) workingMemory.limits = { totalBytes: 1.5e6, heapBytes: 1.5e6 };
  const stranger = `n${1 + Math.max(0, nodes.fieldCounts(db, 'k').indexOf(0))}`;
  const elements = exported(nodes, stranger, db, () => {
    for (const [i, name] of NAMES.slice(0, 12).entries())
      expect(client.call((i % 2 ? change : remove).replace('%', name))).not.toMatch(/^-/);
  });
  expect(String(elements) === String(NAMES.map(name => `${name} 1`)), String(elements).slice(0, 200)).toBe(true);
});

it('fails instead of ending a collection early, if that is flushed meanwhile', () => {
  const nodes = new CrdtNodes(1);
  const client = nodes.at('n1', 0);
  for (const name of NAMES) client.call(`SADD k ${name}`);
  expect(String(exported(nodes, 'n1', 0, () => client.call('FLUSHDB'))).slice(0, 200)).toMatch(/flushed or moved/);
});
