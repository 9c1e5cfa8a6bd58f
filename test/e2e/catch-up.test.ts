// @module-tag slow
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { DEADLINE_MS } from '../support/until.ts';
import { ON_DISK, startCluster } from './test-cluster.ts';

const STRONG_DB = 3;

it('A restarted voter gets what it has missed from files, which are then deleted', async () => {
  const cluster = await startCluster(3, ON_DISK);
  const client = cluster.client(0, STRONG_DB);
  const write = async (from: number, to: number): Promise<void> => {
    for (let i = from; i < to; i++) await vi.waitFor(() => client.set(`k${i}`, Buffer.alloc(500_000, i)), DEADLINE_MS);
  };
  const files = (): string[] =>
    cluster.nodes.slice(0, 2).flatMap(({ dir }) => readdirSync(join(dir, 'store', 'scratch')));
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
