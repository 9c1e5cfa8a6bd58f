import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { ConfigError } from '../../src/config/config.ts';
import { type KeyspaceConfig, problemOf } from '../../src/config/keyspace.ts';
import { parseConfig } from '../../src/config/parse-config.ts';
import type { ReplicaCount } from '../../src/lib/replica-count.ts';

const machine = { hostname: 'h', addresses: [] };

function parse(...keyspaces: object[]): readonly KeyspaceConfig[] | readonly string[] {
  return parseWith({}, keyspaces);
}

function parseWith(flags: Record<string, string>, keyspaces: object[]): readonly KeyspaceConfig[] | readonly string[] {
  const file = { name: 'c.yaml', text: stringify({ keyspaces }) };
  const config = parseConfig({ flags, env: {}, file, machine });
  return config instanceof ConfigError
    ? config.problems.map(line => line.replace(/^c\.yaml:\d+: /, ''))
    : config.keyspaces;
}

const eventual = { db: 0, name: 'a', policy: 'eventual' };

describe('a keyspace', () => {
  it('gets R and W from its policy unless they are set', () => {
    expect(parse(eventual, { db: 1, name: 'b', policy: 'quorum' })).toMatchObject([
      { replicas: 3, read: 'local-one', write: 'local-one' },
      { replicas: 3, read: 'quorum', write: 'quorum' },
    ]);
    expect(parse(eventual, { db: 2, name: 'm', policy: 'mirror' })[1]).toMatchObject({
      replicas: 'all',
      read: 'one',
      write: 'one',
    });
    expect(parse({ ...eventual, replicas: 5, read: 2, write: 'all' })).toMatchObject([
      { replicas: 5, read: 2, write: 'all' },
    ]);
  });

  it('acknowledges from disk, if there is one, what its policy promises not to lose', () => {
    const keyspaces = ['eventual', 'quorum', 'mirror', 'strong'].map((policy, db) => ({ db, name: policy, policy }));
    const durabilities = ['batched', 'sync', 'batched', 'sync'];
    expect(parseWith({ 'data-dir': '/d' }, keyspaces)).toMatchObject(durabilities.map(durability => ({ durability })));
    expect(parse(...keyspaces)).toMatchObject(keyspaces.map(() => ({ durability: 'none' })));
  });

  it('is sorted by database number', () => {
    const dbs = parse({ ...eventual, db: 3, name: 'c' }, eventual).map(keyspace => (keyspace as KeyspaceConfig).db);
    expect(dbs).toEqual([0, 3]);
  });

  it.each([
    [{ policy: 'mirror', replicas: 3 }, 'replicas: 3 is not possible with policy mirror; expected all'],
    [{ policy: 'mirror', read: 'quorum' }, 'read: quorum is not possible with policy mirror; expected one'],
    [{ policy: 'mirror', sloppy: 'yes' }, 'sloppy: yes is not possible with policy mirror; expected no'],
    [{ policy: 'strong', read: 'one' }, 'read: one is not possible with policy strong; expected quorum'],
    [{ policy: 'strong', sloppy: 'yes' }, 'sloppy: yes is not possible with policy strong; expected no'],
    [{ replicas: 'all' }, 'replicas: all needs policy: mirror; expected 1 to 7'],
    [
      { sloppy: 'yes', replicas: 1 },
      'sloppy: a deleted key could come back with 1 replica; expected no, or at least 2 replicas',
    ],
    [{ 'read-repair': 'never' }, 'read-repair: "never" is not allowed; expected async or blocking'],
    [{ replicas: 2, write: 3 }, 'write: 3 is more than the 2 replicas; expected at most 2'],
    [{ policy: 'strange' }, 'policy: "strange" is not allowed; expected eventual, quorum, mirror or strong'],
    [{ replicas: 9 }, 'replicas: 9 is not allowed; expected a whole number from 1 to 7, or all'],
  ])('with %j is refused', (change, problem) => {
    expect(parse({ ...eventual, ...change })).toEqual([`keyspaces[0].${problem}`]);
  });

  it('has a number and a name of its own', () => {
    expect(parse(eventual, eventual)).toEqual([
      'keyspaces[1].db: 0 is used twice; expected a different number',
      'keyspaces[1].name: "a" is used twice; expected a different name',
    ]);
  });
});

describe('policy: quorum', () => {
  it('refuses an R for which a read can miss an acknowledged write', () => {
    expect(parse({ db: 0, name: 'q', policy: 'quorum', read: 'one' })).toEqual([
      'keyspaces[0].read: a read from 1 of 3 replicas can miss a write to 2; expected quorum or all, or policy: eventual',
    ]);
  });

  it('refuses a W for which a write can miss an earlier one', () => {
    expect(parse({ db: 0, name: 'q', policy: 'quorum', read: 'all', write: 'one' })).toEqual([
      'keyspaces[0].write: a write to 1 of 2 replicas can miss an earlier write to 1; expected quorum or all, or policy: eventual',
    ]);
  });

  it('accepts local-quorum for reads and writes together only', () => {
    const quorum = { db: 0, name: 'q', policy: 'quorum' };
    const local = { read: 'local-quorum', write: 'local-quorum' };
    expect(parse({ ...quorum, ...local })).toMatchObject([local]);
    expect(parse({ ...quorum, write: 'local-quorum' })).toEqual([
      'keyspaces[0].read: a read at quorum can miss a write at local-quorum in another region; expected local-quorum for both or for neither',
    ]);
  });

  it('accepts exactly the R and W for which any two quorums have a replica in common, for every number of replicas', async () => {
    type Global = Exclude<ReplicaCount, `local-${string}`>;
    const level = fc.constantFrom<Global>('one', 'quorum', 'all', 1, 2, 3, 4, 5);
    const count = (of: Global, n: number) => {
      return of === 'one' ? 1 : of === 'all' ? n : of === 'quorum' ? Math.floor(n / 2) + 1 : Math.min(of, n);
    };
    /** All subsets of n replicas with `size` members, as bit sets. */
    const subsets = (n: number, size: number) => {
      return Array.from({ length: 2 ** n }, (_, set) => set).filter(
        set => set.toString(2).replaceAll('0', '').length === size,
      );
    };
    const meet = (as: number[], bs: number[]) => as.every(a => bs.every(b => (a & b) !== 0));
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 5 }), level, level, (replicas, read, write) => {
        fc.pre((typeof read !== 'number' || read <= replicas) && (typeof write !== 'number' || write <= replicas));
        const sizes = Array.from({ length: replicas }, (_, index) => index + 1);
        const safe = sizes.every(n => {
          const writes = subsets(n, count(write, n));
          return meet(subsets(n, count(read, n)), writes) && meet(writes, writes);
        });
        const rest = {
          session: false,
          sloppy: false,
          readRepair: 'async' as const,
          coordinator: 'any' as const,
          durability: 'none' as const,
          ttlMs: 0,
          maxMemoryBytes: 0,
        };
        const fault = problemOf(
          { db: 0, lastDb: 0, name: 'q', policy: 'quorum', replicas, read, write, ...rest },
          false,
        );
        expect(fault === undefined).toBe(safe);
      }),
    );
  });
});
