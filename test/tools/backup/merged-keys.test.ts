import { describe, expect, it } from 'vitest';
import { stampAt } from '../../../src/cluster/clocks/hybrid-clock.ts';
import { valueOfExpiry } from '../../../src/records/crdt/expiry-crdt.ts';
import { EXPIRY_NAME, nameOf } from '../../../src/records/crdt/field-names.ts';
import { DELETED, NEVER } from '../../../src/storage/records/record.ts';
import type { CrdtType } from '../../../src/storage/records/value-type.ts';
import { Backup } from '../../../src/tools/backup/backup.ts';
import { MergedKeys } from '../../../src/tools/backup/merged-keys.ts';
import { MergedRecords } from '../../../src/tools/backup/merged-records.ts';
import { backupMaker, type Version } from './backups.ts';

const maker = backupMaker();

const PAST_MS = Date.now() - 60_000;
const FAR_MS = Date.now() + 3_600_000;

/** The timestamp of a write made this many milliseconds after `PAST_MS`. */
const at = (ms: number): number => stampAt(PAST_MS + ms);

/** A field of the key `k`. */
function field(type: CrdtType, name: string, ms: number, rest: Partial<Version> = {}): Version {
  return { db: 0, key: 'k', name: nameOf(type, Buffer.from(name)), stamp: at(ms), value: '', ...rest };
}

function deletionOf({ value: _, ...version }: Version): Version {
  return { ...version, expiryAtMs: DELETED };
}

function expiry(ms: number, atMs: number, cutoffMs = 0): Version {
  return {
    db: 0,
    key: 'k',
    name: EXPIRY_NAME,
    stamp: at(ms),
    value: valueOfExpiry({ atMs, cutoffMs }).toString('latin1'),
  };
}

/** A line for each key, sorted. */
async function read(...paths: readonly string[]): Promise<readonly string[]> {
  const backups = await Promise.all(paths.map(path => Backup.open(path)));
  const lines: string[] = [];
  for await (const found of new MergedKeys(new MergedRecords(backups)).read()) {
    const place = `${found.db}/${found.key}`;
    if (found.state !== 'live') lines.push(`${place} ${found.state}`);
    else {
      const { value, expiryAtMs } = found;
      const words =
        value instanceof Uint8Array ? ['string', value] : [value.type, ...[...value.read()].map(String).sort()];
      lines.push([place, ...words, ...(expiryAtMs === NEVER ? [] : ['until', expiryAtMs])].join(' '));
    }
  }
  await Promise.all(backups.map(backup => backup.close()));
  return lines.sort();
}

/** The keys of backups with these versions. */
async function keysOf(...backups: readonly (readonly Version[])[]): Promise<readonly string[]> {
  const paths: string[] = [];
  for (const versions of backups) paths.push(await maker.make(versions));
  return read(...paths);
}

describe.each([
  { kind: 'string', name: {}, shown: 'string ' },
  { kind: 'field', name: { name: nameOf('hash', Buffer.from('f')) }, shown: 'hash f,' },
])('a counter in a $kind whose parts have different TTLs', ({ name, shown }) => {
  const part = (actor: string, ms: number, adds: number): Version => ({
    db: 0,
    key: 'k',
    ...name,
    actor,
    stamp: at(ms),
    adds,
  });

  it.each([
    { what: 'lacks a part that has expired', expiryAtMs: PAST_MS + 1_000, value: 1 },
    { what: 'has a live part for as long as the last', expiryAtMs: FAR_MS, value: 51 },
  ])('$what', async ({ expiryAtMs, value }) => {
    const keys = await keysOf([{ ...part('n1.00', 1, 50), expiryAtMs }], [part('n2.00', 2, 1)]);
    expect(keys).toEqual([`0/k ${shown}${value}`]);
  });
});

describe('a collection in several backups', () => {
  it('has the fields of all, the later value of each, and no field that one has deleted', async () => {
    const gone = field('hash', 'gone', 1);
    const one = [field('hash', 'a', 1, { value: '1' }), field('hash', 'both', 1, { value: 'old' }), gone];
    const two = [field('hash', 'b', 1, { value: '2', kept: true }), field('hash', 'both', 2, { value: 'new' })];
    expect(await keysOf(one, two, [deletionOf(gone)])).toEqual(['0/k hash a,1 b,2 both,new']);
  });

  it('has the increments of all, and scores that ZADD accepts', async () => {
    const one = [field('zset', 'sum', 1, { adds: 1.5 }), field('zset', 'top', 1, { value: 'Infinity' })];
    const two = [field('zset', 'sum', 2, { adds: 2, actor: 'n2.00' })];
    expect(await keysOf(one, two)).toEqual(['0/k zset 3.5,sum inf,top']);
  });

  it('is of the type that was written last', async () => {
    expect(await keysOf([field('hash', 'a', 2)], [field('set', 'b', 1), field('set', 'c', 3)])).toEqual([
      '0/k set b c',
    ]);
  });

  it('has its last expiry, and no field that was written before an expiry came', async () => {
    const fields = [field('set', 'early', 1), field('set', 'late', 20)];
    expect(await keysOf([...fields, expiry(2, PAST_MS + 10)], [expiry(3, FAR_MS)])).toEqual([
      `0/k set early late until ${FAR_MS}`,
    ]);
    expect(await keysOf(fields, [expiry(2, PAST_MS + 10)])).toEqual(['0/k set late']);
    expect(await keysOf(fields, [expiry(21, FAR_MS, PAST_MS + 10)])).toEqual([`0/k set late until ${FAR_MS}`]);
    expect(await keysOf(fields, [expiry(21, PAST_MS + 30)])).toEqual(['0/k expired']);
  });

  // On disk the first of these keys comes before its fields, and the second one after them.
  it.each(['\0', 'k'])('is hidden by a live string %j only', async key => {
    const fields = [field('set', 'a', 2, { key })];
    const own = { db: 0, key, stamp: at(1) };
    expect(await keysOf(fields, [{ ...own, value: 'text', kept: true }])).toEqual([`0/${key} string text`]);
    expect(await keysOf(fields, [own])).toContain(`0/${key} set a`);
    expect(await keysOf(fields, [{ ...own, value: 'text', expiryAtMs: PAST_MS }])).toContain(`0/${key} set a`);
  });

  it('counts as one deleted key when all its fields are deleted', async () => {
    const deletions = [field('set', 'a', 1), field('set', 'b', 1)].map(deletionOf);
    expect(await keysOf(deletions)).toEqual(['0/k deleted']);
    expect(await keysOf([...deletions, { db: 0, key: 'k', stamp: at(2) }])).toEqual(['0/k deleted']);
  });

  it('has no field, increment, string or expiry from before the last flush', async () => {
    const wasDown = await maker.make([
      field('hash', 'old', 1),
      field('hash', 'sum', 1, { adds: 100 }),
      expiry(1, FAR_MS),
      { db: 0, key: 'k', stamp: at(2), value: 'text' },
    ]);
    const knows = await maker.make([field('hash', 'sum', 6, { adds: 1, actor: 'n2.00' })], undefined, { 0: at(5) });
    expect(await read(wasDown, knows)).toEqual(['0/k deleted', '0/k hash sum,1']);
  });

  it('is kept apart from neighbouring keys, in its slot and in other keyspaces', async () => {
    const members = ['{k}', '{k}a', '{k}b'].map(key => field('set', key, 1, { key }));
    const others = [1, 2].map(db => field('set', `in ${db}`, 1, { db }));
    expect(await keysOf([...members, ...others])).toEqual([
      '0/{k} set {k}',
      '0/{k}a set {k}a',
      '0/{k}b set {k}b',
      '1/k set in 1',
      '2/k set in 2',
    ]);
  });
});

describe('a flush that only the later of two backups has', () => {
  const hash = [
    field('hash', 'user', 1, { value: 'ann' }),
    expiry(2, FAR_MS),
    field('hash', 'seen', 6, { value: '1' }),
  ];
  const counter = { db: 0, key: 'c', stamp: at(1), value: '1', expiryAtMs: PAST_MS + 10 };
  const increment = { db: 0, key: 'c', stamp: at(6), adds: 50, actor: 'n2.00', kept: true };

  async function restored(earlier: readonly Version[], later: readonly Version[] = []): Promise<readonly string[]> {
    return read(await maker.make(earlier), await maker.make(later, undefined, { 0: at(5) }));
  }

  it('leaves no part of a collection or an expired counter in a cache', async () => {
    maker.caches = [0];
    expect(await restored([...hash, counter, increment])).toEqual(['0/c deleted', '0/k deleted']);
  });

  it('leaves what was written after it in other keyspaces', async () => {
    maker.caches = [1];
    expect(await restored([...hash, counter, increment])).toEqual(['0/c string 50', '0/k hash seen,1']);
  });

  it('leaves the keys of a cache that were created or overwritten after it', async () => {
    maker.caches = [0];
    const again = [field('hash', 'user', 8, { value: 'bob' }), { ...increment, stamp: at(8), adds: 2, actor: 'n3.00' }];
    expect(await restored([...hash, counter, increment], again)).toEqual(['0/c string 2', '0/k hash user,bob']);
    const young = [field('set', 'a', 6), counter, { db: 0, key: 'c', stamp: at(7), value: 'new', kept: true }];
    expect(await restored(young)).toEqual(['0/c string new', '0/k set a']);
  });
});
