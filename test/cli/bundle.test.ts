/** The bundler rewrites the code (decision 0038), so its output is compared with the sources. */
import { describe, expect, it } from 'vitest';
import { startCluster } from '../e2e/test-cluster.ts';
import { SLOW } from '../support/long.ts';
import { coterie, startCoterie } from './coterie-process.ts';

/** The reports of `coterie simulate --json`, without their wall-clock time. */
function reportsIn(output: string): object[] {
  const lines = output.trimEnd().split('\n');
  return lines.map(line => ({ ...JSON.parse(line), wallMs: 0 }));
}

describe('The bundle', () => {
  it.for([
    ['the eventual, quorum and mirror keyspaces', '--keyspace 0,1,2 --faults disk --clients 8 --jobs 1'],
    ['a strong keyspace', '--shards 2'],
  ])('simulates %s exactly as the sources do', SLOW, async ([, flags]) => {
    const args = ['simulate', ...flags!.split(' '), '--nodes', '3', '--minutes', '0.05', '--seeds', '2', '--json'];
    const bundle = startCoterie(args);
    const sources = await coterie(args);
    expect([sources.status, (await bundle.ended).status], sources.stderr + bundle.stderr).toEqual([0, 0]);
    expect(reportsIn(sources.stdout)).toHaveLength(2);
    expect(reportsIn(bundle.stdout)).toEqual(reportsIn(sources.stdout));
  });

  it('shows no private field of a class in INFO', async () => {
    const cluster = await startCluster(1);
    const info = await cluster.client(0).info('everything');
    expect(info).toContain('total_commands_processed:');
    expect(info.match(/^.*\w\$\d.*$/gm)).toBeNull();
  });
});
