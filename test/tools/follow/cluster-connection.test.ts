import { expect, it, onTestFinished } from 'vitest';
import { refuseUnfinishedImport } from '../../../src/tools/export.ts';
import { ClusterConnection } from '../../../src/tools/follow/cluster-connection.ts';
import { FakeCluster, fields } from '../../cli/fake-cluster.ts';
import { until } from '../../support/until.ts';

const STRONG = { db: '0', name: 'strong', policy: 'strong' };

const addressOf = ({ port }: FakeCluster) => ({ host: '127.0.0.1', port: Number(port) });
const membersOf = (...nodes: readonly FakeCluster[]) =>
  nodes.map(({ port }) => fields({ client: `127.0.0.1:${port}` }));

async function startNode(): Promise<FakeCluster> {
  const node = await FakeCluster.start();
  node.keyspaces = [fields({ ...STRONG, 'ttl-ms': '0' })];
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

it('an import moves past a node with a full disk, and past one that gives keys a TTL', async () => {
  const [full, expiring, good] = [await startNode(), await startNode(), await startNode()];
  full.nodes = membersOf(full, expiring, good);
  full.answer = ([command]) => (command === 'SET' ? '-MISCONF the disk is full\r\n' : undefined);
  for (const node of [expiring, good]) node.nodes = [];
  expiring.keyspaces = [fields({ ...STRONG, 'ttl-ms': '1000' })];
  await (await connectTo(full)).repeat([['SET', 'k', 'v']]);
  expect([expiring.held.size, good.held.size]).toEqual([0, 1]);
});

it('an export does not take an unavailable checkpoint for a missing one', async () => {
  const node = await startNode();
  const check = (error: string): Promise<void> => {
    node.answer = ([command]) => (command === 'GET' ? `-${error}\r\n` : undefined);
    return refuseUnfinishedImport(addressOf(node), new Map([[0, { name: 'strong', isStrong: true }]]), [0]);
  };
  await expect(check('UNAVAILABLE no leader')).rejects.toThrow('no leader');
  await check('NOPERM No permissions to access a key');
});
