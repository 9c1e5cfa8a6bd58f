import { describe, expect, it, vi } from 'vitest';
import { Headroom } from '../../src/search/index/headroom.ts';
import { KeyDirectory } from '../../src/search/index/key-directory.ts';
import { KeyFeed } from '../../src/search/index/key-feed.ts';
import { LiveIndex } from '../../src/search/index/live-index.ts';
import { TermIndex } from '../../src/search/index/term-index.ts';
import { RecordStore } from '../../src/storage/record-store.ts';
import { applyOn, requestOf, transactionOf } from '../strong/test-machine.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { Dice } from './model.ts';
import { SearchReplica } from './replica.ts';
import { times } from './vector/model.ts';

function callsOf(object: object, method: string, action: () => void): number {
  const spy = vi.spyOn(object as Record<string, () => void>, method);
  action();
  const { length } = spy.mock.calls;
  spy.mockRestore();
  return length;
}

describe('FT.DROPINDEX DD of the only index', () => {
  const CREATE = 'FT.CREATE i PREFIX 1 d: FILTER !exists(@hidden) SCHEMA n AS number NUMERIC hidden TAG';

  function replicaWith(lines: readonly string[]): SearchReplica {
    const replica = new SearchReplica();
    applyOn(replica.machine, [transactionOf(...lines, CREATE)]);
    while (replica.machine.indexes.work(true));
    return replica;
  }

  it('visits no other key', () => {
    const replica = replicaWith([...times(500, i => `HSET other:${i} n 1`), 'HSET d:1 n 1', 'HSET d:2 n text']);
    expect(callsOf(RecordStore.prototype, 'scan', () => replica.ask('FT.DROPINDEX i DD'))).toBe(0);
    expect([replica.ask('DBSIZE'), replica.ask('EXISTS d:1')]).toEqual([501, 0]);
  });

  it('gets every key with its prefix and type from the index, also while that lags', SLOW, () => {
    const [replica, dice] = [replicaWith([]), new Dice(1)];
    const { index } = replica.machine.indexes.find(0, 'i')!;
    const key = (): string => `d:${dice.below(400)}`;
    const write = (): string =>
      dice.pick([
        `HSET ${key()} n ${dice.pick(['1', 'text'])}`,
        `HSET ${key()} hidden yes`,
        `HDEL ${key()} hidden`,
        `PEXPIRE ${key()} 1`,
        `RENAME ${key()} ${key()}`,
        `DEL ${key()}`,
        `SET ${key()} x`,
      ]);
    for (let round = 0; round < 40; round++) {
      index.readers = round % 8 < 4 ? 0 : 1;
      applyOn(replica.machine, [transactionOf(...times(200, write))], { nowMs: 1_000 + 2 * round });
      const covered = new Set(index.coveredKeys(1_000));
      const [, hashes] = replica.ask('SCAN 0 TYPE hash COUNT 10000') as [string, string[]];
      expect(hashes.length).toBeGreaterThan(10);
      expect(hashes.filter(name => !covered.has(name))).toEqual([]);
    }
  });

  it('scans if the index has rejected too many keys to list them', SLOW, () => {
    const replica = replicaWith([...times(1_001, i => `HSET d:${i} hidden yes`), 'HSET d:x n 1']);
    expect(callsOf(RecordStore.prototype, 'scan', () => replica.ask('FT.DROPINDEX i DD'))).toBeGreaterThan(0);
    expect(replica.ask('DBSIZE')).toBe(1_001);
  });
});

describe('With an index for each tenant', () => {
  const KEYS = 2_000;
  const create = (tenant: number): string => `FT.CREATE t${tenant} PREFIX 2 t${tenant}: t${tenant}:1 SCHEMA n NUMERIC`;
  const count = (tenant: number): string => `FT.SEARCH t${tenant} * LIMIT 0 0`;
  const scansOf = (action: () => void): number => callsOf(RecordStore.prototype, 'scan', action);

  function run({ machine }: SearchReplica, lines: readonly string[]): void {
    applyOn(machine, [transactionOf(...lines)]);
    while (machine.indexes.work(true));
  }

  function tenants(indexes: number, headroom = () => Headroom.UNLIMITED): SearchReplica {
    const replica = new SearchReplica([], { headroom });
    run(
      replica,
      times(KEYS, i => `HSET t${i % 50}:${i} n ${i}`),
    );
    run(replica, times(indexes, create));
    return replica;
  }

  it('all share one scan, also those that join it late', () => {
    const replica = tenants(0);
    const scans = scansOf(() => {
      applyOn(replica.machine, [transactionOf(...times(49, create))]);
      replica.machine.indexes.work(true);
      expect(replica.machine.indexes.isBuilding).toBe(true);
      run(replica, [create(49)]);
    });
    expect(scans).toBeLessThan(2 * KEYS);
    expect(times(50, i => replica.ask(count(i)))).toEqual(Array(50).fill([40]));
  });

  it('a transaction builds only the one that it searches', () => {
    const replica = tenants(0);
    expect(applyOn(replica.machine, [transactionOf(create(0), create(1), count(1))])[0]).toContain(':40');
    expect(replica.machine.indexes.find(0, 't0')!.index.content.documents.size).toBe(0);
  });

  it('creating and dropping one visits no other key, and encodes no other definition', SLOW, () => {
    const replica = tenants(49);
    const cycle = (): void => run(replica, [create(49), count(49), 'FT.DROPINDEX t49 DD']);
    expect(scansOf(cycle)).toBe(0);
    expect(replica.ask('DBSIZE')).toBe(KEYS - 40);
    expect(callsOf(JSON, 'stringify', cycle)).toBeLessThan(10);
  });

  it('a build goes on when the directory yields its memory', () => {
    let headroom = Headroom.UNLIMITED;
    const replica = tenants(10, () => headroom);
    const { machine } = replica;
    applyOn(machine, [requestOf(create(49))]);
    const before = machine.databases.usedBytes;
    headroom = new Headroom(100, 90);
    machine.indexes.compact();
    expect(machine.databases.usedBytes).toBeLessThan(before - 8 * KEYS);
    run(replica, []);
    expect(replica.ask(count(49))).toEqual([40]);
  });

  describe('replicas with and without a directory delete alike', () => {
    function digestOfRandomCommands(): number {
      const [replica, dice] = [tenants(20), new Dice(1)];
      for (let round = 0; round < 20; round++) {
        const key = (): string => `t${round + dice.below(2)}:${dice.below(20)}`;
        const write = (): string =>
          dice.pick([
            `HSET ${key()} n 1`,
            `SET ${key()} x`,
            `DEL ${key()}`,
            `RENAME ${key()} ${key()}`,
            `JSON.SET ${key()} $ 1`,
          ]);
        run(replica, [...times(50, write), `FT.DROPINDEX t${round} DD`]);
      }
      return replica.machine.replica.header.digest;
    }

    function doAgree(): boolean {
      const digest = digestOfRandomCommands();
      plant(KeyFeed.prototype, 'directory', { get: () => undefined });
      if (digestOfRandomCommands() !== digest) return false;
      plant(LiveIndex.prototype, 'coveredKeys', { value: () => undefined });
      return digestOfRandomCommands() === digest;
    }

    it('after random commands', SLOW, () => expect(doAgree()).toBe(true));

    it('unless it misses keys', SLOW, () => {
      plant(KeyDirectory.prototype, 'set', { value: () => {} });
      expect(doAgree()).toBe(false);
    });
  });
});

describe('A change at the end of a document', () => {
  const SCHEMA =
    'ON JSON SCHEMA $.a AS a TEXT $.m[*] AS m TEXT WEIGHT 0.1 INDEXEMPTY $.z[*] AS z TEXT WEIGHT 3 $.m[*] AS g TAG';

  it('touches only its own terms', () => {
    const replica = new SearchReplica([`FT.CREATE i ${SCHEMA}`]);
    replica.ask(['JSON.SET', 'd', '$', JSON.stringify({ a: 'title', m: times(500, i => `common w${i}`), z: ['end'] })]);
    const { pace } = replica.machine.indexes.find(0, 'i')!.index.content;
    const wholeNs = pace.totalNs;
    expect(callsOf(TermIndex.prototype, 'add', () => replica.ask(`JSON.ARRAPPEND d $.m '"common news"'`))).toBeLessThan(
      8,
    );
    expect(pace.totalNs - wholeNs).toBeLessThan(0.6 * wholeNs);
    expect(replica.find('"common news"')).toBe('d');
  });

  it.for([1, 2, 3])('leaves the postings and statistics of a new index, with seed %i', SLOW, seed => {
    const dice = new Dice(seed);
    const replica = new SearchReplica([`FT.CREATE i ${SCHEMA}`, `JSON.SET d $ '{"a":"x","m":[],"z":[]}'`]);
    const words = (): string => times(dice.below(5), () => dice.pick(['run', 'running', 'the', 'x', 'y'])).join(' ');
    const contentOf = (name: string): unknown => {
      const tags = replica.ask(`FT.TAGVALS ${name} g`);
      const { text } = replica.machine.indexes.find(0, name)!.index.content;
      const postings = Array.from(text.terms.terms(''), ([term, id]) => [
        term,
        text.terms.payloadOf(id, 0)!.toString('hex'),
      ]);
      return [tags, postings, text.totalLength, text.columns.map(column => column.get(0))];
    };
    for (let round = 0; round < 150; round++) {
      const [path, value] = [dice.pick(['$.m', '$.m', '$.z']), `'"${words()}"'`];
      const append = `ARRAPPEND d ${path} ${value}`;
      const others = [`ARRPOP d ${path}`, `ARRPOP d ${path} 0`, `SET d ${path}[-1] ${value}`, `SET d $.a ${value}`];
      replica.ask(`JSON.${dice.below(2) ? append : dice.pick(others)}`);
      replica.ask(`FT.CREATE new ${SCHEMA}`);
      expect(contentOf('i')).toEqual(contentOf('new'));
      replica.ask('FT.DROPINDEX new');
    }
  });
});
