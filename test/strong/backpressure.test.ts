import { expect, it } from 'vitest';
import { SLOW } from '../support/long.ts';
import { StrongClient, threeStrong } from './strong-nodes.ts';

it('A connection starts no further command while 2 MiB of its arguments are in flight', () => {
  const nodes = threeStrong();
  const [client, other] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n1')];
  const set = ['SET', 'k', 'x'.repeat(1 << 20)];
  expect([client.send(set), client.send(set), client.send(set), other.send(set)]).toEqual([true, true, false, true]);
  nodes.advance(200);
  expect([client.replies(), client.send(set)]).toEqual(['+OK\r\n+OK\r\n', true]);
});

it('With 32 MiB in flight on its node, a connection runs one command at a time', () => {
  const nodes = threeStrong();
  const set = ['SET', 'k', 'x'.repeat(1 << 20)];
  for (let i = 0; i < 32; i++) new StrongClient(nodes, 'n1').send(set);
  const client = new StrongClient(nodes, 'n1');
  expect([client.send('INCR n'), client.send('INCR n')]).toEqual([true, false]);
});

it('A backlog that outlasts the timeout fails no command, and another client does not wait for it', SLOW, () => {
  const nodes = threeStrong();
  const [client, other] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n1')];
  client.call(['RPUSH', 'list', ...Array.from({ length: 50_000 }, (_, i) => `${i}`)]);
  nodes.areSlow = true;
  // Each search takes 50 event-loop iterations, which is a second here.
  for (let i = 0; i < 30; i++) client.send(`LREM list 1 ${49_999 - i}`);
  nodes.advance(200);
  other.send('INCR n');
  nodes.advance(12_000);
  const replies = client.replies();
  expect([other.replies(), replies.length < 20 * ':1\r\n'.length]).toEqual([':1\r\n', true]);
  nodes.advance(25_000);
  expect(replies + client.replies()).toBe(':1\r\n'.repeat(30));
});

it('The queued reads of a client wait, without a timeout, until it has read its replies', SLOW, () => {
  const nodes = threeStrong();
  const client = new StrongClient(nodes, 'n1');
  client.call(`SETRANGE k ${8 << 20} x`);
  for (let i = 0; i < 24; i++) client.send('GET k');
  nodes.advance(10_000);
  expect(client.session.output.byteLength).toBeLessThan(80 << 20);
  let values = 0;
  for (let i = 0; i < 4; i++, nodes.advance(200)) values += client.replies().split('x\r\n').length - 1;
  expect(values).toBe(24);
});
