import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from './test-cluster.ts';

const COMMANDS = 300;

it('a graceful shutdown finishes the transaction of a client that has disconnected', async () => {
  const cluster = await TestCluster.start(3, ['--shutdown-timeout', '2m']);
  onTestFinished(() => cluster.stop());
  const node = cluster.nodes[0]!;
  const socket = connect(node.port, '127.0.0.1');
  // Commands on one key run one at a time, each with its round trips.
  socket.write(`SELECT 1\r\nMULTI\r\n${'INCR counter\r\n'.repeat(COMMANDS)}EXEC\r\n`);
  let replies = '';
  while (!replies.includes('*')) replies += String(await once(socket, 'data'));
  socket.resetAndDestroy();
  await node.end('SIGTERM');
  expect(await cluster.client(1, 1).get('counter')).toBe(`${COMMANDS}`);
});
