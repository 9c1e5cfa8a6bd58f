import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { connect, createServer, Socket } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loadConfig } from '../../../src/cli/load-config.ts';
import { DEFAULT_BUS_LIMITS } from '../../../src/io/bus/limits.ts';
import { DataDir } from '../../../src/io/startup/data-dir.ts';
import { NameClaim } from '../../../src/io/startup/name-claim.ts';
import { RunningNode } from '../../../src/io/startup/run-node.ts';
import type { Log } from '../../../src/lib/ports/log.ts';
import { freePorts } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';

const log: Log = { info: () => {}, warn: () => {}, error: () => {} };

function emptyDirectory(): string {
  const directory = temporaryDirectory();
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

function startNode(
  dataDir = new DataDir(emptyDirectory()),
  settings: Readonly<Record<string, string>> = {},
  says = log,
) {
  const config = loadConfig({ port: '0', 'bus-port': '0', ...settings }, undefined, {});
  return new RunningNode(config, says, dataDir).start();
}

it('a node that must exit and is also asked to stop closes its disk once', SLOW, async () => {
  const node = await startNode();
  plant(NameClaim.prototype, 'lostBecause', { value: () => 'another node is n1' });
  expect(await node.turnedAway).toBe('another node is n1');
  await node.drain();
});

it(
  'a seed without a node is no longer dialled once the others are linked, and dialled again when they are lost',
  SLOW,
  async () => {
    plant(DEFAULT_BUS_LIMITS, 'seedTimeoutMs', { value: 1_500 });
    let lastMs = Number.POSITIVE_INFINITY;
    const nobody = createServer(socket => {
      lastMs = performance.now();
      socket.destroy();
    });
    nobody.listen(0, '127.0.0.1');
    await once(nobody, 'listening');
    onTestFinished(() => void nobody.close());
    const ports = [...(await freePorts(2)), (nobody.address() as { port: number }).port];
    const seeds = { join: ports.map(port => `127.0.0.1:${port}`).join(), 'expect-nodes': '2' };
    const [n1, n2] = await Promise.all(
      ['n1', 'n2'].map((name, i) => startNode(undefined, { ...seeds, name, 'bus-port': String(ports[i]) })),
    );
    const isQuiet = () => performance.now() - lastMs > DEFAULT_BUS_LIMITS.backoffMaxMs + 1_000;
    await until('the seed is no longer dialled', isQuiet);
    await n2!.drain();
    await until('the seed is dialled again', () => !isQuiet());
    await n1!.drain();
  },
);

describe('the data-dir of a node whose name is taken', () => {
  /** Starts a node there whose name is taken, and waits until it exits. */
  async function startAndFail(directory: string, settings: Readonly<Record<string, string>> = {}) {
    const claim: { lostBecause: string | undefined } = { lostBecause: 'another node is n1' };
    plant(NameClaim.prototype, 'lostBecause', { value: () => claim.lostBecause });
    const node = await startNode(new DataDir(directory), settings);
    await node.turnedAway;
    await node.drain();
    claim.lostBecause = undefined;
  }

  /** Starts a node there, and stops it when it has a cluster. */
  async function startAndStop(directory: string, settings: Readonly<Record<string, string>> = {}) {
    const logged: string[] = [];
    const node = await startNode(new DataDir(directory), settings, {
      ...log,
      info: (event: string) => void logged.push(event),
    });
    await vi.waitUntil(
      () => logged.includes('bootstrapped the cluster') || logged.includes('read the data directory'),
      DEADLINE_MS,
    );
    await node.drain();
  }

  const setAside = (directory: string) => readdirSync(directory).filter(name => name.startsWith('set-aside-')).length;

  it(
    'is set aside at the next start, because the other nodes may have forgotten deletions that it lacks',
    SLOW,
    async () => {
      const directory = emptyDirectory();
      await startAndStop(directory);
      await startAndFail(directory);
      expect(setAside(directory)).toBe(0);
      await startAndStop(directory);
      expect(setAside(directory)).toBe(1);
    },
  );

  it('can be used under another name if the node never had a cluster', SLOW, async () => {
    const directory = emptyDirectory();
    await startAndFail(directory, { join: '127.0.0.1:1' });
    for (let start = 0; start < 2; start++) await startAndStop(directory, { name: 'n2' });
    expect(setAside(directory)).toBe(0);
  });
});

it(
  'a client that connects while the node opens its disk is answered afterwards, unless it has disconnected',
  SLOW,
  async () => {
    const [port] = await freePorts(1);
    const dataDir = new DataDir(emptyDirectory());
    const disk = await dataDir.disk;
    const opening = Promise.withResolvers<typeof disk>();
    plant(dataDir, 'disk', { value: opening.promise });
    const starting = startNode(dataDir, { port: String(port) });
    const replies: string[] = [];
    let client: Socket | undefined;
    await until('the node listens', async () => {
      client = connect(port!, '127.0.0.1');
      client.on('data', data => replies.push(String(data)));
      await once(client, 'connect');
      return true;
    });
    await new Promise(resolve => client!.write('PING\r\n', resolve));
    const gone = connect({ port: port!, host: '127.0.0.1', allowHalfOpen: true });
    const push = vi.spyOn(Socket.prototype, 'push');
    onTestFinished(() => push.mockRestore());
    const hasEnded = (socket: Socket): boolean => socket.localPort === port && socket.readableEnded;
    gone.end();
    await until('the node sees the end of the connection', () => (push.mock.contexts as Socket[]).some(hasEnded));
    opening.resolve(disk);
    await until('there is a reply', () => replies.length > 0);
    expect(replies[0]).toMatch(/^(-LOADING .*|\+PONG)\r\n$/);
    client!.write('INFO clients\r\n');
    await until('the node counts its clients', () => replies.join('').includes('connected_clients'));
    expect(replies.join('')).toContain('connected_clients:1\r\n');
    client!.destroy();
    await (await starting).drain();
  },
);

describe('clients of a node whose disk is behind', () => {
  /** A client that sends a PING after each reply, and the number of its replies at each tick. */
  function busyClient(node: RunningNode) {
    const disk = { isBehind: true };
    const repliesByTick: number[] = [];
    let replies = 0;
    plant(node.core.storage!.disk, 'isBehind', {
      set() {},
      get() {
        repliesByTick.push(replies);
        return disk.isBehind;
      },
    });
    const client = connect(node.addresses.client.port, '127.0.0.1');
    onTestFinished(() => void client.destroy());
    client.on('data', () => {
      replies++;
      client.write('PING\r\n');
    });
    client.write('PING\r\n');
    /** The number of the next `ticks` ticks in which the client gets replies. */
    const servedTicks = async (ticks: number) => {
      const from = repliesByTick.length;
      await vi.waitUntil(() => repliesByTick.length > from + ticks, { timeout: DEADLINE_MS });
      const seen = repliesByTick.slice(from, from + ticks + 1);
      return seen.filter((count, i) => count > (seen[i - 1] ?? count)).length;
    };
    return { disk, servedTicks, replies: () => replies };
  }

  it('are served every sixteenth tick, and in every tick once the disk has caught up', SLOW, async () => {
    const node = await startNode();
    const { disk, servedTicks } = busyClient(node);
    const served = await servedTicks(160);
    // A reply may be read in the tick after the one in which it was written.
    expect(served).toBeGreaterThanOrEqual(9);
    expect(served).toBeLessThanOrEqual(22);
    disk.isBehind = false;
    expect(await servedTicks(160)).toBeGreaterThan(40);
    await node.drain();
  });

  it('are served while the node shuts down', async () => {
    const node = await startNode();
    const { servedTicks, replies } = busyClient(node);
    await servedTicks(20);
    plant(NameClaim.prototype, 'lostBecause', { value: () => 'another node is n1' });
    await node.turnedAway;
    const before = replies();
    await vi.waitUntil(() => replies() > before + 10, DEADLINE_MS);
    await node.drain();
  });
});
