import { beforeEach, describe, expect, it } from 'vitest';
import { encodeTopology } from '../../../src/cluster/ring-changes/commands.ts';
import { PLACEMENT_LOG } from '../../../src/cluster/ring-changes/placement-group.ts';
import { bootstrapTopology } from '../../../src/cluster/topology/topology.ts';
import type { DiskFailure } from '../../../src/lib/ports/disk.ts';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { Configuration } from '../../../src/raft/configuration.ts';
import type { Entry } from '../../../src/raft/entry.ts';
import { GroupLog, type RestoredGroup, restoreGroup } from '../../../src/raft/host/group-log.ts';
import { pack } from '../../../src/raft/host/packed.ts';
import { bootstrapSnapshot } from '../../../src/raft/snapshot.ts';
import type { SimulatedDisk } from '../../../src/sim/disk/simulated-disk.ts';
import { NO_DISK_FAULTS, SimulatedDrive } from '../../../src/sim/disk/simulated-drive.ts';
import { VirtualTime } from '../../../src/sim/world/virtual-clock.ts';
import { member } from '../../cluster/ring-changes/group-network.ts';

const ID = 'n1.1';
const VOTERS = new Configuration([ID, 'n2.2']);
// A Buffer, like the unpacked value.
const BYTES = Buffer.from(encodeTopology(bootstrapTopology([member('n1')])));
const BOOTSTRAP = { meta: bootstrapSnapshot(VOTERS), bytes: BYTES };
const LATER = { meta: { index: 4, term: 3, configuration: VOTERS }, bytes: BYTES };
const TERM_1 = { term: 1, vote: undefined };

const proposal = { origin: ID, number: 1 };
const empty = (index: number, term: number): Entry => ({ index, term, kind: 'empty' });
const command = (index: number, term: number): Entry => {
  return { index, term, kind: 'command', proposal, data: Buffer.from([index]) };
};

let time: VirtualTime;
let drive: SimulatedDrive;
let disk: SimulatedDisk;

beforeEach(() => {
  time = new VirtualTime();
  drive = new SimulatedDrive(new SeededRandom(1), time, NO_DISK_FAULTS);
  disk = opened();
});

function opened(): SimulatedDisk {
  const found = drive.open('node');
  if ('kind' in found) throw new Error(found.message);
  return found;
}

function pass(): void {
  time.pass(1_000);
}

/** A durable log of a bootstrap member with these entries. */
function bootstrapped(...entries: Entry[]): GroupLog {
  const log = new GroupLog(disk, undefined, PLACEMENT_LOG);
  log.begin(ID, TERM_1, BOOTSTRAP);
  if (entries.length > 0) log.put({ hardState: undefined, entries }, undefined);
  flush(log);
  return log;
}

function flush(log: GroupLog): void {
  log.flush(failure => expect(failure).toBeUndefined());
  pass();
  expect(log.isDirty).toBe(false);
}

/**
 * What the next process finds.
 *
 * @param happens changes the store in between.
 */
function found(happens: (store: ReturnType<SimulatedDrive['store']>) => void = () => {}): RestoredGroup | DiskFailure {
  drive.crash('node');
  happens(drive.store('node'));
  disk = opened();
  let restored: RestoredGroup | DiskFailure | undefined;
  restoreGroup(disk, PLACEMENT_LOG, each => {
    restored = each;
  });
  pass();
  return restored!;
}

const GOOD = { discardReason: undefined };

describe("The placement group's log on a disk", () => {
  it('is restored as it was written', () => {
    const configuration: Entry = { index: 4, term: 3, kind: 'configuration', proposal, configuration: VOTERS };
    const entries = [empty(2, 2), command(3, 2), configuration];
    const log = bootstrapped();
    log.put({ hardState: { term: 3, vote: 'n2.2' }, entries }, undefined);
    flush(log);
    const stored = { id: ID, hardState: { term: 3, vote: 'n2.2' }, snapshot: BOOTSTRAP, entries };
    expect(found()).toEqual({ ...GOOD, stored });
  });

  it('is absent on a new disk, and a loss reported by that disk does not concern it', () => {
    expect(found()).toEqual({ ...GOOD, stored: undefined });
    expect(
      found(store => {
        store.lost = 'the tail is gone';
      }),
    ).toEqual({ ...GOOD, stored: undefined });
  });

  it('is not discarded if the last batch is torn, because a power failure may do that to all members at once', () => {
    bootstrapped(empty(2, 1));
    expect(
      found(store => {
        store.torn = 'the last batch is truncated';
      }),
    ).toMatchObject({ ...GOOD, stored: { entries: [empty(2, 1)] } });
  });

  it('replaces entries from an index on, and keeps none after the new ones', () => {
    const log = bootstrapped(empty(2, 1), command(3, 1), command(4, 1));
    log.put({ hardState: { term: 2, vote: undefined }, entries: [empty(3, 2)] }, undefined);
    flush(log);
    expect(found()).toMatchObject({ ...GOOD, stored: { entries: [empty(2, 1), empty(3, 2)] } });
  });

  it("replaces all entries by a leader's snapshot, in one batch with the entries after it", () => {
    const log = bootstrapped(empty(2, 1), command(3, 1));
    log.put({ hardState: { term: 3, vote: undefined }, entries: [command(5, 3)] }, LATER);
    flush(log);
    expect(found()).toMatchObject({ ...GOOD, stored: { snapshot: LATER, entries: [command(5, 3)] } });
  });

  it('replaces the entries that its own snapshot covers, and no others', () => {
    const log = bootstrapped(empty(2, 1), command(3, 3), command(4, 3), command(5, 3));
    log.put({ hardState: { term: 3, vote: undefined }, entries: [] }, undefined);
    log.compact(LATER);
    flush(log);
    expect(found()).toMatchObject({ ...GOOD, stored: { snapshot: LATER, entries: [command(5, 3)] } });
  });

  it('continues after a restart', () => {
    bootstrapped(empty(2, 1), command(3, 1), command(4, 1));
    const restored = found();
    const stored = 'kind' in restored ? undefined : restored.stored;
    const log = new GroupLog(disk, stored, PLACEMENT_LOG);
    log.put({ hardState: { term: 2, vote: undefined }, entries: [empty(3, 2)] }, undefined);
    flush(log);
    expect(found()).toMatchObject({
      ...GOOD,
      stored: { hardState: { term: 2 }, entries: [empty(2, 1), empty(3, 2)] },
    });
  });

  it('contains nothing of an earlier log when it is recreated', () => {
    bootstrapped(empty(2, 1), command(3, 1));
    const log = new GroupLog(disk, undefined, PLACEMENT_LOG);
    log.begin('n1.9', TERM_1, BOOTSTRAP);
    flush(log);
    expect(found()).toEqual({ ...GOOD, stored: { id: 'n1.9', hardState: TERM_1, snapshot: BOOTSTRAP, entries: [] } });
  });
});

describe('A damaged log', () => {
  const key = (...bytes: number[]) => Buffer.from([DiskTable.group, ...bytes]).toString('latin1');
  const ENTRY = key(4, 0, 0, 0, 0, 0, 3);
  const value = (of: unknown) => ({ value: pack(of), isDamaged: false });
  const faults: [string, (store: ReturnType<SimulatedDrive['store']>) => void][] = [
    ['a damaged entry', store => store.damage(ENTRY)],
    ['a missing entry', store => store.entries.delete(ENTRY)],
    ['a missing last entry', store => store.entries.delete(key(4, 0, 0, 0, 0, 0, 4))],
    ['no name', store => store.entries.delete(key(1))],
    ['no vote', store => store.entries.delete(key(2))],
    ['no snapshot', store => store.entries.delete(key(3))],
    ['a value of another entry', store => store.entries.set(ENTRY, store.entries.get(key(4, 0, 0, 0, 0, 0, 4))!)],
    ['a term that falls', store => store.entries.set(ENTRY, value(command(3, 0)))],
    ['a term that has not begun', store => store.entries.set(key(2), value({ term: 0, vote: undefined, last: 4 }))],
    ['garbage', store => store.entries.set(ENTRY, { value: Buffer.from([0xc1]), isDamaged: false })],
    ['an unknown key', store => store.entries.set(key(9), { value: Buffer.from([1]), isDamaged: false })],
    [
      'a disk that has lost something',
      store => {
        store.lost = 'the tail is gone';
      },
    ],
  ];

  it.each(faults)('is discarded for %s, and is deleted before the caller is notified', (_, fault) => {
    bootstrapped(empty(2, 1), command(3, 1), command(4, 1));
    const restored = found(fault);
    expect(restored).toMatchObject({ stored: undefined, discardReason: expect.stringMatching(/./) });
    expect(found()).toEqual({ ...GOOD, stored: undefined });
    drive.crash('node');
    expect([...drive.store('node').entries.keys()]).toEqual([]);
  });

  it('is discarded even while the disk refuses to delete it, and again for the next process', () => {
    bootstrapped(empty(2, 1), command(3, 1));
    drive.isFull = true;
    const voided = { stored: undefined, discardReason: 'an entry is damaged' };
    expect(found(store => store.damage(ENTRY))).toEqual(voided);
    drive.isFull = false;
    expect(found(() => {})).toEqual(voided);
  });

  it('does not affect other tables', () => {
    bootstrapped(empty(2, 1), command(3, 1));
    const others = [Buffer.of(DiskTable.node, 1), Buffer.of(DiskTable.record)];
    for (const other of others) disk.put(other, Buffer.of(1));
    disk.flush(() => {});
    pass();
    found(store => store.damage(ENTRY));
    drive.crash('node');
    expect([...drive.store('node').entries.keys()].sort()).toEqual(others.map(other => other.toString('latin1')));
  });
});
