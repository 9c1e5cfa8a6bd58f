import { expect, test } from 'vitest';
import type { Disk, DiskReader } from '../../../src/lib/ports/disk.ts';
import { runAllSteps } from '../../../src/lib/steps.ts';
import { keysOfPage, pageAfter, StoredPages } from '../../../src/strong/member/persistence/stored-pages.ts';
import { TreeMemberSet } from '../../../src/types/collections/btree/tree-member-set.ts';
import { SET_ENCODINGS } from '../../../src/types/collections/encodings.ts';
import { PageTable } from '../../../src/types/collections/pages/page-table.ts';
import { SLOW } from '../../support/long.ts';
import { reopen } from '../../types/collections/tested-pages.ts';

type Entries = ReadonlyMap<string, Buffer>;

/** What StoredPages needs of a disk. Its changes are durable at once. */
class Recorder {
  readonly entries: Map<string, Buffer>;
  readonly pendingBytes = 0;
  readonly backlogBytes = 0;
  /** Counted since the test last reset it. */
  changes = 0;

  constructor(entries: Entries = new Map()) {
    this.entries = new Map(entries);
  }

  put(key: Uint8Array, value: Uint8Array, tail: Uint8Array = Buffer.alloc(0)): void {
    this.changes++;
    this.entries.set(Buffer.from(key).toString('latin1'), Buffer.concat([value, tail]));
  }

  delete(key: Uint8Array): void {
    this.changes++;
    this.entries.delete(Buffer.from(key).toString('latin1'));
  }

  scan(_from: Uint8Array, _to: Uint8Array, reader: DiskReader): void {
    for (const name of [...this.entries.keys()].toSorted()) {
      const [key, value] = [Buffer.from(name, 'latin1'), this.entries.get(name)!];
      if (value.length === 0) reader.damaged(key);
      else reader.entry({ bytes: value, keyAt: 0, valueAt: 0, end: value.length, key, value });
    }
    reader.end(undefined);
  }
}

const aTable = (): PageTable => new PageTable({ hashKey: [1, 2], leafBytes: 64 });
const pagesOn = (recorder: Recorder): StoredPages => new StoredPages(recorder as unknown as Disk, [14, 3]);

/** What a process would find after a crash. */
interface Moment {
  readonly entries: Entries;
  /** The last entry that the state includes. */
  readonly applied: number;
}

/** A set on disk that log entries change, and its disk state after every event-loop iteration. */
class Replica {
  readonly table = aTable();
  readonly set = new TreeMemberSet(this.table);
  readonly disk = new Recorder();
  readonly moments: Moment[] = [];
  /** The members after each entry. */
  readonly members = new Map<number, readonly string[]>();
  readonly #stored = pagesOn(this.disk);
  #applied = 0;
  /** The largest number of disk changes in one iteration. */
  longestTurn = 0;

  run(change: () => void): void {
    const entry = this.#applied + 1;
    change();
    for (; this.#stored.hasMany(this.table); this.#endTurn()) this.#stored.putEarly(this.table, entry);
    this.#stored.put(this.table, entry);
    this.#applied = entry;
    this.members.set(entry, membersOf(this.set));
    this.#endTurn();
  }

  compact(): void {
    this.#stored.compact(this.table);
    this.#endTurn();
  }

  #endTurn(): void {
    this.longestTurn = Math.max(this.longestTurn, this.disk.changes);
    this.disk.changes = 0;
    this.moments.push({ entries: new Map(this.disk.entries), applied: this.#applied });
  }
}

function membersOf(set: Pick<TreeMemberSet, 'visit' | 'size'>): readonly string[] {
  const members: string[] = [];
  set.visit(0, set.size, member => members.push(member.toString()));
  return members;
}

function restored({ entries, applied }: Moment, roots: readonly number[]) {
  const disk = new Recorder(entries);
  const [stored, table] = [pagesOn(disk), aTable()];
  stored.restore(table, applied, () => {});
  const set = reopen(SET_ENCODINGS, table, roots);
  runAllSteps(table.freeUnclaimed());
  return { disk, stored, table, set };
}

/** Three entries, two of which change thousands of pages. */
function changed(): Replica {
  const replica = new Replica();
  const { set } = replica;
  const change = (from: number, to: number, action: (member: Buffer) => void): void =>
    replica.run(() => {
      for (let i = from; i < to; i++) action(Buffer.from(`member ${i}`));
    });
  change(0, 12_000, member => set.add(member));
  change(0, 10, member => set.delete(member));
  change(100, 11_000, member => set.delete(member));
  replica.compact();
  change(20_000, 32_000, member => set.add(member));
  for (let i = 0; i < 10; i++) replica.compact();
  return replica;
}

test('After a crash the disk has the pages of the last entry that its state includes, whenever it comes', SLOW, () => {
  const replica = changed();
  const { roots } = replica.set;
  const moments = replica.moments.filter(({ applied }) => applied > 0);
  expect(moments.length).toBeGreaterThan(15);
  for (const moment of moments) {
    const { set, disk, stored, table } = restored(moment, roots);
    expect(membersOf(set)).toEqual(replica.members.get(moment.applied));
    // A backup reads single pages.
    for (const page of [1, 2, 500, 1_500]) {
      const values = keysOfPage([14, 3], page).map(key => moment.entries.get(key.toString('latin1')));
      const content = table.encode(page)?.content;
      if (content !== undefined) expect(pageAfter(moment.applied, values)).toEqual(content);
    }
    // Leftovers of other entries are deleted, and the pages stay unchanged.
    for (let i = 0; i < 10; i++) stored.compact(table);
    expect(new Set([...disk.entries.keys()].map(key => key.slice(0, -1))).size).toBe(disk.entries.size);
    expect(membersOf(restored({ ...moment, entries: disk.entries }, roots).set)).toEqual(membersOf(set));
  }
});

test('However many pages an entry changes, one event-loop iteration writes a few thousand', SLOW, () => {
  const { longestTurn, disk } = changed();
  expect(disk.entries.size).toBeGreaterThan(2_500);
  expect(longestTurn).toBeLessThanOrEqual(4_000);
});

test('If one of two versions of a page is corrupt, neither is used', SLOW, () => {
  const replica = changed();
  const isSecond = (key: string): boolean => key.endsWith('\x01');
  const moment = replica.moments.find(({ entries, applied }) => {
    const keys = [...entries.keys()];
    return applied === 4 && keys.some(key => isSecond(key) && entries.has(`${key.slice(0, -1)}\0`));
  })!;
  for (const place of ['\0', '\x01']) {
    const entries = new Map(moment.entries);
    const key = [...entries.keys()].find(each => isSecond(each) && entries.has(`${each.slice(0, -1)}\0`))!;
    entries.set(key.slice(0, -1) + place, Buffer.alloc(0));
    expect(() => restored({ ...moment, entries }, replica.set.roots)).toThrow('Cannot open');
  }
});
