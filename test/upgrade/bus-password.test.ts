import { expect, inject, it } from 'vitest';
import { coterie } from '../cli/coterie-process.ts';
import { run } from '../cli/server-process.ts';
import { createCluster, ON_DISK, type TestNode } from '../e2e/test-cluster.ts';
import { until } from '../support/until.ts';
import { extractRelease } from './old-program.ts';

const PASSWORD = { COTERIE_PASSWORD: 'p' };

const OPTIONAL = ['--cluster-secret-optional', 'yes'];
const SECRET = { COTERIE_CLUSTER_SECRET: 's' };

it.each([
  { what: 'a password', rules: 'on', secret: {}, isStored: false },
  { what: 'a disabled default user and a new secret', rules: 'reset', secret: SECRET, isStored: false },
  { what: 'a disabled default user', rules: 'reset', secret: {}, isStored: true },
])(
  'A cluster of coterie start 0.8.0 with $what closes its bus in two restarts',
  async ({ rules, secret, isStored }) => {
    // In memory, the data survives only if each restarted node links to the others.
    const flags = ['--request-timeout', '5s', isStored ? ON_DISK : []];
    const cluster = await createCluster(3, flags, { env: PASSWORD, program: extractRelease('0.8.0') });
    const members = cluster.nodes;
    const call = async ({ port }: TestNode, line: string) => (await run(port, 'AUTH admin a', 'SELECT 1', line))[2];
    const status = ({ port }: TestNode) =>
      coterie(['status', '-p', String(port), '--members', '3', '--user', 'admin'], { COTERIE_PASSWORD: 'a' });
    const isWhole = (node: TestNode) => until(`${node.name} is ready`, async () => (await status(node)).status === 0);

    for (const node of members) node.start();
    const addAdmin = () => run(members[0]!.port, 'AUTH p', 'ACL SETUSER admin on >a ~* &* +@all').catch(() => []);
    await until('the user is added', async () => (await addAdmin())[1] === 'OK');
    for (const node of members) await isWhole(node);
    expect(await call(members[0]!, `ACL SETUSER default ${rules}`)).toBe('OK');
    expect(await call(members[0]!, 'SET k v')).toBe('OK');

    for (const step of [OPTIONAL, []]) {
      for (const node of members) {
        await node.end('SIGTERM');
        Object.assign(node, { program: inject('program'), env: { ...PASSWORD, ...secret } }).start(step);
        await isWhole(node);
        expect(await call(node, 'GET k')).toBe('v');
      }
    }

    const stranger = await cluster.addOutsider('stranger');
    await until(
      'all nodes refuse a stranger',
      () => stranger.output.match(/the cluster secret differs/g)?.length === 3,
    );
  },
);
