import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { until } from '../support/until.ts';
import { createCluster } from './test-cluster.ts';

it('A single server without a password accepts no node, and both say what to change', SLOW, async () => {
  const cluster = await createCluster(1, [], { subcommand: 'server' });
  const [single] = cluster.nodes;
  single!.start();
  await until('the single server explains', () => /no other node can join .* cluster-secret/.test(single!.output));
  const joiner = await cluster.addOutsider('joiner');
  await until('the other node explains', () => /no node to join has answered.* cluster-secret/.test(joiner.output));
  expect(joiner.output.match(/no node to join/g)).toHaveLength(1);
});
