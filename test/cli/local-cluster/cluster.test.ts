// @module-tag heavy
import { readdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { cpuWarning, MAX_NODES, NODES_PER_CPU, planNodes } from '../../../src/cli/local-cluster/cluster-plan.ts';
import { freePortRange, isFree } from '../../support/free-ports.ts';
import { releaseOnly, SLOW } from '../../support/long.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';
import { type CoterieProcess, coterie, startCoterie } from '../coterie-process.ts';
import { temporaryDir } from '../server-process.ts';

async function startCluster(nodes: number, flags: readonly string[] = [], env: Record<string, string> = {}) {
  return startAt(await freePortRange(nodes), nodes, flags, env);
}

async function startAt(
  port: number,
  nodes: number,
  flags: readonly string[] = [],
  env: Record<string, string> = {},
  deadlineMs = DEADLINE_MS,
) {
  const cluster = startCoterie(['cluster', '--nodes', String(nodes), '--port', String(port), ...flags], env);
  const ready = await cluster.printed(/^coterie \| ready: .*$/m, deadlineMs);
  const pids = [...ready[0].matchAll(/pid (\d+)/g)].map(match => Number(match[1]));
  await cluster.printed(/Ctrl-C to stop all nodes/);
  return { cluster, port, pids };
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** Resolves when all of these processes have exited. */
async function gone(pids: readonly number[]): Promise<void> {
  await until('all processes are gone', () => !pids.some(isAlive));
  expect(pids.filter(isAlive)).toEqual([]);
}

it(
  'reports readiness and the next command to type, prefixes the logs, and exits all nodes with 0 on SIGTERM',
  SLOW,
  async () => {
    const { cluster, port, pids } = await startCluster(3);
    expect(pids).toHaveLength(3);
    expect(cluster.stdout).toContain(`redis-cli -p ${port} SET k v\n`);
    expect(cluster.stdout).toContain(`redis-cli -p ${port + 1} GET k\n`);
    for (const line of cluster.stdout.trimEnd().split('\n')) expect(line).toMatch(/^(n[123]|coterie) \| /);
    for (const name of ['n1', 'n2', 'n3']) expect(cluster.stdout).toMatch(new RegExp(`^${name} \\| \\{`, 'm'));
    cluster.child.kill('SIGTERM');
    expect(await cluster.ended).toEqual({ status: 0, signal: null });
    await gone(pids);
  },
);

it.each([
  [{}, [undefined, undefined, undefined]],
  [{ regions: '1' }, [undefined, undefined, undefined]],
  [{ regions: '2' }, ['r1', 'r1', 'r1', 'r2', 'r2', 'r2']],
  [{ regions: '3', nodes: '4' }, ['r1', 'r1', 'r2', 'r3']],
])('with %j the nodes are in the regions %j', (options, regions) => {
  expect(planNodes({ port: '7001', ...options }).map(({ region }) => region)).toEqual(regions);
});

it.each([
  [{ regions: '0' }, '--regions: "0" is not allowed; expected a whole number from 1 to 5'],
  [{ regions: '6' }, '--regions: "6" is not allowed'],
  [{ regions: 'eu,us' }, '--regions: "eu,us" is not allowed'],
  [{ regions: '3', nodes: '2' }, '--nodes: "2" is too few for 3 regions; expected at least 3 in total'],
])('refuses %j', (options, message) => {
  expect(() => planNodes({ port: '7001', ...options })).toThrow(message);
});

it('runs several regions, and prints how to restart a node in its region', SLOW, async () => {
  const { cluster, port, pids } = await startCluster(2, ['--regions', '2']);
  expect(cluster.stdout).toContain('coterie | region r1: n1\ncoterie | region r2: n2\n');
  process.kill(pids[1]!, 'SIGKILL');
  await cluster.printed(new RegExp(`start --name n2 --region r2 --port ${port + 1} `));
  expect(await coterie(['cluster', '--regions', '2', '--region', 'eu', '--port', `${port}`])).toMatchObject({
    status: 2,
    stderr: 'coterie: --region: --regions names the regions r1, r2 and so on; expected only one of the two\n',
  });
});

/** Listens on a port until the test ends. If another process has the port, it is taken as well. */
function occupy(port: number): Promise<void> {
  const server = createServer();
  onTestFinished(() => void server.close());
  return new Promise(resolve => server.once('error', () => resolve()).listen(port, '127.0.0.1', resolve));
}

async function consolePortOf(cluster: CoterieProcess): Promise<number> {
  const [, url] = await cluster.printed(/^coterie \| Console: (http:\/\/127\.0\.0\.1:\d+\/)$/m);
  expect(await (await fetch(url!)).text()).toContain('<title>');
  expect(await (await fetch(`${url}metrics`)).text()).toContain('coterie_node_info{node="n1"');
  return Number(new URL(url!).port);
}

it('serves the console on the client port + 1000, and prints its address', SLOW, async () => {
  let port = await freePortRange(1);
  while (!(await Promise.all([0, 1000, 10_000].map(offset => isFree(port + offset)))).every(Boolean)) port++;
  const { cluster } = await startAt(port, 1);
  expect(await consolePortOf(cluster)).toBe(port + 1000);
});

it('serves the console on a free port if its default port is taken', SLOW, async () => {
  const port = await freePortRange(2);
  await occupy(port + 1000);
  const { cluster } = await startAt(port, 2);
  expect(await consolePortOf(cluster)).not.toBe(port + 1000);
});

it('has no console with --http-port none', SLOW, async () => {
  const { cluster } = await startCluster(1, ['--http-port', 'none']);
  expect(cluster.stdout).not.toMatch(/Console:|"http":/);
});

it('becomes ready with an aclfile that disables the default user, and prints how to authenticate', SLOW, async () => {
  const directory = temporaryDir();
  writeFileSync(join(directory, 'users.acl'), 'user default off\nuser admin on >secret ~* &* +@all\n');
  const { cluster } = await startCluster(2, ['--aclfile', join(directory, 'users.acl')], {
    COTERIE_CLUSTER_SECRET: 's',
  });
  expect(cluster.stdout).toContain('users.acl, add: --user NAME -a PASSWORD\n');
});

it('reports a crashed node and how to restart it, and keeps the others running', SLOW, async () => {
  const { cluster, port, pids } = await startCluster(3);
  process.kill(pids[1]!, 'SIGKILL');
  await cluster.printed(/^coterie \| n2 was killed by SIGKILL; the others keep running/m);
  await cluster.printed(new RegExp(`start --name n2 --port ${port + 1} --join `));
  expect([isAlive(pids[0]!), isAlive(pids[2]!)]).toEqual([true, true]);
  cluster.child.kill('SIGINT');
  expect(await cluster.ended).toEqual({ status: 0, signal: null });
  await gone(pids);
});

it(
  'exits at once even if nodes are set to leave on shutdown, and prints how to start a node with the same settings',
  SLOW,
  async () => {
    const { cluster, port, pids } = await startCluster(3, ['--leave-timeout', '9m', '--log-level', 'info'], {
      COTERIE_LEAVE_ON_SHUTDOWN: 'yes',
    });
    process.kill(pids[2]!, 'SIGKILL');
    await cluster.printed(new RegExp(`start --name n3 --port ${port + 2} --join \\S+ .*--leave-timeout 9m`));
    cluster.child.kill('SIGTERM');
    expect(await cluster.ended).toEqual({ status: 0, signal: null });
    await gone(pids);
  },
);

it(
  "keeps each node's data in its own directory below data-dir, and prints the directory to restart it with",
  SLOW,
  async () => {
    const directory = temporaryDir();
    const dataDir = join(directory, 'data');
    const { cluster, pids } = await startCluster(2, ['--data-dir', dataDir]);
    expect(readdirSync(dataDir)).toEqual(['n1', 'n2']);
    process.kill(pids[1]!, 'SIGKILL');
    await cluster.printed(new RegExp(`start --name n2 .*--data-dir ${dataDir}/n2$`, 'm'));
    cluster.child.kill('SIGTERM');
    expect(await cluster.ended).toEqual({ status: 0, signal: null });
  },
);

it('exits with status 1 when the last node has crashed', SLOW, async () => {
  const { cluster, pids } = await startCluster(1);
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  expect(await cluster.ended).toEqual({ status: 1, signal: null });
});

it('leaves no node behind when it is killed itself', SLOW, async () => {
  const { cluster, pids } = await startCluster(2);
  cluster.child.kill('SIGKILL');
  await gone(pids);
});

it('warns of more nodes than the CPUs can run', () => {
  expect(cpuWarning(40, 2)).toBeUndefined();
  expect(cpuWarning(41, 2)).toBe(
    '41 nodes need 3 CPUs and this machine has 2, so they may never become ready: use --nodes 40 or fewer',
  );
});

// `npm run test:large-cluster` runs it alone: its processes would starve the nodes of other tests.
const LARGE_CLUSTER = releaseOnly(process.env['LARGE_CLUSTER'] === 'yes');

it('starts and stops as many nodes as the CPUs can run', LARGE_CLUSTER, async () => {
  const nodes = Math.min(MAX_NODES, NODES_PER_CPU * availableParallelism());
  // The kernel picks the ports of up to 10,000 outgoing connections from 32,768 upwards.
  const { cluster, pids } = await startAt(11_001, nodes, [], {}, 540_000);
  expect(pids).toHaveLength(nodes);
  cluster.child.kill('SIGTERM');
  expect(await cluster.ended).toEqual({ status: 0, signal: null });
  await gone(pids);
});
