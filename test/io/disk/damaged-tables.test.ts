import { readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { LoggedStore } from '../../../src/io/disk/logged-store.ts';
import { LsmTree } from '../../../src/io/disk/lsm/lsm-tree.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';
import { blockOf, type Change, type Contents, changeFile, contentsOf, filesOf, flipBit } from './stores.ts';

const KEYS = Array.from({ length: 2_500 }, (_, i) => `key ${String(i).padStart(4, '0')}`);
const OLD = KEYS.map((key): Change => [key, `old ${key}`]);
const NEW = KEYS.map((key, i): Change => [key, i % 2 ? `new ${key}`.padEnd(i === 7 ? 70_000 : 0) : undefined]);

let path: string;
let whole: Contents;
let tables: readonly [string, string];

beforeEach(() => {
  path = temporaryDir();
  const store = LoggedStore.open(path);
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
  ['a table is missing', () => rmSync(tables[0])],
  ['the manifest is missing', () => rmSync(join(path, 'MANIFEST'))],
  ['the manifest is damaged', () => flipBit(join(path, 'MANIFEST'), 40)],
  ['CURRENT is missing', () => rmSync(join(path, 'CURRENT'))],
  ['CURRENT is damaged', () => flipBit(join(path, 'CURRENT'), 9)],
])('A store is refused, unchanged and unlocked if %s', (_, damage) => {
  damage();
  const before = filesOf(path, 'table');
  for (let i = 0; i < 2; i++) expect(lostAtOpen).toThrow(expect.objectContaining({ kind: 'corrupt' }));
  expect(filesOf(path, 'table')).toEqual(before);
});

it('Damage is reported until it is acknowledged, and new damage again', () => {
  damageValue('key 0001');
  const report = expect.stringMatching(/^\d+\.table is damaged in 1 of its blocks$/);
  expect([false, true, false].map(lostAtOpen)).toEqual([report, report, undefined]);
  damageValue('key 0007');
  expect(lostAtOpen()).toContain('in 2 of its blocks');
});

it(
  'Damage in an open store fails scans and backups, and the next process learns of it after a merge',
  SLOW,
  async () => {
    const store = LoggedStore.open(path);
    const garbage = [blockOf([['x', 'x'.repeat(5 << 20)]]), blockOf([['x', undefined]])];
    store.tree.write(garbage, store.tree.version.applied);
    damageValue('key 0001');
    expect(() => contentsOf(store)).toThrow('is damaged');
    expect(() => [...store.compact()]).toThrow('is damaged');
    Array.from(store.compact());
    expect(filesOf(path, 'damaged')).toEqual([`${tables[1]}.damaged`]);
    expect(contentsOf(store)).toEqual(withDamaged('key 0001'));
    await expect(store.backup(join(path, 'backup'))).rejects.toThrow('is damaged');
    store.close();
    expect(lostAtOpen()).toContain('is damaged');
  },
);
