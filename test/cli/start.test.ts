import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FileDisk } from '../../src/io/disk/file-disk.ts';
import { freePortRange } from '../support/free-ports.ts';
import { SLOW } from '../support/long.ts';
import { mayMount, SmallFileSystem } from '../support/small-file-system.ts';
import { until } from '../support/until.ts';
import { startCoterie } from './coterie-process.ts';
import { temporaryDir } from './server-process.ts';

async function start(
  args: readonly string[] = [],
  env: Readonly<Record<string, string>> = {},
  openFiles?: number,
  output?: number,
) {
  const port = await freePortRange(1);
  const node = startCoterie(['start', '--port', String(port), '--name', 'n1', ...args], env, { openFiles, output });
  await answering(port);
  return { node, port };
}

/** Settles when something accepts connections on the port. */
function answering(port: number): Promise<void> {
  const accepts = () =>
    new Promise<boolean>(resolve => {
      const socket = connect({ host: '127.0.0.1', port });
      socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
      socket.once('connect', () => socket.destroy());
    });
  return until(`something listens on ${port}`, accepts);
}

it.each(['SIGTERM', 'SIGINT'] as const)('%s drains the node, which exits with 0', async signal => {
  const { node } = await start();
  node.child.kill(signal);
  expect(await node.ended).toEqual({ status: 0, signal: null });
  expect(node.stderr).toBe('');
});

it.each([
  ['', []],
  [', also one that is to leave the cluster first', ['--leave-on-shutdown', 'yes', '--leave-timeout', '1s']],
])('SIGTERM stops a node that is still waiting for its disk%s', SLOW, async (_, flags) => {
  const directory = temporaryDir();
  const holder = (await FileDisk.open(join(directory, 'store'))) as FileDisk;
  const { node } = await start(['--data-dir', directory, '--shutdown-timeout', '1s', ...flags]);
  node.child.kill('SIGTERM');
  expect(await node.ended).toEqual({ status: 0, signal: null });
  expect(node.stdout).toContain('stopped before all commands in progress were finished');
  await new Promise(resolve => holder.close(resolve));
});

it(
  'on a pipe every line of the log is JSON, names the node, and the last one is written before the exit',
  SLOW,
  async () => {
    const { node } = await start();
    await node.end('SIGTERM');
    const lines = node.stdout
      .trimEnd()
      .split('\n')
      .map(line => JSON.parse(line));
    for (const line of lines)
      expect(line).toMatchObject({ name: 'n1', level: expect.any(String), time: expect.any(String) });
    expect(lines.at(-1)).toMatchObject({ level: 'info', msg: 'stopped' });
  },
);

it.skipIf(!mayMount)(
  'logging to a full disk resumes when space is free, and the last line is written before the exit',
  SLOW,
  async () => {
    const fileSystem = new SmallFileSystem(join(temporaryDir(), 'small'), 1 << 20);
    onTestFinished(() => fileSystem.unmount());
    const [log, ballast] = [join(fileSystem.path, 'log'), join(fileSystem.path, 'ballast')];
    const output = openSync(log, 'a');
    expect(() => writeFileSync(ballast, Buffer.alloc(2 << 20))).toThrow('ENOSPC');
    const { node } = await start([], {}, undefined, output);
    closeSync(output);
    expect(readFileSync(log, 'utf8')).toBe('');
    rmSync(ballast);
    node.child.kill('SIGTERM');
    expect(await node.ended).toEqual({ status: 0, signal: null });
    const events = readFileSync(log, 'utf8')
      .trimEnd()
      .split('\n')
      .map(line => JSON.parse(line).msg);
    expect(events).toContain('listening');
    expect(events.at(-1)).toBe('stopped');
  },
);

it('a node that cannot write its last changes exits with status 1', SLOW, async () => {
  const { node } = await start(['--data-dir', temporaryDir()]);
  await until('it has a cluster', () => node.stdout.includes('bootstrapped the cluster'));
  execFileSync('prlimit', ['--pid', String(node.child.pid), '--fsize=0']);
  node.child.kill('SIGTERM');
  expect(await node.ended).toEqual({ status: 1, signal: null });
  expect(node.stdout).toContain('stopped with data that is not on disk');
});

it('log-format: pretty writes human-readable lines, including the last one', SLOW, async () => {
  const { node } = await start(['--log-format', 'pretty']);
  await node.end('SIGTERM');
  expect(node.stdout).toMatch(/^\[\d\d:\d\d:\d\d\.\d{3}\] INFO: .*\n/);
  expect(node.stdout).toMatch(/INFO: stopped\n$/);
});

it('log-level: error omits lower levels', SLOW, async () => {
  const { node } = await start(['--log-level', 'error']);
  await node.end('SIGTERM');
  expect(node.stdout).toBe('');
});

it('a node that is reachable without a secret logs a warning, and never logs a secret', SLOW, async () => {
  const { node } = await start(['--bind', '0.0.0.0', '--bus-bind', '127.0.0.1'], { COTERIE_CLUSTER_SECRET: 'hunter2' });
  await node.end('SIGTERM');
  expect(node.stdout).toContain('set COTERIE_PASSWORD');
  expect(node.stdout).not.toContain('set COTERIE_CLUSTER_SECRET');
  expect(node.stdout).not.toContain('hunter2');
});

it('client connections leave a node the file descriptors that it needs itself', SLOW, async () => {
  const { node, port } = await start([], {}, 300);
  const clients = Array.from({ length: 300 }, () => connect({ host: '127.0.0.1', port }).on('error', () => {}));
  onTestFinished(() => {
    for (const client of clients) client.destroy();
  });
  const refused = new Set<Socket>();
  for (const client of clients) client.once('data', () => refused.add(client));
  await until('half of them are refused', () => refused.size >= 150);
  expect(node.stdout).toMatch(/"maxclients":10000,"taken":150,"openFiles":300/);
});

it('a closed log pipe does not keep the node from exiting', SLOW, async () => {
  const gone = await start();
  gone.node.child.stdout!.destroy();
  gone.node.child.kill('SIGTERM');
  expect((await gone.node.ended).status).toBe(0);
});
