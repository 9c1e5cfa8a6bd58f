import { describe, expect, it } from 'vitest';
import { Hints } from '../../../src/dynamo/hinted-handoff/hints.ts';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import type { Disk } from '../../../src/lib/ports/disk.ts';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { UNLIMITED_SPACE } from '../../../src/lib/ports/space-account.ts';
import { randomBelow } from '../../../src/lib/random.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import type { NodeOptions } from '../../../src/node/options/node-options.ts';
import { StoreRepair } from '../../../src/node/persistence/store-repair.ts';
import { SimulatedDisk } from '../../../src/sim/disk/simulated-disk.ts';
import { SimulatedStore, type StoredEntry } from '../../../src/sim/disk/simulated-store.ts';
import { RecordStore } from '../../../src/storage/record-store.ts';
import { PageTable } from '../../../src/types/collections/pages/page-table.ts';
import { EVENTUAL, MIRROR, SLOPPY } from '../../dynamo/test-network.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { LinkedNodes } from '../linked-nodes.ts';
import { STORE } from '../test-nodes.ts';

const DAMAGED = 'n1: the data directory is damaged: writing it again from memory. Check the disk';
const REPAIRED = 'n1: repaired the data directory';

const onDisk = (policy: KeyspacePolicy): KeyspacePolicy => ({ ...policy, durability: 'sync' });
const KEYSPACES = [EVENTUAL, MIRROR, { ...STRONG, lastDb: 4, shards: 2 }].map(onDisk);
const STRONG_DBS = [3, 4];
const DBS = [0, 2, ...STRONG_DBS];
const KEYS = 12;

type Entries = Map<string, StoredEntry>;

/** The first node's disk can be damaged, and is compared with a twin that gets the same writes but no damage. */
class DamagedNodes extends LinkedNodes {
  declare disk: SimulatedDisk;
  readonly random = new SeededRandom(1);
  #entries: Entries | undefined;
  #twin: SimulatedStore | undefined;

  constructor(options: Partial<NodeOptions> = {}, count = 1) {
    super({ keyspaces: KEYSPACES, ...options }, undefined, count);
    const { apply } = SimulatedStore.prototype;
    const twinOf = (store: SimulatedStore) => (store.entries === this.#entries ? this.#twin : undefined);
    plant(SimulatedStore.prototype, 'apply', {
      value(this: SimulatedStore, ...args: Parameters<typeof apply>) {
        for (const store of [this, twinOf(this)]) if (store !== undefined) apply.apply(store, args);
      },
    });
  }

  override diskOf(name: string): Disk {
    const disk = super.diskOf(name);
    if (name === 'n1') this.disk = disk as SimulatedDisk;
    return disk;
  }

  /** Loses half of the entries, and brings back those in `older` that have been deleted or changed since. */
  damage(older: Entries = new Map()): void {
    this.disk.findDamage(`damage at ${this.nowMs}`, entries => {
      this.#entries = entries;
      if (this.#twin === undefined) {
        this.#twin = new SimulatedStore(0);
        for (const [key, entry] of entries) this.#twin.entries.set(key, entry);
      }
      for (const [key, entry] of older) entries.set(key, entry);
      for (const key of [...entries.keys()]) if (randomBelow(this.random, 2) === 0) entries.delete(key);
    });
  }

  awaitRepair(meanwhile = (): void => {}): void {
    this.advanceUntil(() => {
      if (this.disk.damage !== undefined) meanwhile();
      return this.disk.damage === undefined;
    });
  }

  /** The tables in which the disk differs from its twin. */
  get differingTables(): readonly number[] {
    const [own, twin] = [this.#entries!, this.#twin!.entries];
    const isSame = (key: string) =>
      own.has(key) && twin.has(key) && Buffer.compare(own.get(key)!.value, twin.get(key)!.value) === 0;
    return tablesOf([...own.keys(), ...twin.keys()].filter(key => !isSame(key)));
  }

  get tables(): readonly number[] {
    return tablesOf([...this.#entries!.keys()]);
  }

  /** @returns the entries that the first node has started with. */
  restart(): Entries {
    this.crash('n1');
    const { entries } = this.drives.get('n1')!.store(STORE).copy();
    this.start('n1');
    this.advance(500);
    this.connect('n1');
    this.advance(1_000);
    return entries;
  }

  /** Random changes of values of all types, some of which have pages of their own. */
  write(count: number): void {
    const client = this.client('n1');
    const below = (limit: number): number => randomBelow(this.random, limit);
    for (let i = 0; i < count; i++) {
      const [db, n, text] = [
        DBS[below(DBS.length)]!,
        below(KEYS),
        `${below(1e6)}`.padEnd([9, 600, 2_000][below(3)]!, 'x'),
      ];
      const common = [
        `SET s${n} ${text} EX ${9_000 + n}`,
        `INCR i${n}`,
        `HSET h${n % 2} f${n} ${text}`,
        `SADD m${n % 2} ${n}`,
        `ZADD z${n % 2} ${below(99)} ${n}`,
        `HDEL h${n % 2} f${n}`,
        `DEL ${'sihmzlxjb'[below(9)]}${n}`,
      ];
      const strong = [`RPUSH l${n % 2} ${text}`, `XADD x0 * f ${text}`, `JSON.SET j${n} $ [${n}]`, `BF.ADD b0 ${n}`];
      const lines = STRONG_DBS.includes(db) ? [...common, ...strong] : common;
      expect(client.pipeline([`SELECT ${db}`, lines[below(lines.length)]!])).not.toMatch(/(^|\s)-[A-Z]/);
    }
  }

  /** What clients can read. */
  get data(): readonly unknown[] {
    const client = this.client('n1');
    const keys = Array.from({ length: KEYS }, (_, n) => n);
    const common = keys.flatMap(n => [`MGET s${n}`, `PEXPIRETIME s${n}`, `GET i${n}`, `HGET h${n % 2} f${n}`]);
    const collections = [0, 1].flatMap(n => [`SCARD m${n}`, `ZRANGE z${n} 0 -1 WITHSCORES`]);
    const strong = [
      'LRANGE large 0 -1',
      'LRANGE l0 0 -1',
      'LRANGE l1 0 -1',
      'XRANGE x0 - +',
      'BF.CARD b0',
      ...keys.map(n => `JSON.GET j${n}`),
    ];
    const lines = DBS.flatMap(db => [`SELECT ${db}`, 'DBSIZE', ...common, ...collections, ...(db < 3 ? [] : strong)]);
    return [...lines, `EVALSHA ${this.sha} 0`, 'FCALL f 0', 'ACL GETUSER ann'].map(line => client.call(line));
  }

  sha = '';

  /** @returns an earlier state of the disk. */
  fill(): Entries {
    this.write(40);
    const older = this.restart();
    // No later write happens to repair these.
    const untouched = Array.from({ length: KEYS }, (_, n) => `SET untouched${n} 1`);
    const client = this.client('n1', 'FLUSHDB', ...untouched, 'ACL SETUSER ann on >secret', 'SELECT 3');
    this.sha = /[0-9a-f]{40}/.exec(client.call('SCRIPT LOAD "return 7"'))![0];
    client.call(`FUNCTION LOAD "#!lua name=lib\\nredis.register_function('f', function() return 8 end)"`);
    for (const key of ['large', 'another']) client.call(`RPUSH ${key} ${'element '.repeat(2_000)}`);
    this.write(120);
    return older;
  }
}

function tablesOf(keys: readonly string[]): readonly number[] {
  return [...new Set(keys.map(key => key.charCodeAt(0)))].sort((a, b) => a - b);
}

/** Lets the repair put only a few entries at each tick, so that writes come between them. */
function slowDown(nodes: DamagedNodes, entriesPerTick = 15): void {
  const { take } = StoreRepair.prototype;
  let [tickMs, count] = [0, 0];
  plant(StoreRepair.prototype, 'take', {
    value(this: StoreRepair, bytes: number) {
      if (tickMs !== nodes.nowMs) [tickMs, count] = [nodes.nowMs, 0];
      return count++ < entriesPerTick && take.call(this, bytes);
    },
  });
}

function repairedUnderWrites(): DamagedNodes {
  const nodes = new DamagedNodes();
  const older = nodes.fill();
  slowDown(nodes);
  nodes.damage(older);
  nodes.awaitRepair(() => nodes.write(1));
  return nodes;
}

describe('A node that finds its store damaged', () => {
  it('writes it again while clients write, and then restarts with exactly its data', () => {
    const nodes = repairedUnderWrites();
    expect(nodes.differingTables).toEqual([]);
    const { node, group, record, strongLog, strongPage, mirrorRecord, flush, shard } = DiskTable;
    expect(nodes.tables).toEqual(
      expect.arrayContaining([node, group, record, strongLog, strongPage, mirrorRecord, flush, shard]),
    );
    expect(nodes.logged.filter(line => line.includes('data directory')).slice(-2)).toEqual([DAMAGED, REPAIRED]);
    const { data } = nodes;
    expect(data.slice(-3)).toEqual([':7', ':8', expect.stringContaining('passwords')]);
    nodes.restart();
    expect(nodes.data).toEqual(data);
  });

  it.each([
    ['records', RecordStore.prototype, 'rewrite', () => [], DiskTable.record],
    ['pages', PageTable.prototype, 'touch', () => {}, DiskTable.strongPage],
  ])('is caught if it leaves out %s', SLOW, (_, prototype, method, value, table) => {
    plant(prototype, method, { value });
    expect(repairedUnderWrites().differingTables).toContain(table);
  });

  it('starts over after more damage, and survives a flush of all keys', SLOW, () => {
    const nodes = new DamagedNodes();
    const older = nodes.fill();
    slowDown(nodes);
    nodes.damage(older);
    let step = 0;
    nodes.awaitRepair(() => {
      if (++step === 5) nodes.damage(older);
      if (step % 4 === 0) nodes.client('n1', `SELECT ${DBS[(step / 4) % 3]}`, 'FLUSHDB');
      nodes.write(1);
    });
    expect([nodes.differingTables, nodes.logged.filter(line => line === DAMAGED).length]).toEqual([[], 1]);
    const { data } = nodes;
    nodes.restart();
    expect(nodes.data).toEqual(data);
  });

  it('waits for space, and starts over if the disk refuses the result', () => {
    const nodes = new DamagedNodes();
    nodes.write(10);
    nodes.disk.space = { ...UNLIMITED_SPACE, fits: () => false };
    nodes.damage();
    nodes.advance(3_000);
    expect(nodes.logged.slice(-2)).toEqual([DAMAGED, 'n1: the repair of the data directory waits for free disk space']);
    nodes.disk.space = UNLIMITED_SPACE;
    nodes.disk.endRewrite = (_, done) => {
      nodes.disk.endRewrite = SimulatedDisk.prototype.endRewrite;
      done({ kind: 'full', message: 'no space' });
    };
    nodes.awaitRepair();
    expect(nodes.logged.slice(-2)).toEqual([expect.stringContaining('will start over'), REPAIRED]);
    expect(nodes.differingTables).toEqual([]);
  });

  it('needs no more space than its largest value takes', () => {
    const nodes = new DamagedNodes();
    nodes.client('n1', `SET large ${'v'.repeat(300_000)}`);
    nodes.disk.space = { ...UNLIMITED_SPACE, fits: bytes => bytes < 310_000 };
    nodes.damage();
    nodes.awaitRepair();
    expect(nodes.differingTables).toEqual([]);
  });

  it('has lost nothing more after a crash in the middle, and reports the damage', SLOW, () => {
    const nodes = new DamagedNodes({ disk: { flushIntervalMs: 100, maxPendingBytes: 1 << 28, salvages: true } });
    nodes.fill();
    const { data } = nodes;
    slowDown(nodes, 3);
    for (const ms of [200, 1_000]) {
      nodes.disk.findDamage('a table is damaged', () => {});
      nodes.advance(ms);
      nodes.restart();
      expect([nodes.disk.lost, ...nodes.data]).toEqual(['a table is damaged', ...data]);
    }
  });

  it('keeps the data of a keyspace that is not configured', () => {
    const keyspaces = KEYSPACES.slice(0, 2);
    const nodes = new DamagedNodes({ keyspaces });
    nodes.client('n1', 'SELECT 2', 'SET kept 1');
    const mirror = keyspaces.pop()!;
    nodes.restart();
    nodes.disk.findDamage('a table is damaged', () => {});
    nodes.awaitRepair();
    keyspaces.push(mirror);
    nodes.restart();
    expect(nodes.client('n1', 'SELECT 2').call('GET kept')).toBe('$1 1');
  });

  it('does not start if it finds the damage while it loads', () => {
    const nodes = new DamagedNodes();
    nodes.crash('n1');
    nodes.start('n1');
    nodes.disk.findDamage('a table is damaged', () => {});
    nodes.advance(500);
    expect(nodes.node('n1').storage!.problem?.reason).toBe('a table is damaged');
  });
});

describe('A member of a cluster that finds its store damaged', () => {
  /** n1 holds hints and fallback records for n3, and has conflicts. */
  function afterPartition(): DamagedNodes {
    const sloppy = onDisk({ ...SLOPPY, db: 5, replicas: 2 });
    const nodes = new DamagedNodes({ keyspaces: [...KEYSPACES, sloppy] }, 3);
    nodes.disconnect('n1');
    for (const name of ['n1', 'n2']) nodes.client(name, `SET both ${name}`, `HSET fields f ${name}`);
    nodes.connect('n1');
    nodes.advance(3_000);
    nodes.crash('n3');
    nodes.advance(15_000);
    nodes.write(30);
    nodes.client('n1', 'SELECT 5', ...Array.from({ length: 30 }, (_, i) => `SET k${i} v`));
    slowDown(nodes);
    nodes.damage();
    nodes.awaitRepair(() => nodes.write(1));
    return nodes;
  }

  it('stays, and also writes its hints, fallback records and conflicts again', SLOW, () => {
    const nodes = afterPartition();
    expect([nodes.differingTables, nodes.node('n1').storage!.lostBecause]).toEqual([[], undefined]);
    const { hint, fallbackRecord, conflict } = DiskTable;
    expect(nodes.tables).toEqual(expect.arrayContaining([hint, fallbackRecord, conflict]));
  });

  it('is caught if it leaves out hints', SLOW, () => {
    plant(Hints.prototype, 'rewrite', { value: () => [] });
    expect(afterPartition().differingTables).toEqual([DiskTable.hint]);
  });
});
