import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { PubSub } from '../../../src/node/pubsub/pubsub.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { defaultNodes, scriptOf } from './transaction-nodes.ts';

const COUNT = `EVAL "return redis.call('publish', 'news', 'm' .. redis.call('incr', KEYS[1]))" 1 k`;

const heardBy = (subscriber: Client): string => (subscriber.received().match(/(?<= m)\d+/g) ?? []).join(' ');

/** Three nodes, named by their place among the owners of `k`, and a subscriber on the last. */
function setUp(db: number) {
  const nodes = defaultNodes();
  const [first, second, third] = nodes.ownersOf('k', db) as [string, string, string];
  const subscriber = nodes.client(third, 'SUBSCRIBE news');
  return { nodes, first, second, third, subscriber };
}

describe.each([0, 1])('the messages of scripts in database %i', db => {
  it('arrive in the commit order of their slot, from clients on all nodes', () => {
    const { nodes, subscriber } = setUp(db);
    const clients = [...nodes.nodes.keys()].map(name => ({ client: nodes.at(name, db), left: 5 }));
    nodes.areSlow = true;
    for (let turn = 0; turn < 150; turn++) {
      for (const each of clients) if (each.left > 0 && each.client.send(COUNT)) each.left--;
      nodes.advance(10);
    }
    expect(heardBy(subscriber)).toBe(Array.from({ length: 15 }, (_, i) => i + 1).join(' '));
  });

  it.each([
    ['PUBLISH', ['PUBLISH news m2']],
    ['a script on another slot', [scriptOf(['PUBLISH news m2'], ['other'])]],
    ['a script without keys', [scriptOf(['PUBLISH news m2'], [])]],
    ['a strong keyspace', ['SELECT 3', scriptOf(['PUBLISH news m2'], ['other'])]],
  ])('are not overtaken by the next of their connection, from %s', (_, next) => {
    const { nodes, first, second, subscriber } = setUp(db);
    const client = nodes.at(second, db);
    nodes.hold(({ from, bytes }) => from === first && bytes.includes('newsm1'));
    let lines = [COUNT, ...next];
    for (let turn = 0; turn < 10; turn++) {
      lines = lines.slice(client.sendTogether(lines));
      nodes.advance(20);
    }
    expect(heardBy(subscriber)).toBe('');
    nodes.release();
    nodes.advance(100);
    client.pipeline(lines);
    expect(heardBy(subscriber)).toBe('1 2');
  });

  it('do not fail their script if a node with subscribers does not confirm them', () => {
    const { nodes, second, third } = setUp(db);
    const client = nodes.at(second, db);
    nodes.lost = ({ from, bytes }) => from === third && bytes[0] === MessageType.receivers;
    // The owner waits longer for 3 MB than the client's node does for a request of 100 kB.
    const script = "local m = ARGV[1] for i = 1, 5 do m = m .. m end return redis.call('publish', 'news', m)";
    expect(client.call(`EVAL "${script}" 1 k ${'m'.repeat(100_000)}`)).toBe(':1');
  });
});

it('a script that changes nothing publishes after an earlier one that waits for its replicas', () => {
  const { nodes, first, subscriber } = setUp(1);
  const [writer, reader] = [nodes.at(first, 1), nodes.at(first, 1)];
  for (const client of [writer, reader]) client.call('COTERIE CONSISTENCY READ ONE');
  nodes.hold(({ to, bytes }) => to === first && !PubSub.receives(bytes));
  writer.send(COUNT);
  nodes.settle();
  reader.send(`EVAL "redis.call('publish', 'news', 'm' .. redis.call('get', KEYS[1]) + 1)" 1 k`);
  nodes.settle();
  nodes.release();
  nodes.advance(100);
  expect(heardBy(subscriber)).toBe('1 2');
});
