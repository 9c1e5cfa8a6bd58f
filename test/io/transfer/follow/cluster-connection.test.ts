import { expect, it, onTestFinished } from 'vitest';
import { ClusterConnection } from '../../../../src/io/transfer/follow/cluster-connection.ts';
import { refuseUnfinishedImport } from '../../../../src/io/transfer/follow/unfinished-import.ts';
import { array, FakeCluster, fields } from '../../../cli/fake-cluster.ts';
import { until } from '../../../support/until.ts';

const STRONG = { db: '0', name: 'strong', policy: 'strong' };

const addressOf = ({ port }: FakeCluster) => ({ host: '127.0.0.1', port: Number(port) });
const membersOf = (...nodes: readonly FakeCluster[]) =>
  nodes.map(({ port }) => fields({ client: `127.0.0.1:${port}` }));

async function startNode(): Promise<FakeCluster> {
  const node = await FakeCluster.start();
  node.keyspaces = [fields({ ...STRONG, 'ttl-ms': '0' })];
  onTestFinished(() => node.stop());
  return node;
}

async function connectTo(node: FakeCluster): Promise<ClusterConnection> {
  const connection = new ClusterConnection(addressOf(node), 0, () => {});
  onTestFinished(() => connection.close());
  await connection.discoverNodes(10);
  return connection;
}

it('an import continues through a node that has joined since it began', async () => {
  const [first, joined] = [await startNode(), await startNode()];
  first.nodes = membersOf(first);
  const connection = await connectTo(first);
  first.nodes = membersOf(first, joined);
  const queries = (): number => first.requests.filter(([, name]) => name === 'NODES').length;
  const before = queries();
  await until('the members have been listed again', () => queries() > before + 1);
  first.stop();
  await connection.repeat([['SET', 'k', 'v']]);
  expect([...joined.held.keys()]).toEqual(['0/k']);
});

it('an import moves past a node with a full disk, and past one that has not been upgraded', async () => {
  const [full, old, good] = [await startNode(), await startNode(), await startNode()];
  full.nodes = membersOf(full, old, good);
  full.answer = ([command]) => (command === 'SET' ? '-MISCONF the disk is full\r\n' : undefined);
  for (const node of [old, good]) node.nodes = [];
  old.keyspaces = [fields(STRONG)];
  await (await connectTo(full)).repeat([['SET', 'k', 'v']]);
  expect([old.held.size, good.held.size]).toEqual([0, 1]);
});

it('an export does not take an unavailable checkpoint for a missing one', async () => {
  const node = await startNode();
  const check = (error: string, leader = '', logVersion = '1'): Promise<void> => {
    const groups = array([fields({ db: '0', name: 'strong', leader, 'log-version': logVersion })]);
    node.answer = ([command]) => (command === 'GET' ? `-${error}\r\n` : command === 'COTERIE' ? groups : undefined);
    return refuseUnfinishedImport(addressOf(node), new Map([[0, { name: 'strong', isStrong: true }]]), [0]);
  };
  await expect(check('UNAVAILABLE no leader')).rejects.toThrow('no leader');
  await expect(check('UNAVAILABLE no majority', 'n1', '3')).rejects.toThrow('no majority');
  await check('NOPERM No permissions to access a key');
  await check(
    'UNAVAILABLE a voter runs a version that cannot run this command or transaction: upgrade it first',
    'n1',
    '2',
  );
});

it.each([
  ['a database above 15 while a voter runs 0.4.0', 16, { 'log-version': '3' }],
  ['a database of a 0.4.0 node while a voter runs 0.3.0', 1, {}],
])('an export looks for no checkpoint in %s', async (_, db, version) => {
  const node = await startNode();
  const groups = array([fields({ db: '0', name: 'strong', leader: 'n1', ...version })]);
  const error = '-UNAVAILABLE a voter runs a version that cannot run this command or transaction: upgrade it first\r\n';
  node.answer = ([command]) => (command === 'GET' ? error : command === 'COTERIE' ? groups : undefined);
  const keyspaces = new Map([[db, { name: 'strong', isStrong: true }]]);
  await expect(refuseUnfinishedImport(addressOf(node), keyspaces, [db])).resolves.toBeUndefined();
});
