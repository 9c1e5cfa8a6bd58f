// @module-tag slow

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { DiskTable } from '../../../src/lib/ports/disk-tables.ts';
import { CACHES_KEY } from '../../../src/node/persistence/node-table.ts';
import { CHECKPOINT_KEY } from '../../../src/protocol/redis/key-limits.ts';
import { backupMaker, flipIn } from '../../tools/backup/backups.ts';
import { coterie } from '../coterie-process.ts';
import { FakeCluster, fields } from '../fake-cluster.ts';

const FAR_MS = Date.now() + 3_600_000;
const VALUES = Array.from({ length: 1_200 }, (_, i) => ({ db: 1, key: `k${i}`, stamp: 1, value: `<${i}>` }));

const maker = backupMaker();
let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start();
});

const restore = (...from: readonly string[]) => coterie(['restore', '-p', cluster.port, '--from', ...from]);

it('sets the newest version of each key, with its expiry, in its keyspace, and reports the count', async () => {
  const one = await maker.make([
    { db: 0, key: 'a', stamp: 1, value: 'old' },
    { db: 0, key: '\0\xff\r\n', stamp: 1, value: '\xfe\0' },
    { db: 1, key: 'soon', stamp: 1, value: 'x', expiryAtMs: FAR_MS },
    { db: 1, key: 'expired', stamp: 1, value: 'x', expiryAtMs: 1 },
    { db: 1, key: 'persisted', stamp: 1, value: 'x', expiryAtMs: 0 },
  ]);
  const two = await maker.make([
    { db: 0, key: 'a', stamp: 2, value: 'new' },
    { db: 0, key: 'deleted', stamp: 2 },
  ]);
  expect(await restore(one, two)).toEqual({
    status: 0,
    stderr: '',
    stdout: 'keyspace 0 (eventual): 2 keys\nkeyspace 1 (quorum): 2 keys\nleft out: 1 deleted, 1 expired\n',
  });
  expect(Object.fromEntries(cluster.held)).toEqual({
    '0/a': ['new'],
    '0/\0\xff\r\n': ['\xfe\0'],
    '1/soon': ['x', 'PXAT', String(FAR_MS)],
    '1/persisted': ['x'],
  });
});

it('accepts --from more than once, and authenticates', async () => {
  const paths = [
    await maker.make([{ db: 0, key: 'a', stamp: 1, value: 'x' }]),
    await maker.make([{ db: 0, key: 'b', stamp: 1, value: 'y' }]),
  ] as const;
  const args = ['restore', '--from', paths[0], '--from', paths[1], '-p', cluster.port];
  expect((await coterie(args, { COTERIE_PASSWORD: 'secret' })).status).toBe(0);
  expect([...cluster.held.keys()].sort()).toEqual(['0/a', '0/b']);
  expect(cluster.requests[0]).toEqual(['AUTH', 'secret']);
});

it('warns of the members whose backups are missing, by the latest topology, and restores the others', async () => {
  maker.keyspaces = [{ db: 0, lastDb: 0, isStrong: false, replicas: 3 }];
  maker.origin = { ...maker.origin, members: ['n1', 'n2', 'gone'] };
  const older = await maker.make([{ db: 0, key: 'a', stamp: 1, value: 'x' }]);
  maker.origin = { ...maker.origin, name: 'n3', members: ['n1', 'n2', 'n3', 'n4'], epoch: 9 };
  const { status, stderr } = await restore(older, await maker.make([]));
  expect([status, [...cluster.held.keys()]]).toEqual([0, ['0/a']]);
  expect(stderr).toMatch(/^coterie: warning: --from has no backup of n2, n4; .*\n$/);
});

it.each([
  [[{ db: 0, lastDb: 0, isStrong: false, replicas: 1 }], /lack \d{4} slots of keyspace 0: add those of n2\n$/],
  [[{ db: 3, lastDb: 3, isStrong: true, replicas: 3 }], /lack 16384 slots of keyspace 3: add those of n2\n$/],
  [undefined, /too old to say which: add those of n2\n$/],
])('restores the rest with status 1 if some slots may have no backup: %j', async (keyspaces, line) => {
  maker.keyspaces = keyspaces;
  maker.origin = { ...maker.origin, members: ['n1', 'n2'] };
  const { status, stderr } = await restore(await maker.make([{ db: 0, key: 'a', stamp: 1, value: 'x' }]));
  expect([status, stderr, [...cluster.held.keys()]]).toEqual([1, expect.stringMatching(line), ['0/a']]);
});

it.each([
  [{ db: 0, lastDb: 0, isStrong: false, replicas: 3 }, ['n1', 'n2'], 'add those of n2'],
  [{ db: 0, lastDb: 0, isStrong: false, replicas: 'all' }, ['n1', 'n2'], 'add those of n2'],
  [{ db: 3, lastDb: 3, isStrong: true, replicas: 3 }, ['n1', 'n2'], 'add those of n2'],
  [{ db: 0, lastDb: 0, isStrong: false, replicas: 3 }, ['n1'], 'their nodes were still rebuilding'],
] as const)(
  'does not count a node that was rebuilding as a source of %j among %j',
  async (keyspace, members, advice) => {
    maker.keyspaces = [keyspace];
    maker.origin = { ...maker.origin, members: [...members], applied: 0 };
    maker.isRebuilding = true;
    const backup = await maker.make([{ db: 0, key: 'a', stamp: 1, value: 'x' }], undefined, {}, () => {});
    const { status, stderr } = await restore(backup);
    const line = expect.stringContaining(`lack 16384 slots of keyspace ${keyspace.db}: ${advice}`);
    expect([status, stderr, [...cluster.held.keys()]]).toEqual([1, line, ['0/a']]);
  },
);

describe('a selection', () => {
  const restoreOnly = async (...flags: readonly string[]) => {
    const live = ['cart:1', 'user:1', 'other'].map(key => ({ db: 0, key, stamp: 1, value: 'x' }));
    return restore(await maker.make([...live, { db: 0, key: 'deleted', stamp: 1 }]), ...flags);
  };

  it('has the keys of every --match, and warns of one that matches none', async () => {
    const flags = ['cart:*', 'usr:*', 'user:*', '*:1'].flatMap(pattern => ['--match', pattern]);
    expect(await restoreOnly(...flags)).toEqual({
      status: 0,
      stdout: 'keyspace 0 (eventual): 2 keys\nleft out: 0 deleted, 0 expired\n',
      stderr: 'coterie: warning: no key to restore matches "usr:*"\n',
    });
    expect([...cluster.held.keys()].sort()).toEqual(['0/cart:1', '0/user:1']);
  });

  it.for<[string, number, string]>([
    ['--match deleted', 0, 'warning: no key to restore matches "deleted"'],
    ['--db 1 --match cart:*', 0, 'warning: no key to restore in database 1 matches "cart:*"'],
    ['--db 1', 0, 'warning: there is no key to restore in database 1'],
    ['--db 0 --to-db 7', 1, '--to-db: the cluster has no database 7; it has 0, 1'],
    ['--to-db 1', 2, '--to-db needs --db, the database whose keys it gets'],
    ['--only-missing --overwrite', 2, "option '--only-missing' cannot be used with option '--overwrite'"],
  ])('by %s sets nothing, and says why', async ([flags, status, line]) => {
    expect(await restoreOnly(...flags.split(' '))).toMatchObject({ status, stderr: `coterie: ${line}\n` });
    expect(cluster.held.size).toBe(0);
  });

  it('with --only-missing is refused by nodes that run no scripts', async () => {
    cluster.answer = ([command]) => (command === 'EVAL' ? '-ERR not upgraded\r\n' : undefined);
    expect(await restoreOnly('--only-missing')).toMatchObject({
      status: 1,
      stderr: `coterie: --only-missing needs scripts, but 127.0.0.1:${cluster.port} replied ERR not upgraded\n`,
    });
    expect(cluster.held.size).toBe(0);
  });

  it('with --only-missing is refused if each of two regions has a first owner', async () => {
    cluster.keyspaces = [fields({ db: '0', name: 'quorum', coordinator: 'first' })];
    cluster.nodes = ['east', 'west'].map(region => fields({ name: region, region }));
    expect((await restoreOnly('--only-missing')).stderr).toContain('several nodes decide the writes to database 0');
  });
});

describe('a strong keyspace', () => {
  const withKeys = (...names: readonly string[]) =>
    maker.make([], undefined, {}, ({ dataset }) => {
      for (const name of names) dataset.put(Buffer.from(name), Buffer.from('x'), 0);
    });

  beforeEach(() => {
    cluster.keyspaces = [fields({ db: '3', name: 'strong', policy: 'strong' })];
  });

  it('comes from its latest generation, although an earlier one has applied more', async () => {
    maker.origin = { ...maker.origin, applied: 900 };
    const replaced = await withKeys('old');
    maker.origin = { ...maker.origin, applied: 20, generation: { number: 2, by: 'n1.00' } };
    await restore(replaced, await withKeys('new'));
    expect([...cluster.held.keys()]).toEqual(['3/new']);
  });

  it('whose state is damaged is reported, as is a damaged FLUSHDB', async () => {
    maker.origin = { ...maker.origin, generation: { number: 2, by: 'generation.00' } };
    const path = await maker.make([], undefined, { 1: 5 }, () => {});
    for (const text of ['generation.00', 'n1.00']) flipIn(path, text);
    const { status, stderr } = await restore(path);
    expect(stderr).toContain(`${path} is damaged: its copy of keyspace 3 cannot be read`);
    expect(stderr).toContain(`${path} is damaged: the last FLUSHDB of keyspace 1 is unknown`);
    expect(status).toBe(1);
  });

  it('with an unfinished import gets the checkpoint last, and is reported', async () => {
    const { status, stderr } = await restore(await withKeys(`${CHECKPOINT_KEY}`, ...VALUES.map(({ key }) => key)));
    expect([status, cluster.held.size, [...cluster.held.keys()].at(-1)]).toEqual([1, 1_201, `3/${CHECKPOINT_KEY}`]);
    expect(stderr).toMatch(/during an import into database 3, .* import --finish\n$/);
  });

  it('that evicts is not claimed to have all keys', async () => {
    cluster.keyspaces = [fields({ db: '3', name: 'cache', policy: 'strong', 'maxmemory-policy': 'allkeys-lru' })];
    expect((await restore(await withKeys('a'))).stdout).toContain('(cache): 1 keys, except what it has evicted');
  });
});

describe('an error', () => {
  it('aborts the restore, with one line that reports its progress', async () => {
    let sets = 0;
    cluster.answer = ([command]) =>
      command === 'SET' && ++sets > 700 ? "-OOM command not allowed when used memory > 'maxmemory'.\r\n" : undefined;
    const { status, stdout, stderr } = await restore(await maker.make(VALUES));
    expect({ status, stdout }).toEqual({ status: 1, stdout: '' });
    expect(stderr).toBe(
      `coterie: 127.0.0.1:${cluster.port} replied OOM command not allowed when used memory > 'maxmemory'.; ` +
        'restored before that: keyspace 1 (quorum): 700 keys\n',
    );
  });

  it('that is transient is retried, for the rejected commands only', async () => {
    const refused = new Set<string>();
    cluster.answer = ([command, key]) => {
      if (command !== 'SET' || refused.has(key!) || Number(key!.slice(1)) % 400 !== 0) return undefined;
      refused.add(key!);
      return '-UNAVAILABLE 1 of 2 replicas acknowledged in 500 ms\r\n';
    };
    const { status, stdout } = await restore(await maker.make(VALUES));
    expect({ status, stdout }).toEqual({
      status: 0,
      stdout: 'keyspace 1 (quorum): 1200 keys\nleft out: 0 deleted, 0 expired\n',
    });
    expect([...refused].sort()).toEqual(['k0', 'k400', 'k800']);
    expect(cluster.requests.filter(([command]) => command === 'SET')).toHaveLength(1_203);
  });

  it('from a node that disconnects is reported in one line', async () => {
    cluster.answer = ([command]) => {
      if (command === 'SET') cluster.hangUp();
      return undefined;
    };
    const { status, stderr } = await restore(await maker.make(VALUES));
    expect(status).toBe(1);
    expect(stderr).toMatch(/^coterie: 127\.0\.0\.1:\d+ stopped responding: .*; restored before that: .* 0 keys\n$/);
  });
});

describe('before anything is set', () => {
  it.each([
    ['has keys in keyspace 5, which the cluster does not have; it has 0, 1', async () => [await oneOf(5)]],
    ['are from different clusters: restore one after the other', async () => [await oneOf(0), await oneOf(0, 'b')]],
    ['is not a backup: no such directory', async () => [await oneOf(0), '/nowhere']],
    ['is not a backup: it was not created by COTERIE BACKUP', async () => [maker.root]],
  ])('a backup that %s is refused', async (sentence, paths) => {
    const { status, stdout, stderr } = await restore(...(await paths()));
    expect({ status, stdout }).toEqual({ status: 1, stdout: '' });
    expect(stderr).toMatch(/^coterie: .*\n$/);
    expect(stderr).toContain(sentence);
    expect(cluster.held.size).toBe(0);
  });

  it.each([
    ['-NOAUTH Authentication required.\r\n', 'NOAUTH Authentication required.'],
    ['+PONG\r\n', 'the reply to COTERIE KEYSPACES is not a list'],
    ['*1\r\n:1\r\n', 'the reply to COTERIE KEYSPACES is not a list of keyspaces'],
  ])('a server that replies %j is rejected', async (answer, sentence) => {
    cluster.answer = () => answer;
    const { status, stderr } = await restore(await oneOf(0));
    expect({ status, stderr }).toEqual({
      status: 1,
      stderr: `coterie: 127.0.0.1:${cluster.port} does not respond as a Coterie node: ${sentence}\n`,
    });
  });

  it('--from is required', async () => {
    const { status, stderr } = await coterie(['restore']);
    expect(status).toBe(2);
    expect(stderr).toBe("coterie: required option '--from <dir...>' not specified\n");
  });

  const oneOf = (db: number, cluster = 'a') => maker.make([{ db, key: 'a', stamp: 1, value: 'x' }], cluster.repeat(32));
});

it('corrupt entries are never set, and the exit status reports them', async () => {
  const path = await maker.make(VALUES);
  flipIn(path, '<77>');
  const damaged = await restore(path);
  expect(damaged.status).toBe(1);
  expect(damaged.stdout).toBe('keyspace 1 (quorum): 1199 keys\nleft out: 0 deleted, 0 expired\n');
  expect(damaged.stderr).toBe('coterie: not restored because they are damaged: 1 entries\n');
  expect(cluster.held.has('1/k77')).toBe(false);
  writeFileSync(join(path, 'BACKUP'), '{"entries":1206,');
  expect((await restore(path)).stderr).toBe(
    `coterie: not restored because they are damaged: 1 entries\ncoterie: ${path} is damaged: 3 entries are missing\n`,
  );
});

it.each([
  ['mirror summary', Uint8Array.of(DiskTable.mirrorSummary, 2), 'the last FLUSHDB of keyspace 2 is unknown'],
  ['list of caches', CACHES_KEY, 'its list of caches cannot be read'],
])('a corrupt %s is reported, and the keys are restored', async (_, key, message) => {
  maker.rawEntries = [[key, '<to be damaged>']];
  const path = await maker.make([{ db: 0, key: 'a', stamp: 1, value: 'x' }]);
  flipIn(path, '<to be damaged>');
  const { status, stderr } = await restore(path);
  expect(stderr).toContain(`${path} is damaged: ${message}`);
  expect([status, [...cluster.held.keys()]]).toEqual([1, ['0/a']]);
});

it('a cluster with different keyspaces restores the keyspaces that it has', async () => {
  cluster.keyspaces = [fields({ db: '3', name: 'third' })];
  expect((await restore(await maker.make([{ db: 3, key: 'a', stamp: 1, value: 'x' }]))).stdout).toContain(
    'keyspace 3 (third): 1 keys\n',
  );
});
