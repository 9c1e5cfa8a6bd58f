import { describe, expect, it } from 'vitest';
import { KeyspaceEvents } from '../../src/engine-host/keyspace-events.ts';
import type { Node } from '../../src/node/node.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { groupSeenBy, ON_DISK, STRONG } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { client, Nodes } from './test-nodes.ts';

const KEYSPACES = [EVENTUAL, QUORUM, MIRROR, STRONG];

/** Three nodes with a client on each. */
function cluster() {
  const nodes = new Nodes({ keyspaces: KEYSPACES }).bootstrap();
  const ask = (node: Node, ...lines: readonly string[]): string => {
    const { execute, output } = client(node, 7);
    for (const line of lines) {
      execute(line);
      nodes.advance(200);
    }
    return output();
  };
  const at = (name: string): Node => nodes.nodes.get(name)!;
  /** The events that a new subscriber of a node gets from now on, such as `3 set a`. */
  const listen = (name: string): (() => readonly string[]) => {
    const { execute, session, output } = client(at(name), 9);
    execute('PSUBSCRIBE __keyevent@*');
    nodes.advance(600);
    output();
    return () => {
      session.sendMessages(1 << 20);
      return [...output().matchAll(/__keyevent@(\d+)__:([\w-]+)\r\n\$\d+\r\n(.*)\r\n/g)].map(
        ([, db, event, key]) => `${db} ${event} ${key}`,
      );
    };
  };
  return { nodes, at, ask, listen };
}

describe('A keyspace event', () => {
  it('comes once to a subscriber of any node, though three nodes run the command', () => {
    const { at, ask, listen } = cluster();
    expect(ask(at('n1'), 'CONFIG SET notify-keyspace-events EA')).toBe('+OK\r\n');
    const received = ['n1', 'n2', 'n3'].map(listen);
    ask(at('n2'), 'SELECT 3', 'SET a 1', 'RPUSH l x', 'LPOP l', 'EVAL redis.call("SET","b",1) 0', 'GET a');
    ask(at('n3'), 'SELECT 1', 'SET c 1', 'DEL c d', 'SELECT 0', 'SET e 1 EX 100', 'INCR f');
    for (const events of received)
      expect(events()).toEqual([
        ...['3 set a', '3 rpush l', '3 lpop l', '3 del l', '3 set b'],
        ...['1 set c', '1 del c', '0 set e', '0 expire e', '0 incrby f'],
      ]);
  });

  it('comes once from a transaction, and from a blocked client', SLOW, () => {
    const { nodes, at, ask, listen } = cluster();
    ask(at('n1'), 'CONFIG SET notify-keyspace-events EA');
    const events = listen('n1');
    const waiting = client(at('n3'), 8);
    waiting.execute('SELECT 3');
    waiting.execute('BLPOP l 0');
    nodes.advance(200);
    ask(at('n2'), 'SELECT 3', 'MULTI', 'SET a 1', 'RPUSH l x y', 'DEL a', 'EXEC');
    nodes.advance(200);
    expect(waiting.output()).toContain('$1\r\nx\r\n');
    expect(events()).toEqual(['3 set a', '3 rpush l', '3 del a', '3 lpop l']);
  });

  it('comes once after another node has become the leader', SLOW, () => {
    const { nodes, at, ask, listen } = cluster();
    ask(at('n1'), 'CONFIG SET notify-keyspace-events EA');
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const [other, third] = ['n1', 'n2', 'n3'].filter(name => name !== leader) as [string, string];
    const events = listen(other);
    ask(at(third), 'SELECT 3', 'SET a 1 PX 1500');
    nodes.kill(leader);
    for (const name of [other, third]) at(name).linkDown(leader);
    nodes.advance(5_000);
    ask(at(third), 'SELECT 3', 'SET b 1');
    expect(events()).toEqual(['3 set a', '3 expire a', '3 expired a', '3 set b']);
  });

  it('reports within a second that a key has expired, though no client reads it', SLOW, () => {
    const { nodes, at, ask, listen } = cluster();
    ask(at('n1'), 'CONFIG SET notify-keyspace-events Ex');
    const events = listen('n2');
    ask(at('n3'), 'SELECT 3', 'SET a 1 PX 1000', 'HSET h f 1', 'PEXPIRE h 1000', 'SELECT 1', 'SET b 1 PX 1000');
    ask(at('n3'), 'SELECT 2', 'SET c 1 PX 1000', 'SELECT 0', 'SET d 1 PX 1000');
    nodes.advance(1_500);
    expect(events()).toEqual(['3 expired a', '3 expired h', '1 expired b', '2 expired c', '0 expired d']);
  });

  it('is not published again by a node that replays its log at startup', () => {
    const nodes = new Nodes();
    const options = { keyspaces: [EVENTUAL, ON_DISK], alone: true, expectNodes: 1, keyspaceEvents: 'g$E' };
    nodes.add('n1', options);
    nodes.advance(1_000);
    const { execute } = client(nodes.nodes.get('n1')!);
    for (const line of ['SELECT 3', 'SET a 1', 'DEL a']) {
      execute(line);
      nodes.advance(100);
    }
    nodes.kill('n1');
    const published: string[] = [];
    plant(KeyspaceEvents.prototype, 'publish', {
      value: (_: number, key: Buffer, event: string) => published.push(`${event} ${key}`),
    });
    nodes.add('n1', options);
    nodes.advance(3_000);
    const later = client(nodes.nodes.get('n1')!);
    for (const line of ['SELECT 3', 'SET b 1']) {
      later.execute(line);
      nodes.advance(100);
    }
    expect(published).toEqual(['new b', 'set b']);
  });
});

describe('notify-keyspace-events', () => {
  const GET = 'CONFIG GET notify-keyspace-events';
  const shown = (value: string): string => `*2\r\n$22\r\nnotify-keyspace-events\r\n$${value.length}\r\n${value}\r\n`;

  it('applies to all nodes, also for one that joins later', SLOW, () => {
    const { nodes, at, ask } = cluster();
    expect(ask(at('n1'), GET)).toBe(shown(''));
    ask(at('n2'), 'CONFIG SET notify-keyspace-events xE');
    nodes.add('n4', { keyspaces: KEYSPACES, expectNodes: 100 });
    for (const name of ['n1', 'n2', 'n3']) nodes.link(name, 'n4');
    nodes.advance(10_000);
    for (const name of ['n1', 'n2', 'n3', 'n4']) expect(ask(at(name), GET)).toBe(shown('xE'));
  });

  it('is kept when all nodes restart with their disks', () => {
    const nodes = new Nodes();
    const options = { keyspaces: [{ ...EVENTUAL, durability: 'sync' }], alone: true, expectNodes: 1 } as const;
    const run = (line: string): string => {
      const { execute, output } = client(nodes.nodes.get('n1')!);
      execute(line);
      nodes.advance(2_000);
      return output();
    };
    nodes.add('n1', options);
    nodes.advance(1_000);
    run('CONFIG SET notify-keyspace-events KEA');
    nodes.kill('n1');
    nodes.add('n1', { ...options, keyspaceEvents: 'gE' });
    nodes.advance(1_000);
    expect(run(GET)).toBe(shown('AKE'));
  });
});
