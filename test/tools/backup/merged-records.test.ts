import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { stampAt } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { mergeRecords } from '../../../src/storage/records/merge-records.ts';
import type { StoredRecord } from '../../../src/storage/records/record.ts';
import { Backup, BackupError } from '../../../src/tools/backup/backup.ts';
import { MergedRecords } from '../../../src/tools/backup/merged-records.ts';
import { isLong, SLOW } from '../../support/long.ts';
import { backupMaker, flipIn, recordOf, type Version } from './backups.ts';

const maker = backupMaker();

/** The merged records of several backups in order, and the damage in them. */
async function read(...paths: readonly string[]) {
  const backups: Backup[] = [];
  for (const path of paths) backups.push(await Backup.open(path));
  try {
    const merged = new MergedRecords(backups);
    const records: { db: number; key: string; value: string | undefined; atMs: number | undefined }[] = [];
    for await (const { db, key, record } of merged.read()) {
      const value = record.value && Buffer.from(record.value).toString('latin1');
      records.push({ db, key: key.toString('latin1'), value, atMs: record.expiry?.atMs });
    }
    const missing: (number | undefined)[] = [];
    for (const backup of backups) missing.push(await backup.countMissing());
    return { records, damaged: merged.damaged, missing };
  } finally {
    for (const backup of backups) await backup.close();
  }
}

const valuesOf = ({ records }: Awaited<ReturnType<typeof read>>) =>
  Object.fromEntries(records.map(({ db, key, value }) => [`${db}/${key}`, value ?? null]));

async function refusal(path: string): Promise<string> {
  const error = await Backup.open(path).catch((error: unknown) => error);
  expect(error).toBeInstanceOf(BackupError);
  return (error as Error).message;
}

describe('several backups', () => {
  it('give the newest version of each key, from replicas and fallback replicas', async () => {
    const one = await maker.make([
      { db: 0, key: 'a', stamp: 5, value: 'old' },
      { db: 0, key: 'b', stamp: 5, value: 'new' },
      { db: 1, key: 'a', stamp: 1, value: 'other keyspace' },
      { db: 0, key: 'tie', stamp: 3, actor: 'n1.00', value: 'n1' },
    ]);
    const two = await maker.make([
      { db: 0, key: 'a', stamp: 9, value: 'new' },
      { db: 0, key: 'b', stamp: 4, value: 'old' },
      { db: 0, key: 'c', stamp: 1, value: 'only here' },
      { db: 0, key: 'c', stamp: 2, value: 'kept', kept: true },
      { db: 0, key: 'tie', stamp: 3, actor: 'n2.00', value: 'n2' },
    ]);
    const expected = { '0/a': 'new', '0/b': 'new', '0/c': 'kept', '0/tie': 'n2', '1/a': 'other keyspace' };
    expect(valuesOf(await read(one, two))).toEqual(expected);
    expect(valuesOf(await read(two, one))).toEqual(expected);
  });

  it('give a counter that was recreated after its expiry without its predecessor', async () => {
    const atMs = Date.UTC(2026, 0);
    const before = await maker.make([{ db: 0, key: 'k', stamp: stampAt(atMs - 1_000), value: '5', expiryAtMs: atMs }]);
    const after = await maker.make([{ db: 0, key: 'k', stamp: stampAt(atMs + 1_000), adds: 1 }]);
    const expected = [{ db: 0, key: 'k', value: '1', atMs: undefined }];
    expect((await read(before, after)).records).toEqual(expected);
    expect((await read(after, before)).records).toEqual(expected);
  });

  it('give a deleted key as deleted, and one that was set again with its value', async () => {
    const before = await maker.make([
      { db: 0, key: 'gone', stamp: 5, value: 'x' },
      { db: 0, key: 'back', stamp: 5 },
    ]);
    const after = await maker.make([
      { db: 0, key: 'gone', stamp: 6 },
      { db: 0, key: 'back', stamp: 6, value: 'y' },
    ]);
    expect(valuesOf(await read(before, after))).toEqual({ '0/gone': null, '0/back': 'y' });
  });

  it('give what was written before the last flush that any of them knows as deleted', async () => {
    const wasDown = await maker.make([
      { db: 0, key: 'old', stamp: 5, value: 'x' },
      { db: 0, key: 'both', stamp: 7, value: 'x' },
      { db: 1, key: 'old', stamp: 5, value: 'other keyspace' },
    ]);
    const knows = await maker.make([{ db: 0, key: 'both', stamp: 8, value: 'y' }], undefined, { 0: 7 });
    expect(valuesOf(await read(wasDown, knows))).toEqual({ '0/old': null, '0/both': 'y', '1/old': 'other keyspace' });
  });

  it('give the same as a replica that has received all versions', SLOW, async () => {
    const version: fc.Arbitrary<Version> = fc
      .record(
        {
          db: fc.constantFrom(0, 1, 255),
          key: fc.constantFrom('', 'a', 'b', '{a}b', '\0', '\xff\xff', 'user:1'),
          stamp: fc.integer({ min: 1, max: 4 }),
          actor: fc.constantFrom('n1.00', 'n2.00'),
          isTombstone: fc.boolean(),
          expiryAtMs: fc.constantFrom(0, 1_000, 2_000),
          kept: fc.boolean(),
        },
        { requiredKeys: ['db', 'key', 'stamp', 'actor', 'isTombstone', 'kept'] },
      )
      // A dot identifies one write, so its value is always the same.
      .map(({ isTombstone, expiryAtMs, ...each }) =>
        isTombstone
          ? { ...each, actor: 'n3.00' }
          : {
              ...each,
              value: `${each.actor}@${each.stamp}`,
              ...(expiryAtMs === undefined ? {} : { expiryAtMs: 7_000 }),
            },
      );
    await fc.assert(
      fc.property(fc.array(fc.array(version, { maxLength: 12 }), { minLength: 1, maxLength: 3 }), async lists => {
        const paths: string[] = [];
        for (const list of lists) paths.push(await maker.make(list));
        expect(valuesOf(await read(...paths))).toEqual(model(lists));
      }),
      { numRuns: 25 },
    );
  });

  it('are read in key order, also across chunks', async () => {
    const many = (from: number, step: number) =>
      Array.from({ length: 3_000 }, (_, i) => ({
        db: 0,
        key: `{x}${String(from + i * step).padStart(6, '0')}`,
        stamp: 1,
        value: 'v',
      }));
    const { records } = await read(await maker.make(many(0, 2)), await maker.make(many(1, 2)));
    expect(records.map(({ key }) => Number(key.slice(3)))).toEqual(Array.from({ length: 6_000 }, (_, i) => i));
  });
});

/** Within a table the last put wins. Then the tables are merged. */
function model(lists: readonly (readonly Version[])[]): Record<string, string | null> {
  const actors = new Actors();
  const merged = new Map<string, StoredRecord>();
  for (const list of lists) {
    const entries = new Map(list.map(each => [`${each.kept}/${each.db}/${each.key}`, each]));
    for (const each of entries.values()) {
      const place = `${each.db}/${each.key}`;
      const before = merged.get(place);
      const record = recordOf(actors, each);
      merged.set(place, before === undefined ? record : mergeRecords(actors, before, record));
    }
  }
  return Object.fromEntries(
    [...merged].map(([place, { value }]) => [place, value === undefined ? null : Buffer.from(value).toString()]),
  );
}

const FLIPS = Number(process.env['DISK_FLIPS'] ?? (isLong ? 40 : 12));

/** Flips one bit in one of the files. All bytes are equally likely. */
function flipOne(path: string, random: SeededRandom): void {
  const files = readdirSync(path).map(name => ({ file: join(path, name), bytes: readFileSync(join(path, name)) }));
  let at = randomBelow(
    random,
    files.reduce((sum, { bytes }) => sum + bytes.length, 0),
  );
  for (const { file, bytes } of files) {
    if (at < bytes.length) {
      bytes[at]! ^= 1 << randomBelow(random, 8);
      return writeFileSync(file, bytes);
    }
    at -= bytes.length;
  }
}

describe('a backup that is damaged', () => {
  const VERSIONS = Array.from({ length: 50 }, (_, i) => ({ db: 0, key: `k${i}`, stamp: 1, value: `<value ${i}>` }));

  it('gives everything except the damaged entry', async () => {
    const path = await maker.make(VERSIONS);
    flipIn(path, '<value 7>');
    const found = await read(path);
    expect(found.damaged).toBe(1);
    expect(found.missing).toEqual([0]);
    expect(found.records.map(({ value }) => value).sort()).toEqual(
      VERSIONS.map(({ value }) => value)
        .filter(value => value !== '<value 7>')
        .sort(),
    );
  });

  it('is completed from another backup', async () => {
    const paths = [await maker.make(VERSIONS), await maker.make(VERSIONS)] as const;
    flipIn(paths[0], '<value 7>');
    expect((await read(...paths)).records).toHaveLength(50);
  });

  it('never gives wrong records, and reports missing ones, whichever bit of its files is wrong', SLOW, async () => {
    const random = new SeededRandom(11);
    const whole = await maker.make(VERSIONS);
    const expected = (await read(whole)).records;
    const outcomes = new Map<string, number>();
    for (let i = 0; i < FLIPS; i++) {
      const copy = join(maker.root, `flipped${i}`);
      cpSync(whole, copy, { recursive: true });
      flipOne(copy, random);
      const outcome = await read(copy).then(
        ({ records, damaged, missing }) => {
          for (const record of records) expect(expected).toContainEqual(record);
          if (records.length === expected.length) return 'whole';
          expect(damaged > 0 || missing[0] !== 0, `flip ${i}`).toBe(true);
          return 'damaged';
        },
        error => {
          expect(error).toBeInstanceOf(BackupError);
          return 'refused';
        },
      );
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
      rmSync(copy, { recursive: true });
    }
    // Most bytes belong to values.
    expect(outcomes.get('damaged')).toBeGreaterThan(FLIPS / 3);
  });

  it('reports the number of missing entries each time it is read', async () => {
    const path = await maker.make(VERSIONS);
    writeFileSync(join(path, 'BACKUP'), '{"entries":55,"made":"2026-01-01T00:00:00.000Z"}\n');
    // Three entries identify the cluster.
    for (let i = 0; i < 2; i++) expect((await read(path)).missing).toEqual([2]);
    writeFileSync(join(path, 'BACKUP'), '{"entries":');
    expect((await read(path)).missing).toEqual([undefined]);
  });

  it('is refused when the id of its cluster is damaged', async () => {
    const path = await maker.make(VERSIONS);
    flipIn(path, 'hashKey');
    expect(await refusal(path)).toBe(`${path} cannot be used: its cluster identity is damaged`);
  });
});

describe('a path that is not a readable backup', () => {
  it('is refused with a reason, and not changed', async () => {
    expect(await refusal(join(maker.root, 'nothing'))).toMatch(/ is not a backup: no such directory$/);
    expect(await refusal(maker.root)).toMatch(/ is not a backup: it was not created by COTERIE BACKUP$/);
    // A node's data directory. Opening it as a backup would clear damage reports that the node must see.
    const data = join(maker.root, basename(dirname(await maker.make([]))).replace('backup', 'data'));
    expect(await refusal(data)).toMatch(/ is not a backup: it was not created by COTERIE BACKUP$/);
  });

  it('may be a backup with missing files', async () => {
    const path = await maker.make([]);
    rmSync(join(path, 'CURRENT'));
    expect(await refusal(path)).toMatch(/CURRENT is missing$/);
  });
});

it('lists the keyspaces that have records in a backup', async () => {
  const backup = await Backup.open(
    await maker.make([
      { db: 3, key: 'a', stamp: 1, value: 'x' },
      { db: 255, key: 'a', stamp: 1 },
      { db: 7, key: 'a', stamp: 1, value: 'x', kept: true },
    ]),
  );
  expect([...(await backup.dbs())].sort((a, b) => a - b)).toEqual([3, 7, 255]);
  await backup.close();
});
