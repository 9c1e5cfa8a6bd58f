import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { connect } from 'node:net';
import * as fc from 'fast-check';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished } from 'vitest';
import { DescriptorBudget, maxClientsByOpenFiles } from '../../../src/io/startup/open-files.ts';
import { CoterieProcess, startCoterie } from '../../cli/coterie-process.ts';
import { temporaryDir } from '../../cli/server-process.ts';
import { flagsOf } from '../../e2e/test-cluster.ts';
import { freePorts } from '../../support/free-ports.ts';
import { SLOW } from '../../support/long.ts';
import { until } from '../../support/until.ts';

describe('The budget of descriptors', () => {
  it('leaves 128 to the store and the runtime, whatever the ports and the links take', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1_024, max: 20_000 }), fc.nat(20_000), fc.nat(600), (limit, wanted, links) => {
        const maxclients = Math.min(wanted, maxClientsByOpenFiles(limit));
        const { clients, handshakes, httpConnections } = new DescriptorBudget(
          () => maxclients,
          () => links,
          limit,
        );
        expect(limit - clients - handshakes - httpConnections - links).toBeGreaterThanOrEqual(128);
      }),
    );
  });

  it.each([
    [1_024, 768, 6],
    [1_024, 10, 400],
    [Number.POSITIVE_INFINITY, 10_000, 2_048],
  ])('of %d admits all %d clients beside %d links', (limit, maxclients, links) => {
    expect(
      new DescriptorBudget(
        () => maxclients,
        () => links,
        limit,
      ).clients,
    ).toBe(maxclients);
  });
});

describe('A node with few descriptors', () => {
  const OPEN_FILES = 256;
  const PASSWORD = { COTERIE_PASSWORD: 'p' };

  async function start() {
    const [port, bus, http] = (await freePorts(3)) as [number, number, number];
    const settings = { name: 'n1', port, 'bus-port': bus, 'http-port': http, 'data-dir': temporaryDir() };
    const flags = flagsOf({ ...settings, 'memory-limit': '1gb', 'auth-timeout': '10m', 'request-timeout': '10s' });
    const node = new CoterieProcess(['start', ...flags], PASSWORD, { openFiles: OPEN_FILES });
    const client = new Redis({ port, password: 'p', maxRetriesPerRequest: 0 }).on('error', () => {});
    onTestFinished(() => client.disconnect());
    onTestFinished(() => node.kill());
    await until('the node serves', async () => (await client.set('k', 'v').catch(() => {})) === 'OK');
    return { node, client, ports: [port, bus, http] as const };
  }

  it('writes its store and links to a new member while idle connections flood all ports', SLOW, async () => {
    const { node, client, ports } = await start();
    const idle = ports.flatMap(port =>
      Array.from({ length: OPEN_FILES }, () =>
        connect(port, '127.0.0.1')
          .on('error', () => {})
          .resume(),
      ),
    );
    onTestFinished(() => void idle.map(socket => socket.destroy()));
    await until('most are closed', () => idle.filter(({ destroyed }) => !destroyed).length < 0.7 * OPEN_FILES);
    expect(readdirSync(`/proc/${node.child.pid}/fd`).length).toBeLessThan(0.9 * OPEN_FILES);

    const joiner = startCoterie(['start', '--name', 'n2', '--port', '0', '--join', `127.0.0.1:${ports[1]}`], PASSWORD);
    await Promise.all([node.printed(/link up/), joiner.printed(/link up/)]);
    expect(await client.set('k', 'w')).toBe('OK');
    expect(node.output).not.toContain('EMFILE');
  });

  it('keeps running while it can open no file at all', SLOW, async () => {
    const { node, client } = await start();
    const limitTo = (files: number) => execFileSync('prlimit', [`--pid=${node.child.pid}`, `--nofile=${files}:`]);
    const uptime = async () => Number(/uptime_in_seconds:(\d+)/.exec(await client.info())![1]);
    limitTo(0);
    const untilSeconds = (await uptime()) + 2;
    await until(
      'its timers have run',
      async () => (await client.set('k', 'w')) === 'OK' && (await uptime()) >= untilSeconds,
    );
    limitTo(OPEN_FILES);
    expect([await client.get('k'), node.isRunning]).toEqual(['w', true]);
  });
});
