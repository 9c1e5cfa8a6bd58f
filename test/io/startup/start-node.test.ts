import { rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { connect } from 'node:net';
import os from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { fieldOf, type Reply } from '../../../src/tools/redis-client/resp-client.ts';
import { run } from '../../cli/server-process.ts';
import { SLOW } from '../../support/long.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';

const ANY_PORTS = { port: 0, 'bus-port': 0, 'log-level': 'silent' } as const;

it('an application starts a node with the settings of the file, and stops it', async () => {
  const node = await startNode({ ...ANY_PORTS, name: 'n1', password: 'Zoë' });
  const client = connect(node.client.port, '127.0.0.1');
  let replies = '';
  client.on('data', data => {
    replies += data;
  });
  client.write('AUTH Zoë\r\nPING\r\n');
  await until('the node answers', () => replies === '+OK\r\n+PONG\r\n');
  await Promise.all([node.stop(), node.stop()]);
  await until('the client is disconnected', () => client.readableEnded);
});

it.each(['eventual', 'quorum', 'mirror', 'strong'] as const)(
  'an application can give a keyspace the policy %s',
  async policy => {
    const node = await startNode({ ...ANY_PORTS, keyspaces: [{ db: 0, name: 'mine', policy }] });
    onTestFinished(() => node.stop());
    await until('the keyspace takes a write', async () => (await run(node.client.port, 'SET k v'))[0] === 'OK');
    const [value, keyspaces] = await run(node.client.port, 'GET k', 'COTERIE KEYSPACES');
    expect(value).toBe('v');
    expect((keyspaces as Reply[]).map(each => [fieldOf(each, 'name'), fieldOf(each, 'policy')])).toEqual([
      ['mine', policy],
    ]);
  },
);

it('a node with a data-dir that is named after its container logs advice to set a name', SLOW, async () => {
  const directory = temporaryDirectory();
  const hostname = vi.spyOn(os, 'hostname').mockReturnValue('3f1c2a9b7d10');
  syncBuiltinESMExports();
  onTestFinished(() => {
    hostname.mockRestore();
    syncBuiltinESMExports();
    rmSync(directory, { recursive: true });
  });
  const logged: string[] = [];
  const log = { info: () => {}, warn: (event: string) => void logged.push(event), error: () => {} };
  for (const settings of [{ name: 'n1' }, {}])
    await (
      await startNode({ ...ANY_PORTS, ...settings, 'data-dir': join(directory, settings.name ?? 'none') }, log)
    ).stop();
  expect(logged).toEqual([expect.stringContaining('set COTERIE_NAME')]);
});

it('a cluster secret that ends in a line break is logged', async () => {
  const logged: string[] = [];
  const log = { info: () => {}, warn: (event: string) => void logged.push(event), error: () => {} };
  for (const secret of ['secret', 'secret\n'])
    await (await startNode({ ...ANY_PORTS, 'cluster-secret': secret }, log)).stop();
  expect(logged).toEqual([expect.stringContaining('the cluster secret ends in a line break')]);
});

it('a client stops it with SHUTDOWN, and the application keeps running', async () => {
  const node = await startNode({ ...ANY_PORTS, name: 'n1' });
  const client = connect(node.client.port, '127.0.0.1');
  client.resume();
  client.write('SHUTDOWN\r\n');
  await until('the client is disconnected', () => client.readableEnded);
  await node.stop();
});

it('a setting that is unknown or invalid is named, and a secret is not shown', async () => {
  const settings = { prot: 1, port: 99_999, password: 5 } as object;
  await expect(startNode(settings)).rejects.toThrow(/prot: no such setting; did you mean port\?/);
  await expect(startNode(settings)).rejects.toThrow(/port: 99999 is not allowed; expected a port from 0 to 65535/);
  await expect(startNode(settings)).rejects.toThrow(/password: this value \(not shown\) is not allowed/);
});

it('a node that cannot start leaves no port and no data directory open', SLOW, async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const first = await startNode(ANY_PORTS);
  const taken = { ...ANY_PORTS, 'bus-port': first.bus.port, 'data-dir': directory };
  await expect(startNode(taken)).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await first.stop();
  const second = await startNode(taken);
  await second.stop();
});
