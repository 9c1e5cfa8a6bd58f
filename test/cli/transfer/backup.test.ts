import { beforeEach, expect, it } from 'vitest';
import { coterie } from '../coterie-process.ts';
import { FakeCluster, fields } from '../fake-cluster.ts';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start();
});

const backup = (...args: readonly string[]) => coterie(['backup', '-p', cluster.port, ...args]);

it('prints the backup path of the contacted node only', async () => {
  cluster.nodes.push(fields({ name: 'n2', status: 'alive', myself: 'no', client: '127.0.0.1:1' }));
  expect(await backup('monday')).toEqual({ status: 0, stdout: 'n1: /backups/monday/n1\n', stderr: '' });
});

it('with --all, contacts a node directly if the request cannot be forwarded, and fails if one makes no backup', async () => {
  const refusal = '-UNAVAILABLE cannot forward the backup: n2 is not linked\r\n';
  cluster.answer = words => (words.includes('NODE') ? refusal : undefined);
  const other = await FakeCluster.start();
  other.answer = () => '-ERR Cannot back up: No space left on device\r\n';
  cluster.nodes.push(
    fields({ name: 'n2', status: 'alive', myself: 'no', client: `127.0.0.1:${other.port}` }),
    fields({ name: 'n3', status: 'dead', myself: 'no', client: '127.0.0.1:1' }),
  );
  const { status, stdout, stderr } = await backup('monday', '--all');
  expect({ status, stdout }).toEqual({ status: 1, stdout: 'n1: /backups/monday/n1\n' });
  expect(stderr).toBe(
    'coterie: n2: ERR Cannot back up: No space left on device\ncoterie: n3: no backup was made: the node is dead\n',
  );
});

it('names the contacted node too, because the next connection through a load balancer may reach another', async () => {
  await backup('monday', '--all');
  expect(cluster.requests).toContainEqual(['COTERIE', 'BACKUP', 'monday', 'NODE', 'n1']);
});

it('authenticates with the password from the flag, or else from the environment', async () => {
  expect((await backup('monday', '-a', 'flag')).status).toBe(0);
  expect((await coterie(['backup', 'x'], { COTERIE_PORT: cluster.port, COTERIE_PASSWORD: 'env' })).status).toBe(0);
  const logins = cluster.requests.filter(([command]) => command === 'AUTH').map(([, password]) => password);
  expect(logins).toEqual([...Array(4).fill('flag'), ...Array(4).fill('env')]);
});

it.each(['../x', 'a/b', '.', ''])('does not request a backup named %j', async name => {
  const { status, stderr } = await backup(name);
  expect(status).toBe(2);
  expect(stderr).toMatch(/^coterie: the name ".*" is not allowed; expected 1 to 64 letters, .*\n$/);
  expect(cluster.requests).toEqual([]);
});

it('reports a failure in one line', async () => {
  cluster.answer = ([, what]) =>
    what === 'BACKUP' ? '-ERR this node keeps everything in memory: it has no data-dir\r\n' : undefined;
  expect(await backup('monday')).toEqual({
    status: 1,
    stdout: '',
    stderr: 'coterie: n1: ERR this node keeps everything in memory: it has no data-dir\n',
  });
  const absent = await coterie(['backup', '-p', '1', 'monday']);
  expect(absent.status).toBe(1);
  expect(absent.stderr).toMatch(/^coterie: 127\.0\.0\.1:1 does not respond as a Coterie node: .*ECONNREFUSED.*\n$/);
});
