import { expect, it } from 'vitest';
import { client, three } from './test-nodes.ts';

it('CLIENT KILL removes a client and its subscriptions before it replies', () => {
  const nodes = three();
  const node = nodes.nodes.get('n1')!;
  const [killer, killed] = [client(node, 1), client(node, 2)];
  killed.execute('SUBSCRIBE news');
  killed.output();
  for (const line of ['CLIENT KILL ID 2', 'CLIENT LIST ID 2', 'PUBSUB NUMSUB news', 'INFO clients']) {
    killer.execute(line);
    nodes.settle();
  }
  expect(killer.output()).toMatch(/^:1\r\n\$0\r\n\r\n\*2\r\n\$4\r\nnews\r\n:0\r\n[\s\S]*\r\nconnected_clients:1\r\n/);
  expect(killed.session.connection.isClosed).toBe(true);
});

it("CLIENT KILL closes the caller's own connection after the reply", () => {
  const nodes = three();
  const { execute, output, session } = client(nodes.nodes.get('n1')!);
  execute('CLIENT KILL ID 1 SKIPME no');
  nodes.settle();
  expect([output(), session.connection.isClosing, session.connection.isClosed]).toEqual([':1\r\n', true, false]);
});
