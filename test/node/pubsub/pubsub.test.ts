import { describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { Client } from '../linked-nodes.ts';
import { type Nodes, three } from '../test-nodes.ts';

/** A client of one node that can subscribe. */
function clientOf(nodes: Nodes, name: string, id = 1) {
  const client = new Client(nodes, name, { id });
  return {
    session: client.session,
    received: () => client.received(),
    send: (line: string) => client.send(line),
    /** Runs a command as far as it gets without time passing. */
    run(line: string): string {
      client.send(line);
      nodes.settle();
      return client.received();
    },
  };
}

const message = (channel: string, payload: string): string =>
  `*3 $7 message $${channel.length} ${channel} $${payload.length} ${payload}`;

describe('A published message', () => {
  it('reaches the subscribers on every node, each once, and PUBLISH counts them all', () => {
    const nodes = three();
    const subscribers = ['n1', 'n1', 'n2', 'n3'].map((name, i) => clientOf(nodes, name, i + 10));
    for (const each of subscribers) expect(each.run('SUBSCRIBE news')).toBe('*3 $9 subscribe $4 news :1');
    expect(clientOf(nodes, 'n1').run('PUBLISH news hello')).toBe(':4');
    expect(clientOf(nodes, 'n2').run('PUBLISH other hello')).toBe(':0');
    for (const each of subscribers) expect(each.received()).toBe(message('news', 'hello'));
  });

  it('reaches the subscribers of patterns and of shard channels, which are separate', () => {
    const nodes = three();
    const [byPattern, sharded] = [clientOf(nodes, 'n2'), clientOf(nodes, 'n3')];
    byPattern.run('PSUBSCRIBE n?ws*');
    sharded.run('SSUBSCRIBE news');
    const publisher = clientOf(nodes, 'n1');
    const counts = ['PUBLISH news 1', 'PUBLISH News 2', 'SPUBLISH news 3'].map(line => publisher.run(line));
    expect(counts).toEqual([':1', ':0', ':1']);
    expect(byPattern.received()).toBe('*4 $8 pmessage $5 n?ws* $4 news $1 1');
    expect(sharded.received()).toBe('*3 $8 smessage $4 news $1 3');
  });

  it('arrives when it is published after the reply to SUBSCRIBE, on whatever node', () => {
    const nodes = three();
    clientOf(nodes, 'n1').run('PUBLISH news early');
    const subscriber = clientOf(nodes, 'n3');
    subscriber.send('SUBSCRIBE news');
    expect(subscriber.received()).toBe('');
    expect(subscriber.send('PING')).toBe(false);
    nodes.settle();
    expect(subscriber.received()).toContain('subscribe');
    clientOf(nodes, 'n1').run('PUBLISH news hello');
    expect(subscriber.received()).toBe(message('news', 'hello'));
  });

  it('stays behind a long one that is in flight when the members first announce their interest', () => {
    const nodes = three();
    const subscriber = clientOf(nodes, 'n3');
    subscriber.run('SUBSCRIBE news');
    let late: Buffer | undefined;
    nodes.lost = ({ to, bytes }) => {
      if (to !== 'n3' || bytes.length < 70_000) return false;
      late = bytes;
      return true;
    };
    const publisher = clientOf(nodes, 'n1');
    for (const payload of ['x'.repeat(70_000), '1', '2']) publisher.run(`PUBLISH news ${payload}`);
    expect(subscriber.received()).toBe('');
    nodes.nodes.get('n3')!.receive('n1', late!);
    expect(subscriber.received().replace(/x+/, 'long')).toMatch(/ long .* 1 .* 2$/);
  });

  it('costs nothing on the bus for nodes without subscribers, once they have announced that', () => {
    const nodes = three();
    const sent: string[] = [];
    nodes.lost = ({ to, bytes }) => {
      if (bytes[0] === MessageType.countedPublish) sent.push(to);
      return false;
    };
    const subscriber = clientOf(nodes, 'n3');
    subscriber.run('SUBSCRIBE news');
    const publisher = clientOf(nodes, 'n1');
    publisher.run('PUBLISH other 1');
    expect(sent.splice(0)).toEqual(['n2', 'n3']);
    publisher.run('PUBLISH news 1');
    publisher.run('PUBLISH other 1');
    expect(sent).toEqual(['n3']);
    subscriber.run('UNSUBSCRIBE');
    nodes.advance(10_020);
    publisher.run('PUBLISH news 2');
    expect(sent).toEqual(['n3']);
  });
});

describe('A subscription', () => {
  it('begins after the request timeout although a member does not respond', () => {
    const nodes = three();
    clientOf(nodes, 'n2').run('PUBLISH news early');
    nodes.lost = ({ to }) => to === 'n2';
    const subscriber = clientOf(nodes, 'n1');
    expect(subscriber.run('SUBSCRIBE news')).toBe('');
    nodes.advance(600);
    expect(subscriber.received()).toBe('*3 $9 subscribe $4 news :1');
    nodes.lost = () => false;
    nodes.advance(200);
    clientOf(nodes, 'n2').run('PUBLISH news hello');
    expect(subscriber.received()).toBe(message('news', 'hello'));
  });

  it('is known to a member whose link was down when it began, as soon as the link is up', () => {
    const nodes = three();
    const publisher = clientOf(nodes, 'n2');
    publisher.run('PUBLISH news early');
    const node = nodes.nodes.get('n1')!;
    node.linkDown('n2');
    nodes.lost = ({ from, to }) => from === 'n1' && to === 'n2';
    const subscriber = clientOf(nodes, 'n1');
    expect(subscriber.run('SUBSCRIBE news')).toBe('*3 $9 subscribe $4 news :1');
    nodes.lost = () => false;
    node.linkUp(nodes.nodes.get('n2')!.member.identity());
    nodes.settle();
    publisher.run('PUBLISH news hello');
    expect(subscriber.received()).toBe(message('news', 'hello'));
  });

  it('ends with its connection', () => {
    const nodes = three();
    const subscriber = clientOf(nodes, 'n1');
    subscriber.run('SUBSCRIBE a b');
    subscriber.run('PSUBSCRIBE c*');
    const other = clientOf(nodes, 'n1', 2);
    expect(other.run('PUBSUB CHANNELS')).toBe('*2 $1 a $1 b');
    nodes.nodes.get('n1')!.clients.close(1);
    expect(other.run('PUBSUB CHANNELS')).toBe('*0');
    expect(other.run('PUBSUB NUMPAT')).toBe(':0');
    expect(other.run('PUBLISH a 1')).toBe(':0');
  });

  it('that has not begun when its connection ends never begins', () => {
    const nodes = three();
    const subscriber = clientOf(nodes, 'n1');
    subscriber.send('SUBSCRIBE news');
    nodes.nodes.get('n1')!.clients.close(1);
    nodes.settle();
    expect(clientOf(nodes, 'n1', 2).run('PUBSUB CHANNELS')).toBe('*0');
  });

  it('shows in CLIENT LIST and INFO', () => {
    const nodes = three();
    const subscriber = clientOf(nodes, 'n1');
    subscriber.run('HELLO 3');
    for (const line of ['SUBSCRIBE a b', 'PSUBSCRIBE a*', 'SSUBSCRIBE a']) subscriber.run(line);
    expect(subscriber.run('CLIENT LIST TYPE pubsub')).toMatch(/ flags=P .* sub=2 psub=1 ssub=1 /);
    expect(subscriber.run('CLIENT LIST TYPE normal')).not.toContain('flags');
    const info = subscriber.run('INFO stats');
    expect(info).toContain('pubsub_channels:2 pubsub_patterns:1 pubsubshard_channels:1 ');
  });
});

describe('A subscriber in RESP3', () => {
  it('runs every command, and gets messages as pushes', () => {
    const nodes = three();
    const subscriber = clientOf(nodes, 'n1');
    subscriber.run('HELLO 3');
    expect(subscriber.run('SUBSCRIBE news')).toBe('>3 $9 subscribe $4 news :1');
    expect(subscriber.run('SET k v')).toBe('+OK');
    clientOf(nodes, 'n2').run('PUBLISH news hello');
    expect(subscriber.received()).toBe('>3 $7 message $4 news $5 hello');
  });
});

describe('PUBLISH', () => {
  /** A publisher on n1, and one subscriber on each of the other nodes. */
  function remoteSubscribers() {
    const nodes = three();
    const subscribers = ['n2', 'n3'].map(name => clientOf(nodes, name));
    for (const each of subscribers) each.run('SUBSCRIBE news');
    return { nodes, subscribers, publisher: clientOf(nodes, 'n1') };
  }

  it('can be pipelined: later commands do not wait for the count', () => {
    const { nodes, publisher } = remoteSubscribers();
    expect(['PUBLISH news 1', 'PUBLISH other 2', 'PING'].map(publisher.send)).toEqual([true, true, true]);
    nodes.settle();
    expect(publisher.received()).toBe(':2 :0 +PONG');
  });

  it('waits for an unresponsive member once, and counts its subscribers again when it responds', () => {
    const { nodes, publisher } = remoteSubscribers();
    nodes.lost = ({ from, bytes }) => from === 'n3' && bytes[0] === MessageType.receivers;
    expect(publisher.run('PUBLISH news 1')).toBe('');
    nodes.advance(600);
    expect([publisher.received(), publisher.run('PUBLISH news 2')]).toEqual([':1', ':1']);
    nodes.lost = () => false;
    publisher.run('PUBLISH news 3');
    expect(publisher.run('PUBLISH news 4')).toBe(':2');
  });

  it('waits for earlier commands of its connection, so that subscribers find what they have written', () => {
    const nodes = three();
    nodes.areSlow = true;
    const publisher = clientOf(nodes, 'n1');
    publisher.send('SELECT 1');
    publisher.send('SET k v');
    expect(publisher.send('PUBLISH news written')).toBe(false);
    nodes.advance(100);
    expect(publisher.received()).toBe('+OK +OK');
    expect(publisher.send('PUBLISH news written')).toBe(true);
  });

  it('is refused before the cluster is bootstrapped', () => {
    const nodes = three();
    nodes.add('n4');
    expect(clientOf(nodes, 'n4').run('PUBLISH news hello')).toMatch(/^-CLUSTERDOWN /);
  });
});
