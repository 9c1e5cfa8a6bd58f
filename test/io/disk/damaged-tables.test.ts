import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { isLevelDb } from '../../../src/io/disk/leveldb/migration.ts';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { LsmTree } from '../../../src/io/disk/lsm/lsm-tree.ts';
import { MANIFEST_FILES } from '../../../src/io/disk/lsm/manifest.ts';
import { WAL_END_FILE } from '../../../src/io/disk/wal/wal-end.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';
import {
  blockOf,
  bytes,
  type Change,
  type Contents,
  changeFile,
  contentsOf,
  drain,
  filesOf,
  flipBit,
} from './stores.ts';

const KEYS = Array.from({ length: 2_500 }, (_, i) => `key ${String(i).padStart(4, '0')}`);
const OLD = KEYS.map((key): Change => [key, `old ${key}`]);
const NEW = KEYS.map((key, i): Change => [key, i % 2 ? `new ${key}`.padEnd(i === 7 ? 70_000 : 0) : undefined]);

let path: string;
let whole: Contents;
let firstManifest: Buffer;
let tables: readonly [string, string];

beforeEach(() => {
  path = temporaryDir();
  const store = LoggedStore.open(path);
  firstManifest = readFileSync(join(path, 'MANIFEST'));
  store.tree.write([OLD, NEW].map(blockOf), store.tree.version.applied);
  whole = contentsOf(store);
  store.close();
  tables = filesOf(path, 'table') as [string, string];
});

const damageValue = (key: string): void => flipBit(tables[1], readFileSync(tables[1]).indexOf(`new ${key}`));
const withDamaged = (damaged: string): Contents =>
  whole.map(([key, value]) => [key, key === damaged ? undefined : value]);

function lostAtOpen(acknowledges = false): string | undefined {
  const store = LoggedStore.open(path);
  if (acknowledges) store.acknowledgeDamage();
  store.close();
  return store.found.lost;
}

it('Any flipped bit is reported, and a scan returns only what was written, in order', SLOW, () => {
  const random = new SeededRandom(7);
  const written = new Set([...OLD, ...NEW].map(String));
  for (let flip = 0; flip < 120; flip++) {
    const file = tables[flip % 2]!;
    const { size } = statSync(file);
    const [at, bit] = [size - 1 - randomBelow(random, flip < 30 ? 150 : size), randomBelow(random, 8)];
    flipBit(file, at, bit);
    const tree = LsmTree.open(path);
    expect(tree.damage).toEqual([expect.stringContaining(file.slice(-12))]);
    const found = contentsOf(tree);
    expect(found.filter(entry => entry[1] !== undefined && !written.has(String(entry)))).toEqual([]);
    expect(found.filter(([key], i) => i > 0 && key <= found[i - 1]![0])).toEqual([]);
    flipBit(file, at, bit);
  }
});

it.each(['key 0001', 'key 0007', 'key 2499'])('The damaged value of %s hides its older one, and no other', key => {
  damageValue(key);
  expect(contentsOf(LsmTree.open(path))).toEqual(withDamaged(key));
});

it.each([
  ['cut off', (bytes: Buffer) => bytes.subarray(0, -1)],
  ['empty', () => Buffer.alloc(0)],
  ['zeroed', (bytes: Buffer) => bytes.fill(0)],
  ['a copy of another', () => readFileSync(tables[1])],
])('A table that is %s is reported', (_, change) => {
  changeFile(tables[0], change);
  expect(lostAtOpen()).toContain('is damaged');
});

it.each([
  ['the manifest is missing', () => rmSync(join(path, 'MANIFEST'))],
  ['the manifest is damaged', () => flipBit(join(path, 'MANIFEST'), 40)],
  ['the manifest is an older one', () => writeFileSync(join(path, 'MANIFEST'), firstManifest)],
  ['its copy is damaged', () => flipBit(join(path, 'MANIFEST.copy'), 40)],
  ['CURRENT is missing', () => rmSync(join(path, 'CURRENT'))],
  ['CURRENT is damaged', () => flipBit(join(path, 'CURRENT'), 9)],
])('A store loses nothing, and is repaired, if %s', (_, damage) => {
  damage();
  expect([lostAtOpen(), contentsOf(LsmTree.open(path)), isLevelDb(path)]).toEqual([undefined, whole, false]);
  expect(readFileSync(join(path, 'MANIFEST'))).toEqual(readFileSync(join(path, 'MANIFEST.copy')));
});

/** Another store with the same tables, but for one value. */
function otherTable(): Buffer {
  const other = LsmTree.create(temporaryDir());
  other.write([OLD, NEW.with(-1, ['key 2499', 'NEW key 2499'])].map(blockOf));
  return readFileSync(join(other.directory, basename(tables[1])));
}

it('A table of another store is reported, although its number and the lengths of its entries are right', () => {
  changeFile(tables[1], otherTable);
  expect(lostAtOpen()).toContain('is damaged');
});

it('A scan fails if another one finds damage before it gets there', () => {
  const store = LoggedStore.open(path);
  const earlier = store.snapshot();
  changeFile(tables[1], otherTable);
  expect(() => contentsOf(store)).toThrow('is damaged');
  expect(() => drain(earlier)).toThrow('is damaged');
  store.close();
});

it('A missing table is named, and the others are readable', () => {
  rmSync(tables[0]);
  expect([lostAtOpen(), contentsOf(LsmTree.open(path))]).toEqual([`${basename(tables[0])} is missing`, whole]);
});

it('Without any manifest a store reports the loss, and has what its tables have', () => {
  for (const name of MANIFEST_FILES) flipBit(join(path, name), 40);
  expect([lostAtOpen(), contentsOf(LsmTree.open(path))]).toEqual([expect.stringContaining('manifest'), whole]);
});

it('A store that has only its WAL left opens, and reports the loss', () => {
  writeFileSync(join(path, WAL_END_FILE), '');
  for (const file of [...tables, ...MANIFEST_FILES, 'MANIFEST-0', 'CURRENT']) rmSync(resolve(path, file));
  expect(lostAtOpen()).toContain('manifest');
});

it('If both manifests are older ones, the loss is reported and no table is deleted', () => {
  lostAtOpen();
  for (const name of MANIFEST_FILES) writeFileSync(join(path, name), firstManifest);
  expect([lostAtOpen(), filesOf(path, 'damaged').length]).toEqual([expect.stringContaining('is missing'), 2]);
});

it('Damage is reported until it is acknowledged, and new damage again', () => {
  damageValue('key 0001');
  const report = expect.stringMatching(/^\d+\.table is damaged in 1 of its blocks \(checksum \w+\)$/);
  expect([false, true, false].map(lostAtOpen)).toEqual([report, report, undefined]);
  damageValue('key 0007');
  expect(lostAtOpen()).toContain('in 2 of its blocks');
});

it('More damage to a block that has been salvaged is reported', () => {
  damageValue('key 0001');
  lostAtOpen(true);
  damageValue('key 0003');
  expect(lostAtOpen()).toContain('in 1 of its blocks');
});

it('Damage of several kinds is reported together, and acknowledged together', () => {
  damageValue('key 0001');
  for (const name of readdirSync(path)) if (name.startsWith('wal-')) rmSync(join(path, name));
  expect([true, false].map(lostAtOpen)).toEqual([
    expect.stringMatching(/table is damaged.*; wal-1 is missing/),
    undefined,
  ]);
});

describe.each([
  ['has a wrong bit', () => damageValue('key 0001')],
  ['is missing', () => rmSync(tables[1])],
])('A table of an open store that %s', (_, damage) => {
  function damagedStore(): LoggedStore {
    const store = LoggedStore.open(path);
    damage();
    Array.from(store.compact(true));
    expect(store.damage).toBe(`${basename(tables[1])} is damaged`);
    return store;
  }

  it('fails scans and backups, and the next process learns of it after a compaction', async () => {
    const store = damagedStore();
    Array.from(store.compact(true));
    expect(() => contentsOf(store)).toThrow('is damaged');
    await expect(store.backup(join(path, 'backup'))).rejects.toThrow('is damaged');
    store.close();
    expect(lostAtOpen()).toContain('is damaged');
  });

  it('is replaced by a rewrite, which keeps the other ranges', () => {
    const store = damagedStore();
    const [from, to] = ['key 0000', 'key 2000'];
    const rewritten = whole.filter(([key]) => key < to);
    store.tree.write([blockOf(rewritten)], store.tree.version.applied);
    expect(() => store.endRewrite('other damage', [])).toThrow('more damage');
    store.endRewrite(store.damage, [[bytes(from), bytes(to)]]);
    expect(drain(store.snapshot(), from, to)).toEqual(rewritten);
    expect(drain(store.snapshot(), to).map(([key]) => key)).toContain('key 2001');
    store.close();
    expect(lostAtOpen()).toBeUndefined();
  });
});
