import { expect, it } from 'vitest';
import { DiskTable } from '../../src/lib/ports/disk-tables.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { STORE } from '../node/test-nodes.ts';
import { SLOW } from '../support/long.ts';
import { groupSeenBy, ON_DISK, StrongClient, threeStrong } from './strong-nodes.ts';

it('A voter whose drive has lost acknowledged writes logs it, and gets them again', SLOW, () => {
  const nodes = threeStrong(ON_DISK);
  const { leader, term } = groupSeenBy(nodes, 'n1');
  const forgetful = ['n1', 'n2', 'n3'].find(name => name !== leader)!;
  const client = new StrongClient(nodes, leader!);
  for (let i = 1; i <= 5; i++) expect(client.call('INCR n')).toBe(`:${i}\r\n`);
  nodes.kill(forgetful);
  const store = nodes.drives.get(forgetful)!.store(STORE);
  const nodeTable = [...store.entries].filter(([key]) => key.charCodeAt(0) === DiskTable.node);
  expect(store.loseTail(4)).toBe(4);
  // A store that has also lost its last mark is an old copy, and is rebuilt as a whole.
  for (const [key, entry] of nodeTable) store.entries.set(key, entry);
  // Without a trace: the drive has lied.
  store.lost = undefined;
  nodes.add(forgetful, { keyspaces: [EVENTUAL, ON_DISK] });
  nodes.linkAll();
  nodes.advance(2_000);
  const group = groupSeenBy(nodes, leader!);
  expect(group).toMatchObject({ leader, term });
  expect(group.members.map(({ applied }) => applied)).toEqual([group.commit, group.commit, group.commit]);
  expect(nodes.logged.filter(line => line.startsWith(`${forgetful}: the disk has lost`))).toHaveLength(1);
});

it('Each leader logs when it gains and loses leadership', () => {
  const nodes = threeStrong();
  const leader = groupSeenBy(nodes, 'n1').leader!;
  const linesOf = (name: string): string[] =>
    nodes.logged
      .filter(line => line.startsWith(`${name}: `) && line.includes('leads'))
      .map(line => line.slice(name.length + 2));
  expect(linesOf(leader)).toEqual(['leads a strong keyspace']);
  nodes.lost = ({ from, to }) => from === leader || to === leader;
  nodes.advance(3_000);
  expect(linesOf(leader)).toEqual(['leads a strong keyspace', 'no longer leads a strong keyspace']);
  const next = groupSeenBy(nodes, ['n1', 'n2', 'n3'].find(name => name !== leader)!).leader!;
  expect(linesOf(next)).toEqual(['leads a strong keyspace']);
});
