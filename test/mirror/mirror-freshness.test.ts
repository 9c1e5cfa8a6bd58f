import { beforeEach, describe, expect, it } from 'vitest';
import { MIRROR } from '../dynamo/test-network.ts';
import { type Client, LinkedNodes } from '../node/linked-nodes.ts';
import { databaseOf, without } from './mirror-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];

describe('A node of a mirror keyspace that has been away', () => {
  let nodes: LinkedNodes;
  const clientOf = (name: string): Client => nodes.client(name, 'SELECT 2');
  const isCatchingUp = (name: string): boolean => databaseOf(nodes, name).isCatchingUp;

  beforeEach(() => {
    nodes = new LinkedNodes({ keyspaces: [{ ...MIRROR, durability: 'batched' }] });
    clientOf('n1').pipeline(['HSET session seen 1', 'SADD roles reader admin', 'INCR usage', 'PEXPIRE usage 2000']);
    nodes.advance(1_000);
  });

  function writeWithoutN3(): void {
    clientOf('n1').pipeline(['HSET session user ada', 'SADD roles admin', 'INCR usage', 'EXPIRE usage 1000']);
    nodes.advance(3_000);
  }

  /** Each of these returns with n3 back, before it has pulled. */
  const ABSENCES = {
    restart(): void {
      nodes.stop('n3');
      writeWithoutN3();
      nodes.start('n3');
      nodes.connect('n3');
      nodes.lost = without('n1n3', 'n2n3');
      nodes.advance(500);
    },
    stall(): void {
      const node = nodes.node('n3');
      nodes.nodes.delete('n3');
      writeWithoutN3();
      nodes.nodes.set('n3', node);
    },
    partition(): void {
      nodes.disconnect('n3');
      writeWithoutN3();
      nodes.connect('n3');
      nodes.lost = without('n1n3', 'n2n3');
      nodes.advance(500);
    },
  };

  function expectToActOnAllWrites(client: Client): void {
    const lines = ['DEL session', 'SREM roles admin', 'INCR usage'];
    const begun = client.sendTogether(lines);
    nodes.lost = () => false;
    expect(client.pipeline(lines.slice(begun))).toBe(':1 :1 :3');
    nodes.advance(1_000);
    for (const name of NAMES)
      expect(clientOf(name).pipeline(['EXISTS session', 'SMEMBERS roles', 'GET usage'])).toBe(':0 *1 $6 reader $1 3');
  }

  /** A client whose `SELECT` lets no time pass. */
  function immediateClientOf(name: string): Client {
    const client = nodes.client(name);
    client.send('SELECT 2');
    client.received();
    return client;
  }

  it.each(['restart', 'stall', 'partition'] as const)('pulls before it writes after a %s', absence => {
    ABSENCES[absence]();
    expectToActOnAllWrites(immediateClientOf('n3'));
  });

  it.each(['restart', 'stall', 'partition'] as const)('is the only one that waits after a %s', absence => {
    ABSENCES[absence]();
    expect(NAMES.map(isCatchingUp)).toEqual([false, false, true]);
    nodes.lost = () => false;
    nodes.advance(1_000);
    expect(NAMES.map(isCatchingUp)).toEqual([false, false, false]);
  });

  it('is not content with a member that has been away too', () => {
    nodes.stop('n2', 'n3');
    writeWithoutN3();
    for (const name of ['n2', 'n3']) nodes.start(name);
    for (const name of ['n2', 'n3']) nodes.connect(name);
    nodes.lost = without('n1n2', 'n1n3');
    nodes.advance(2_000);
    expectToActOnAllWrites(immediateClientOf('n3'));
  });

  it('serves reads meanwhile, but none that follows a waiting write of its connection', () => {
    ABSENCES.partition();
    expect(clientOf('n3').call('HLEN session')).toBe(':1');
    expect(immediateClientOf('n3').sendTogether(['SET post 1', 'SET comment 1', 'GET other'])).toBe(1);
  });

  it('writes after five seconds if no pull succeeds, and does not wait again', () => {
    ABSENCES.partition();
    const client = immediateClientOf('n3');
    client.send('SET k v');
    nodes.advance(4_000);
    expect(client.received()).toBe('');
    nodes.advance(600);
    expect([client.received(), isCatchingUp('n3')]).toEqual(['+OK', false]);
  });

  it('writes at once while it is cut off', () => {
    nodes.disconnect('n3');
    const client = immediateClientOf('n3');
    for (let count = 1; count <= 100; count++) {
      client.send('INCR hits');
      expect(client.received()).toBe(`:${count}`);
      nodes.advance(100);
    }
  });

  it('waits for links for a second after a start', () => {
    nodes.stop('n3');
    nodes.start('n3');
    nodes.advance(900);
    expect(isCatchingUp('n3')).toBe(true);
    nodes.advance(200);
    expect(isCatchingUp('n3')).toBe(false);
  });

  it('counts the values of waiting MSETs against maxmemory', () => {
    nodes = new LinkedNodes({ keyspaces: [{ ...MIRROR, maxMemoryBytes: 1 << 20 }] });
    ABSENCES.partition();
    const clients = Array.from({ length: 8 }, () => immediateClientOf('n3'));
    const value = 'x'.repeat(100_000);
    for (const [i, client] of clients.entries()) client.send(`MSET a${i} ${value} b${i} ${value}`);
    nodes.lost = () => false;
    nodes.advance(6_000);
    expect(new Set(clients.map(client => client.received().slice(0, 4)))).toEqual(new Set(['+OK', '-OOM']));
  });

  it('writes although it stalls again and again', () => {
    const client = immediateClientOf('n3');
    nodes.lost = without('n1n3', 'n2n3');
    nodes.nowMs += 1_500;
    client.send('SET k v');
    for (let stalls = 0; stalls < 5; stalls++) {
      nodes.nowMs += 1_500;
      nodes.advance(20);
    }
    expect(client.received()).toBe('+OK');
  });
});
