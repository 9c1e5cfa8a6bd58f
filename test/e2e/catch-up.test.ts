// @module-tag slow
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { temporaryDir } from '../cli/server-process.ts';
import { DEADLINE_MS } from '../support/until.ts';
import { TestCluster } from './test-cluster.ts';

const STRONG_DB = 3;

it('A restarted voter gets what it has missed from files, which are then deleted', async () => {
  const directory = temporaryDir();
  const cluster = await TestCluster.start(3, name => ['--data-dir', join(directory, name)]);
  onTestFinished(() => cluster.stop());
  const client = cluster.client(0, STRONG_DB);
  const write = async (from: number, to: number): Promise<void> => {
    for (let i = from; i < to; i++) await vi.waitFor(() => client.set(`k${i}`, Buffer.alloc(500_000, i)), DEADLINE_MS);
  };
  const files = (): string[] => ['n1', 'n2'].flatMap(name => readdirSync(join(directory, name, 'store', 'scratch')));
  await write(0, 4);
  const voter = cluster.nodes[2]!;
  await vi.waitFor(() => cluster.client(2, STRONG_DB).get('k3'), DEADLINE_MS);
  await voter.end('SIGKILL');
  await write(4, 44);
  await vi.waitFor(() => expect(files()).not.toEqual([]), DEADLINE_MS);
  voter.start();
  await vi.waitFor(() => expect(files()).toEqual([]), DEADLINE_MS);
  // From here on, the group needs that voter.
  await cluster.nodes[1]!.end('SIGKILL');
  await write(44, 45);
  const reader = cluster.client(2, STRONG_DB);
  expect(await vi.waitFor(() => reader.dbsize(), DEADLINE_MS)).toBe(45);
  expect(voter.output).not.toContain('receives a snapshot');
});
