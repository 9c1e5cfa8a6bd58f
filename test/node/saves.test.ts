import { beforeEach, describe, expect, it } from 'vitest';
import type { BackupResult, Backups } from '../../src/lib/ports/disk.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import type { Node } from '../../src/node/node.ts';
import type { SimulatedDisk } from '../../src/sim/disk/simulated-disk.ts';
import { NO_DISK_FAULTS, SimulatedDrive } from '../../src/sim/disk/simulated-drive.ts';
import { VirtualTime } from '../../src/sim/world/virtual-clock.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { client, Nodes } from './test-nodes.ts';

const BATCHED = [{ ...EVENTUAL, durability: 'batched' as const }];

/** A node whose disk and backups finish their work when the test triggers it. */
class Bench {
  readonly time = new VirtualTime();
  readonly drive = new SimulatedDrive(new SeededRandom(1), this.time, NO_DISK_FAULTS);
  readonly nodes = new Nodes();
  readonly asked: string[] = [];
  finish: ((made: BackupResult) => void) | undefined;

  start(store = 'n1', alone = true): Node {
    const backups: Backups = {
      setAside() {},
      make: (name, done) => {
        this.asked.push(name);
        this.finish = done;
      },
    };
    const disk = this.drive.open(store) as SimulatedDisk;
    const node = this.nodes.add('n1', { keyspaces: BATCHED, alone }, { disk, backups });
    this.pass();
    this.nodes.advance(200);
    return node;
  }

  /** Lets the disk finish its work. */
  pass(): void {
    this.time.pass(1_000);
  }
}

let bench: Bench;
beforeEach(() => {
  bench = new Bench();
});

/** The reply to a command that is answered at once. All clients have one id, so the latest gets deferred replies. */
function ask(node: Node, line: string): string {
  const asking = client(node);
  asking.execute(line);
  return asking.output();
}

const persistence = (node: Node, field: string) =>
  new RegExp(`\\r\\n${field}:(.*)\\r\\n`).exec(ask(node, 'INFO persistence'))?.[1];

describe('SAVE', () => {
  it('replies when all earlier writes are on disk', () => {
    const node = bench.start();
    expect(ask(node, 'SET k v')).toBe('+OK\r\n');
    expect(Number(persistence(node, 'rdb_changes_since_last_save'))).toBeGreaterThan(0);
    const asking = client(node);
    asking.execute('SAVE');
    expect(asking.output()).toBe('');
    bench.pass();
    expect(asking.output()).toBe('+OK\r\n');
    expect(persistence(node, 'rdb_changes_since_last_save')).toBe('0');
  });

  it('returns an error if the disk is full', () => {
    const node = bench.start();
    ask(node, 'SET k v');
    bench.drive.isFull = true;
    const asking = client(node);
    asking.execute('SAVE');
    bench.pass();
    expect(asking.output()).toMatch(/^-MISCONF .*No space left on device\r\n$/);
  });
});

describe('BGSAVE', () => {
  it('is in progress until all writes are on disk, and LASTSAVE returns that time', () => {
    const node = bench.start();
    ask(node, 'SET k v');
    const before = ask(node, 'LASTSAVE');
    expect(ask(node, 'BGSAVE')).toBe('+Background saving started\r\n');
    expect(persistence(node, 'rdb_bgsave_in_progress')).toBe('1');
    expect(ask(node, 'BGSAVE')).toBe('-ERR Background save already in progress\r\n');
    expect(ask(node, 'SAVE')).toBe('-ERR Background save already in progress\r\n');
    bench.nodes.nowMs += 5_000;
    expect(ask(node, 'LASTSAVE')).toBe(before);
    bench.pass();
    expect(persistence(node, 'rdb_bgsave_in_progress')).toBe('0');
    expect(persistence(node, 'rdb_last_bgsave_status')).toBe('ok');
    expect(Number(ask(node, 'LASTSAVE').slice(1))).toBe(Number(before.slice(1)) + 5);
  });

  it('that fails is shown in INFO until one succeeds', () => {
    const node = bench.start();
    ask(node, 'SET k v');
    bench.drive.isFull = true;
    ask(node, 'BGSAVE');
    bench.pass();
    expect(persistence(node, 'rdb_last_bgsave_status')).toBe('err');
    bench.drive.isFull = false;
    bench.nodes.advance(2_000);
    bench.pass();
    ask(node, 'BGSAVE');
    bench.pass();
    expect(persistence(node, 'rdb_last_bgsave_status')).toBe('ok');
  });
});

describe('COTERIE BACKUP', () => {
  it('copies after a flush, runs one at a time, and replies when the backup is complete', () => {
    const node = bench.start();
    ask(node, 'SET k v');
    const asking = client(node);
    asking.execute('COTERIE BACKUP monday');
    expect(bench.asked).toEqual([]);
    bench.pass();
    expect(bench.asked).toEqual(['monday']);
    expect(persistence(node, 'rdb_changes_since_last_save')).toBe('0');
    expect(ask(node, 'COTERIE BACKUP tuesday')).toBe('-ERR a backup is in progress\r\n');
    expect(asking.output()).toBe('');
    bench.finish!({ path: '/b/monday/n1' });
    expect(asking.output()).toBe('$12\r\n/b/monday/n1\r\n');
    expect(bench.nodes.logged).toContain('n1: made a backup');

    const again = client(node);
    again.execute('COTERIE BACKUP monday');
    bench.pass();
    bench.finish!({ error: 'ERR Cannot back n1 up to monday: it exists' });
    expect(again.output()).toBe('-ERR Cannot back n1 up to monday: it exists\r\n');
  });

  it('is refused while the disk is full, because the backup would lack acknowledged writes', () => {
    const node = bench.start();
    ask(node, 'SET k v');
    bench.drive.isFull = true;
    const asking = client(node);
    asking.execute('COTERIE BACKUP monday');
    bench.pass();
    expect(asking.output()).toMatch(/^-MISCONF /);
    expect(bench.asked).toEqual([]);
  });

  it('names the shutdown if that cancels it', () => {
    const node = bench.start();
    const asking = client(node);
    asking.execute('COTERIE BACKUP monday');
    bench.pass();
    node.storage!.close(() => {});
    bench.finish!({ error: 'ERR Cannot use the disk: it is closed' });
    expect(asking.output()).toBe('-ERR this node is being stopped\r\n');
  });

  it('is refused before there is a cluster, and while the node is being stopped', () => {
    expect(ask(bench.start('n1', false), 'COTERIE BACKUP x')).toBe(
      '-ERR this node is not in a cluster yet, and has nothing to back up\r\n',
    );
    const other = new Bench();
    const node = other.start();
    node.storage!.close(() => {});
    expect(ask(node, 'COTERIE BACKUP x')).toBe('-ERR this node is being stopped\r\n');
  });
});

it('a node does not start from a backup, because keys that were deleted since would come back', () => {
  bench.start().storage!.close(() => {});
  bench.pass();
  bench.drive.backUp(bench.drive.store('n1').copy(), 'copy');
  const node = bench.start('copy');
  expect(node.storage!.problem).toMatchObject({ found: 'unusable', reason: expect.stringContaining('it is a backup') });
  expect(bench.start('n1').storage!.problem).toBeUndefined();
});
