import { describe, expect, it } from 'vitest';
import { BlockedClients } from '../../../src/strong/keyspace/blocked-clients/blocked-clients.ts';
import { RECORD_TTL_MS } from '../../../src/strong/machine/blocked-clients/undoable-pops.ts';
import { WaitQueue } from '../../../src/strong/shard/blocked-clients/wait-queue.ts';
import { INTERNAL_INDEX } from '../../../src/types/dataset/databases.ts';
import type { Nodes } from '../../node/test-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { groupOf, groupSeenBy, lastIndex, STRONG, StrongClient, threeStrong, waiting } from '../strong-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const popped = (key: string, element: string): string =>
  `*2\r\n$${key.length}\r\n${key}\r\n$${element.length}\r\n${element}\r\n`;

describe('Blocked clients', () => {
  it('are served in arrival order, whatever their nodes', () => {
    const nodes = threeStrong();
    const clients = [...NAMES, ...NAMES].map(name => waiting(nodes, name, 'BLPOP jobs 0'));
    const producer = new StrongClient(nodes, 'n2');
    for (const [i, client] of clients.entries()) {
      producer.call(`RPUSH jobs job${i}`);
      expect(client.replies()).toBe(popped('jobs', `job${i}`));
    }
  });

  it('are served after a script, a transaction or a RENAME has completed', () => {
    const nodes = threeStrong();
    const producer = new StrongClient(nodes, 'n2');
    const byScript = waiting(nodes, 'n1', 'BRPOP a b 0');
    producer.call([
      'EVAL',
      "redis.call('RPUSH', 'a', '1', '2') redis.call('DEL', 'a') redis.call('RPUSH', 'b', '3')",
      '0',
    ]);
    expect(byScript.replies()).toBe(popped('b', '3'));
    const byTransaction = waiting(nodes, 'n3', 'BLPOP a 0');
    for (const line of ['MULTI', 'RPUSH a 1', 'LPOP a', 'RPUSH a 2', 'EXEC']) producer.call(line);
    expect(byTransaction.replies()).toBe(popped('a', '2'));
    const byRename = waiting(nodes, 'n2', 'BLMOVE a done LEFT RIGHT 0');
    producer.call('RPUSH other x');
    producer.call('RENAME other a');
    expect(byRename.replies()).toBe('$1\r\nx\r\n');
    expect(producer.call('LRANGE done 0 -1')).toBe('*1\r\n$1\r\nx\r\n');
  });

  it('are served without a tick if an element arrives while the previous one is being popped', () => {
    const nodes = threeStrong();
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const follower = NAMES.find(name => name !== leader)!;
    const producer = new StrongClient(nodes, leader);
    for (let hops = 0; hops < 10; hops++) {
      const clients = [waiting(nodes, follower, 'BLPOP jobs 0'), waiting(nodes, follower, 'BLPOP jobs 0')];
      producer.send('RPUSH jobs 1');
      nodes.areSlow = true;
      for (let i = 0; i < hops; i++) nodes.settle();
      nodes.areSlow = false;
      producer.send('RPUSH jobs 2');
      nodes.settle();
      expect(clients.map(client => client.replies())).toEqual([popped('jobs', '1'), popped('jobs', '2')]);
    }
  });

  it('get several elements at once', () => {
    const nodes = threeStrong();
    const clients = NAMES.map(name => waiting(nodes, name, 'BLPOP jobs 0'));
    new StrongClient(nodes, 'n1').call('RPUSH jobs 1 2 3 4');
    expect(clients.map(client => client.replies()).toSorted()).toEqual(
      ['1', '2', '3'].map(each => popped('jobs', each)),
    );
    expect(new StrongClient(nodes, 'n1').call('LLEN jobs')).toBe(':1\r\n');
  });

  it('leave no entry in the log, and get nothing when they time out', SLOW, () => {
    for (const name of NAMES) {
      const nodes = threeStrong();
      const before = lastIndex(nodes);
      const client = waiting(nodes, name, 'BLPOP jobs 1.5');
      nodes.advance(1_250);
      expect(client.replies()).toBe('');
      nodes.advance(150);
      expect(client.replies()).toBe('*-1\r\n');
      expect(lastIndex(nodes)).toBe(before);
    }
  });

  it('get an available element when they time out, if the leader has not registered them', () => {
    plant(WaitQueue.prototype, 'wait', { value: () => {} });
    const nodes = threeStrong();
    const producer = new StrongClient(nodes, 'n1');
    const client = waiting(nodes, 'n2', 'BLPOP jobs 0.5');
    producer.call('RPUSH jobs 1');
    nodes.advance(600);
    expect(client.replies()).toBe(popped('jobs', '1'));
  });

  it('get WRONGTYPE if they time out before the leader has registered them', () => {
    plant(WaitQueue.prototype, 'wait', { value: () => {} });
    const client = new StrongClient(threeStrong(), 'n2');
    client.call('SET jobs 1');
    expect(client.call('BLPOP jobs 0.001')).toMatch(/^-WRONGTYPE /);
  });

  it('stay blocked if their key gets a value of another type, as in Redis', () => {
    const nodes = threeStrong();
    const client = waiting(nodes, 'n2', 'BLPOP jobs 5');
    new StrongClient(nodes, 'n1').call('SET jobs 1');
    nodes.advance(100);
    expect(client.replies()).toBe('');
    nodes.advance(5_000);
    expect(client.replies()).toBe('*-1\r\n');
  });

  it('keep their queue positions when the leader changes', () => {
    const nodes = threeStrong();
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const [first, second] = NAMES.filter(name => name !== leader);
    const clients = [first, second, first].map(name => waiting(nodes, name!, 'BLPOP jobs 0'));
    nodes.kill(leader);
    nodes.advance(5_000);
    const producer = new StrongClient(nodes, second!);
    for (const [i, client] of clients.entries()) {
      producer.call(`RPUSH jobs ${i}`);
      expect(client.replies()).toBe(popped('jobs', `${i}`));
    }
  });

  it('are skipped for the next one when they have disconnected', () => {
    const nodes = threeStrong();
    const gone = waiting(nodes, 'n1', 'BLPOP jobs 0');
    const next = waiting(nodes, 'n2', 'BLPOP jobs 0');
    gone.session.close();
    new StrongClient(nodes, 'n3').call('RPUSH jobs 1');
    expect(next.replies()).toBe(popped('jobs', '1'));
  });

  it('get what was meant for clients of a node that has died a moment ago', () => {
    const nodes = threeStrong();
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const [dead, living] = NAMES.filter(name => name !== leader);
    waiting(nodes, dead!, 'BLPOP jobs 0');
    const next = waiting(nodes, living!, 'BLPOP jobs 0');
    nodes.kill(dead!);
    new StrongClient(nodes, leader).call('RPUSH jobs 1');
    nodes.advance(1_000);
    expect(next.replies()).toBe(popped('jobs', '1'));
  });

  /** Sends a command, and disconnects when the client is about to be served. */
  function vanish(nodes: Nodes, command: string): void {
    const client = new StrongClient(nodes, 'n1');
    const { wake } = BlockedClients.prototype;
    plant(BlockedClients.prototype, 'wake', {
      value(this: BlockedClients, ids: readonly number[]) {
        wake.call(this, ids);
        client.session.close();
      },
    });
    client.send(command);
    nodes.advance(2_000);
    expect(client.replies()).toBe('');
  }

  it.each([
    ['RPUSH', 'BLMPOP 0 1 jobs LEFT COUNT 100', 'LRANGE'],
    ['ZADD', 'BZMPOP 0 1 jobs MIN COUNT 100', 'ZRANGE'],
  ])(
    'lose no element of %s if they disconnect after popping more than fits into one command',
    SLOW,
    (add, pop, range) => {
      const nodes = threeStrong();
      const other = new StrongClient(nodes, 'n2');
      for (let i = 0; i < 24; i++)
        other.call([add, 'jobs', ...(add === 'ZADD' ? [String(i)] : []), String(i).padEnd(750_000, '.')]);
      const order = (): string => other.call(`${range} jobs 0 -1`).replaceAll(/\.+/g, '');
      const before = order();
      vanish(nodes, pop);
      expect(before).toMatch(/^\*24\r/);
      expect(order()).toBe(before);
    },
  );

  it('lose no element if they disconnect while the keyspace is above maxmemory', () => {
    const nodes = threeStrong({ ...STRONG, maxMemoryBytes: 100_000 });
    const other = new StrongClient(nodes, 'n2');
    other.call([
      'EVAL',
      "redis.call('RPUSH', 'jobs', 'job') redis.call('SET', 'filler', string.rep('x', 200000))",
      '0',
    ]);
    expect(other.call('RPUSH jobs more')).toMatch(/^-OOM/);
    vanish(nodes, 'BLPOP jobs 0');
    expect(other.call('LRANGE jobs 0 -1')).toBe('*1\r\n$3\r\njob\r\n');
  });

  it('lose no element if they disconnect before their node has it', SLOW, () => {
    const { wake } = BlockedClients.prototype;
    for (const command of [
      'BLPOP jobs 0',
      'BRPOP jobs 0',
      'BLMPOP 0 1 jobs LEFT COUNT 2',
      'BLMPOP 0 1 jobs RIGHT COUNT 2',
    ]) {
      const nodes = threeStrong();
      const client = waiting(nodes, 'n1', command);
      plant(BlockedClients.prototype, 'wake', {
        value(this: BlockedClients, ids: readonly number[]) {
          wake.call(this, ids);
          client.session.close();
        },
      });
      const producer = new StrongClient(nodes, 'n2');
      producer.call('RPUSH jobs 1 2 3');
      expect(lastIndex(nodes)).toBeGreaterThan(2);
      expect(producer.call('LRANGE jobs 0 -1')).toBe('*3\r\n$1\r\n1\r\n$1\r\n2\r\n$1\r\n3\r\n');
    }
  });

  it('lose no element if they disconnect during a pop, and their node then shuts down', () => {
    const nodes = threeStrong();
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const name = NAMES.find(each => each !== leader)!;
    const client = waiting(nodes, name, 'BLPOP jobs 0');
    const producer = new StrongClient(nodes, leader);
    const { wake } = BlockedClients.prototype;
    const stopIfReady = (): void => void (nodes.nodes.get(name)?.prepareShutdown() === false && nodes.kill(name));
    plant(BlockedClients.prototype, 'wake', {
      value(this: BlockedClients, ids: readonly number[]) {
        wake.call(this, ids);
        client.session.close();
        expect(nodes.nodes.get(name)!.prepareShutdown()).toBe(true);
      },
    });
    producer.call('RPUSH jobs 1');
    for (let i = 0; i < 50; i++, nodes.advance(20)) stopIfReady();
    expect(nodes.nodes.has(name)).toBe(false);
    expect(client.session.connection.isClosed).toBe(true);
    expect(producer.call('LRANGE jobs 0 -1')).toBe('*1\r\n$1\r\n1\r\n');
  });

  /** A follower's client pops these jobs, and no message reaches that follower from then on. */
  function popUnheard(jobs: readonly string[], leaves: boolean) {
    const nodes = threeStrong();
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const name = NAMES.find(each => each !== leader)!;
    const producer = new StrongClient(nodes, leader);
    producer.call('SET first entry');
    const client = waiting(nodes, name, `BLMPOP 0 1 jobs LEFT COUNT ${jobs.length}`);
    const { wake } = BlockedClients.prototype;
    plant(BlockedClients.prototype, 'wake', {
      value(this: BlockedClients, ids: readonly number[]) {
        nodes.lost = ({ to }) => to === name;
        wake.call(this, ids);
        if (leaves) client.session.close();
      },
    });
    producer.call(['RPUSH', 'jobs', ...jobs]);
    expect(producer.call('LLEN jobs')).toBe(':0\r\n');
    return { nodes, producer, client };
  }

  it.each([
    ['disconnect', 1, true, ''],
    ['stay', 1, false, '-INDETERMINATE'],
    ['disconnect', 25_000, true, ''],
  ])(
    'lose no element if they %s, and their node never learns that it has popped %i',
    SLOW,
    (_, count, leaves, reply) => {
      const jobs = Array.from({ length: count }, (_, i) => String(i));
      const { nodes, producer, client } = popUnheard(jobs, leaves);
      // Long enough for the pop, and the first attempt to undo it, to time out.
      nodes.advance(6_000);
      nodes.lost = () => false;
      nodes.advance(4_000);
      expect(client.replies().split(' ')[0]).toBe(reply);
      expect(
        producer
          .call('LRANGE jobs 0 -1')
          .match(/(?<=\n)\d+/g)
          ?.join(),
      ).toBe(jobs.join());
    },
  );

  it('cause a warning if their node can undo a pop only after its record has expired', () => {
    const { nodes } = popUnheard(['1'], true);
    nodes.lost = () => true;
    nodes.advance(3_000);
    nodes.nowMs += RECORD_TTL_MS;
    nodes.lost = () => false;
    nodes.advance(5_000);
    expect(nodes.logged.filter(line => line.endsWith('may not have been put back'))).toHaveLength(1);
  });

  it('leave no undo record behind, and none that clients can see', () => {
    const nodes = threeStrong();
    const { databases } = groupOf(nodes, 'n1').machine;
    const client = new StrongClient(nodes, 'n1');
    for (const command of ['RPUSH jobs 1', 'BLPOP jobs 0']) client.call(command);
    expect(databases.at(INTERNAL_INDEX).store.accounts.keyCount).toBe(1);
    expect([client.call('DBSIZE'), client.call('INFO keyspace')]).toEqual([
      ':0\r\n',
      expect.not.stringContaining('db'),
    ]);
    nodes.advance(1_000);
    expect(databases.isEmpty).toBe(true);
  });

  it('can be unblocked by others', () => {
    const nodes = threeStrong();
    const [timed, failed] = [1, 2].map(() => waiting(nodes, 'n1', 'BLMOVE a b LEFT LEFT 0'));
    const other = new StrongClient(nodes, 'n1');
    const idOf = (client: StrongClient): number => client.session.connection.id;
    expect(other.call(`CLIENT UNBLOCK ${idOf(timed!)}`)).toBe(':1\r\n');
    expect(other.call(`CLIENT UNBLOCK ${idOf(failed!)} ERROR`)).toBe(':1\r\n');
    expect(other.call(`CLIENT UNBLOCK ${idOf(failed!)} ERROR`)).toBe(':0\r\n');
    expect(timed!.replies()).toBe('*-1\r\n');
    expect(failed!.replies()).toBe('-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n');
  });
});
