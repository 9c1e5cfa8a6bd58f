import { beforeEach, expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';
import { backupMaker } from '../../tools/backup/backups.ts';
import { coterie } from '../coterie-process.ts';
import { FakeCluster, fields } from '../fake-cluster.ts';

const COUNT = 9_000;
const UNAVAILABLE = '-UNAVAILABLE no leader: 1 of 3 voters reachable\r\n';

const maker = backupMaker();
let cluster: FakeCluster;
/** The lists of the fake cluster, and what it has run: one word for each command, and the key. */
let lists: Map<string, string[]>;
let run: string[];
/** Transactions that are refused, by their number. */
let refused: ReadonlySet<number>;

beforeEach(async () => {
  cluster = await FakeCluster.start();
  cluster.keyspaces = [fields({ db: '3', name: 'strong', policy: 'strong' })];
  lists = new Map([['list', ['before']]]);
  run = [];
  refused = new Set();
  // The first one only probes the user's permissions.
  let transactions = -1;
  cluster.answer = words => (words[0] === 'EXEC' && refused.has(++transactions) ? UNAVAILABLE : runOnLists(words));
});

function runOnLists([command, key = '', ...rest]: readonly string[]): string | undefined {
  if (command === 'LLEN') return `:${lists.get(key)?.length ?? 0}\r\n`;
  if (command === 'RPUSH') lists.set(key, [...(lists.get(key) ?? []), ...rest]);
  else if (command === 'DEL') {
    if (!lists.delete(key)) return undefined;
  } else if (command === 'RENAME') {
    lists.set(rest[0]!, lists.get(key)!);
    lists.delete(key);
  } else if (command !== 'PERSIST' && command !== 'PEXPIRE') return undefined;
  run.push(`${command} ${key.split(':')[0]}`);
  return undefined;
}

const elements = Array.from({ length: COUNT }, (_, i) => `element ${i}`);

const makeList = () =>
  maker.make([], undefined, {}, keys => {
    const list = keys.open(Buffer.from('list'), 'list');
    for (const element of elements) list.insert(list.size, Buffer.from(element));
  });

const restore = (path: string) => coterie(['restore', '-p', cluster.port, '--from', path]);

it(
  'a large list is built under a temporary key, and a batch that is rejected temporarily is added exactly once',
  SLOW,
  async () => {
    refused = new Set([1, 3, 4, 10]);
    expect(await restore(await makeList())).toEqual({
      status: 0,
      stderr: '',
      stdout: 'keyspace 3 (strong): 1 keys\nleft out: 0 deleted, 0 expired\n',
    });
    expect([...lists]).toEqual([['list', elements]]);
    const grow = ['RPUSH coterie-restore', 'PEXPIRE coterie-restore'];
    expect(run).toEqual([...grow, ...grow, ...grow, ...grow, ...grow, 'RENAME coterie-restore', 'PERSIST list']);
  },
);

it('an error in the middle leaves the key as it was, and a temporary one that expires', SLOW, async () => {
  const answer = cluster.answer;
  let execs = 0;
  cluster.answer = words => (words[0] === 'EXEC' && ++execs === 4 ? '-OOM no memory\r\n' : answer(words));
  const { status, stderr } = await restore(await makeList());
  expect(status).toBe(1);
  expect(stderr).toMatch(/ replied OOM no memory; restored before that: keyspace 3 \(strong\): 0 keys\n$/);
  expect(lists.get('list')).toEqual(['before']);
  expect(run.at(-1)).toBe('PEXPIRE coterie-restore');
});

it('a list whose elements differ from those sent is not restored', SLOW, async () => {
  const answer = cluster.answer;
  cluster.answer = words => (words[0] === 'LLEN' ? `:${COUNT - 1}\r\n` : answer(words));
  const { status, stderr } = await restore(await makeList());
  expect({ status, stderr }).toEqual({
    status: 1,
    stderr: 'coterie: not restored because they are damaged: 1 entries\n',
  });
  expect([...lists]).toEqual([['list', ['before']]]);
});

it('small collections are set by one transaction, which is retried as a whole', async () => {
  refused = new Set([1]);
  const path = await maker.make([], undefined, {}, keys => {
    for (let i = 0; i < 3; i++) keys.open(Buffer.from(`small${i}`), 'list').insert(0, Buffer.from('x'));
    keys.open(Buffer.from('hash'), 'hash').set(Buffer.from('field'), Buffer.from('value'));
    keys.create(Buffer.from('zset'), 'zset').set(Buffer.from('member'), 1.5);
  });
  expect((await restore(path)).stdout).toContain('keyspace 3 (strong): 5 keys\n');
  expect([...lists].sort()).toEqual([
    ['list', ['before']],
    ['small0', ['x']],
    ['small1', ['x']],
    ['small2', ['x']],
  ]);
  expect(cluster.requests).toContainEqual(['HSET', 'hash', 'field', 'value']);
  expect(cluster.requests).toContainEqual(['ZADD', 'zset', '1.5', 'member']);
});
