// @module-tag heavy
import { expect, it } from 'vitest';
import { waitUntilRedundant } from '../../../src/cli/admin/safe-restart.ts';
import { startCluster } from '../../e2e/test-cluster.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';
import { array, FakeCluster, fields } from '../fake-cluster.ts';

const SELF = { name: 'n1', status: 'alive', ring: 'member', refilling: 'no', myself: 'yes' };

/** The reasons for which n1 waits, in a cluster that is being stopped by the second poll. */
async function reasonsOf(
  self: object,
  other: object,
  member = { voter: 'yes', applied: '7' },
  indexing = 'no',
): Promise<string[]> {
  const node = await FakeCluster.start();
  node.nodes = [fields({ ...SELF, ...self }), fields({ ...SELF, name: 'n2', myself: 'no', ...other })];
  const members = array([fields({ node: 'n1', voter: 'yes', applied: '7' }), fields({ node: 'n2', ...member })]);
  const group = array([
    '+db\r\n',
    ':3\r\n',
    '+commit\r\n',
    ':7\r\n',
    '+indexing\r\n',
    `+${indexing}\r\n`,
    '+members\r\n',
    members,
  ]);
  node.answer = words => (words[1] === 'GROUPS' ? array([group]) : undefined);
  const reasons: string[] = [];
  const address = { host: '127.0.0.1', port: Number(node.port) };
  await waitUntilRedundant(
    address,
    async () => reasons.length > 0,
    reason => reasons.push(reason),
  );
  return reasons;
}

it(
  'a pod waits for a member that is down, lacks data or indexes, or is catching up, until the whole cluster stops',
  SLOW,
  async () => {
    const reasons = await Promise.all([
      reasonsOf({}, { status: 'dead' }),
      reasonsOf({}, { refilling: 'yes' }),
      reasonsOf({}, {}, { voter: 'no', applied: '7' }),
      reasonsOf({}, {}, { voter: 'yes', applied: '6' }),
      reasonsOf({ ring: 'none' }, { status: 'dead' }),
      reasonsOf({}, {}, undefined, 'yes'),
    ]);
    const catchingUp = ['n2 is catching up in database 3'];
    expect(reasons).toEqual([
      ['n2 is dead'],
      ['n2 does not have all its data yet'],
      catchingUp,
      catchingUp,
      [],
      ['n2 is rebuilding its search indexes'],
    ]);
  },
);

it('a node may stop only when the member that was down is back', SLOW, async () => {
  const cluster = await startCluster(3);
  await cluster.client(0, 3).set('k', 'v');
  await cluster.nodes[2]!.end('SIGTERM');
  const events: string[] = [];
  const address = { host: '127.0.0.1', port: cluster.port };
  const waiting = waitUntilRedundant(
    address,
    async () => false,
    reason => events.push(reason),
  );
  await until('n1 waits', () => events.includes('n3 is stopped'));
  cluster.nodes[2]!.start();
  await waiting;
  await cluster.nodes[0]!.end('SIGTERM');
  await until('the other two have a majority', async () => (await cluster.client(1, 3).get('k').catch(String)) === 'v');
});
