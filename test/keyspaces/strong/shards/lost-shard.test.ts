import { expect, it } from 'vitest';
import { SLOW } from '../../../support/long.ts';
import { MOVES, ShardedNodes, STAYS } from './sharded-nodes.ts';

it('a lost shard delays no other, and gets its slots and scripts back when it is bootstrapped again', SLOW, () => {
  const nodes = new ShardedNodes({ shards: 2, replicas: 1 });
  nodes.advance(10_000);
  const [root, lost] = nodes
    .keyspaceOf('n1')
    .commands.describeShards()
    .shards.map(({ voters }) => voters[0]!);
  nodes.disconnect(lost!);
  nodes.kill(lost!);
  nodes.start(lost!);
  nodes.connect(lost!);
  nodes.advance(5_000);
  const client = nodes.client(root!);
  client.send(`EVAL "return 1" 1 ${STAYS}`);
  nodes.advance(100);
  expect(client.received()).toBe(':1');
  expect(client.call(`GET ${MOVES}`)).toContain('BOOTSTRAP 0/1');
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0')).toContain('name one');
  expect(client.call('COTERIE GROUPS BOOTSTRAP 0/1')).toBe('+OK');
  nodes.advance(5_000);
  expect(client.call(`EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1 ${MOVES}`)).toBe(':1');
});
