import { describe, expect, it } from 'vitest';
import { ANY_LENGTH } from '../../../src/commands/core/key-operation.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { type SimulatedClient, SimulatedCluster } from '../../../src/sim/index.ts';
import { bytesOf } from '../../../src/storage/operations/detached-value.ts';
import type { Outcome } from '../../../src/storage/operations/outcome.ts';
import type { Client } from '../../node/linked-nodes.ts';
import { CrdtNodes, plain } from '../../records/crdt/crdt-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { EVENTUAL, TestNetwork } from '../test-network.ts';

type Command = readonly [name: string, ...args: string[]];

function passToken(from: SimulatedClient, to: SimulatedClient): void {
  to.call('COTERIE', 'SESSION', from.call('COTERIE', 'SESSION') as string);
}

/** Three nodes, of which `n1` has written `new` to a key that the others have as `old`. */
function withNewerOn1(): SimulatedCluster {
  const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
  cluster.client('n2').call('SET', 'k', 'old');
  cluster.advance(100);
  cluster.cut('n1', 'n2');
  cluster.cut('n1', 'n3');
  cluster.client('n1').call('SET', 'k', 'new');
  return cluster;
}

/** Three nodes, named in the order in which they own the key `k`. */
function ownersOfK() {
  const nodes = new CrdtNodes();
  const [first, second, third] = nodes.ownersOf('k') as [string, string, string];
  nodes.advance(3_000);
  return { nodes, first, second, third };
}

/** Has the first owner of `k` write a thousand other keys of its slot. */
function keepBusy(client: Client): void {
  for (let i = 0; i < 1_000; i++) client.call(`APPEND {k}other${i} 1`);
}

describe('a session in database 0', () => {
  it('that has seen a value on one node never sees an older one on another that receives its token', () => {
    const cluster = withNewerOn1();
    const [reader, moved, other] = [cluster.client('n1'), cluster.client('n2'), cluster.client('n2')];
    expect(reader.call('GET', 'k')).toBe('new');
    const token = reader.call('COTERIE', 'SESSION') as string;
    expect(moved.call('COTERIE', 'SESSION', token)).toBe('OK');
    expect(() => moved.call('GET', 'k')).toThrow(/^STALE this session has seen data on n1/);
    expect(other.call('GET', 'k')).toBe('old');
    cluster.mend('n1', 'n2');
    cluster.mend('n1', 'n3');
    cluster.advance(3_000);
    expect(moved.call('GET', 'k')).toBe('new');
  });

  it('that has seen a key flushed on one node never sees its value on another that receives its token', SLOW, () => {
    const cluster = withNewerOn1();
    const [reader, moved, other] = [cluster.client('n1'), cluster.client('n2'), cluster.client('n2')];
    expect(reader.call('FLUSHDB')).toBe('OK');
    expect(reader.call('GET', 'k')).toBeNull();
    expect(moved.call('COTERIE', 'SESSION', reader.call('COTERIE', 'SESSION') as string)).toBe('OK');
    expect(() => moved.call('GET', 'k')).toThrow(/^STALE this session has seen data on n1/);
    expect(other.call('GET', 'k')).toBe('old');
    cluster.mend('n1', 'n2');
    cluster.mend('n1', 'n3');
    cluster.advance(3_000);
    expect(moved.call('GET', 'k')).toBeNull();
  });

  it('waits up to session-timeout for what its node lacks', () => {
    const cluster = withNewerOn1();
    const token = cluster.client('n1');
    token.call('GET', 'k');
    const moved = cluster.client('n2');
    moved.call('COTERIE', 'SESSION', token.call('COTERIE', 'SESSION') as string);
    const before = cluster.nowMs;
    expect(() => moved.call('GET', 'k')).toThrow('STALE');
    expect(cluster.nowMs - before).toBeGreaterThanOrEqual(1_000);
    expect(cluster.nowMs - before).toBeLessThan(1_200);
  });

  it('does not wait for a node that is known to be dead', SLOW, () => {
    const cluster = withNewerOn1();
    const token = cluster.client('n1');
    token.call('GET', 'k');
    const moved = cluster.client('n2');
    moved.call('COTERIE', 'SESSION', token.call('COTERIE', 'SESSION') as string);
    cluster.down('n1');
    cluster.advance(10_000);
    const before = cluster.nowMs;
    expect(() => moved.call('GET', 'k')).toThrow('STALE');
    expect(cluster.nowMs - before).toBeLessThan(200);
  });

  it('that needs nothing which only the dead node had gets no STALE', () => {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    const first = cluster.client('n1');
    for (let i = 0; i < 30; i++) first.call('SET', `k${i}`, `v${i}`);
    const token = first.call('COTERIE', 'SESSION') as string;
    cluster.down('n1');
    const moved = cluster.client('n2');
    moved.call('COTERIE', 'SESSION', token);
    for (let i = 0; i < 30; i++) expect(moved.call('GET', `k${i}`)).toBe(`v${i}`);
  });

  it.each([
    ['DEL', []],
    ['PEXPIRE', ['1']],
  ])('gets no STALE after %s and garbage collection, when the writer that it saw is down', (command, args) => {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    const [writer, moved] = [cluster.client('n1'), cluster.client('n2')];
    const keys = [...'abcdefghij'];
    for (const key of keys) writer.call('SET', key, 'v');
    moved.call('COTERIE', 'SESSION', writer.call('COTERIE', 'SESSION') as string);
    for (const key of keys) writer.call(command, key, ...args);
    cluster.advance(10_000);
    cluster.down('n1');
    for (const key of keys) expect(moved.call('GET', key)).toBeNull();
  });

  it('refuses a token that no node of this cluster has issued', () => {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    const foreign = new SimulatedCluster({ nodes: 3, seed: 2 }).client('n1').call('COTERIE', 'SESSION') as string;
    const own = cluster.client('n1').call('COTERIE', 'SESSION') as string;
    const client = cluster.client('n2');
    for (const token of [foreign, own.slice(0, -1), `${own}A`, `B${own.slice(1)}`, 'x', ''])
      expect(() => client.call('COTERIE', 'SESSION', token)).toThrow(
        'ERR the session token is invalid or from another cluster',
      );
    expect(client.call('COTERIE', 'SESSION', own)).toBe('OK');
  });

  it('with more slots than a token carries misses none of them after the death of their node', () => {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    const first = cluster.client('n1');
    for (let i = 0; i < 300; i++) first.call('SET', `k${i}`, `v${i}`);
    const token = first.call('COTERIE', 'SESSION') as string;
    expect(token.length).toBeLessThan(60);
    cluster.down('n1');
    const moved = cluster.client('n2');
    moved.call('COTERIE', 'SESSION', token);
    for (let i = 0; i < 300; i++) expect(moved.call('GET', `k${i}`)).toBe(`v${i}`);
  });

  it('with more slots than a token carries is refused where they may be missing, and only there', SLOW, () => {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    cluster.client('n2').call('SET', 'k7', 'old');
    cluster.advance(100);
    cluster.cut('n1', 'n2');
    cluster.cut('n1', 'n3');
    const first = cluster.client('n1');
    for (let i = 0; i < 100; i++) first.call('SET', `k${i}`, `v${i}`);
    const moved = cluster.client('n2');
    moved.call('COTERIE', 'SESSION', first.call('COTERIE', 'SESSION') as string);
    expect(() => moved.call('GET', 'k7')).toThrow(/^STALE this session has seen data on n1/);
    expect(cluster.client('n2').call('GET', 'k7')).toBe('old');
    cluster.mend('n1', 'n2');
    cluster.mend('n1', 'n3');
    cluster.advance(3_000);
    for (let i = 0; i < 100; i++) expect(moved.call('GET', `k${i}`)).toBe(`v${i}`);
  });

  it.each([3, 30])('that has read %i keys on a rebuilding node sees nothing older when that node forwards', count => {
    const network = new TestNetwork({ nodes: 3, keyspaces: [EVENTUAL] });
    const keys = Array.from({ length: count }, (_, i) => Buffer.from(`k${i}`));
    for (const key of keys) network.set('n2', String(key), 'old', 0);
    network.advance(20);
    // Only reads pass: n1 cannot rebuild or repair, and coordinates because its forwarded reads get no response.
    const passing = ['read', 'readReply'];
    network.lost = ({ type }) => !passing.includes(type);
    network.restartEmpty('n1');
    for (const key of keys) network.plant('n1', key, 'new', 0);
    const database = network.node('n1').engine.databases.get(0)!;
    const session = database.newSessionState();
    const readAll = (): readonly string[] => {
      const values: string[] = [];
      const complete = (outcome: Outcome): void =>
        void values.push(outcome.status === 'read' ? String(Buffer.from(bytesOf(outcome.found!))) : outcome.status);
      for (const key of keys)
        database.run(
          { kind: 'read', db: 0, slot: slotOf(key), key, need: 1, maxValueBytes: ANY_LENGTH },
          { complete },
          session,
        );
      network.advance(400);
      return values;
    };
    expect(readAll()).toEqual(keys.map(() => 'new'));
    passing.push('forward', 'forwardReply');
    expect(readAll()).toEqual(keys.map(() => 'new'));
  });

  it('on one connection survives the death of the node that has run its commands', () => {
    const cluster = new SimulatedCluster({ nodes: 5, seed: 1 });
    const client = cluster.client('n5');
    for (let i = 0; i < 200; i++) client.call('SET', `k${i}`, `v${i}`);
    cluster.down('n1');
    for (let i = 0; i < 200; i++) expect(client.call('GET', `k${i}`)).toBe(`v${i}`);
  });

  it('has a token of a few bytes as soon as all replicas have what it has seen', SLOW, () => {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    const client = cluster.client('n1');
    for (let i = 0; i < 10; i++) client.call('SET', `k${i}`, `v${i}`);
    expect((client.call('COTERIE', 'SESSION') as string).length).toBeLessThan(300);
    cluster.advance(30_000);
    expect((client.call('COTERIE', 'SESSION') as string).length).toBeLessThan(20);
  });
});

describe('a connection that receives the token of a busy session', () => {
  const GET_IN_SCRIPT: Command = ['EVAL', "return redis.call('GET', KEYS[2])", '2', '{k}mine', 'k'];

  /** A user's requests alternate between `n1` and a pooled connection to `n2`. `n1` is cut off before `write`. */
  function pooledAfter(history: (writer: SimulatedClient, pooled: SimulatedClient) => void, write: Command) {
    const cluster = new SimulatedCluster({ nodes: 3, seed: 1 });
    const [writer, pooled] = [cluster.client('n1'), cluster.client('n2')];
    history(writer, pooled);
    cluster.advance(6_000);
    cluster.cut('n1', 'n2');
    cluster.cut('n1', 'n3');
    cluster.advance(6_000);
    writer.call(...write);
    for (let i = 0; i < 30; i++) writer.call('SET', `other${i}`, '1');
    passToken(writer, pooled);
    return { cluster, pooled };
  }

  function sawInToken(writer: SimulatedClient, pooled: SimulatedClient): void {
    writer.call('SET', 'k', 'old');
    passToken(writer, pooled);
  }

  function sawBeforeDeletion(writer: SimulatedClient, pooled: SimulatedClient): void {
    sawInToken(writer, pooled);
    writer.call('DEL', 'k');
  }

  function wroteItself(_: SimulatedClient, pooled: SimulatedClient): void {
    pooled.call('SET', 'k', 'old');
  }

  it.each([sawInToken, sawBeforeDeletion, wroteItself])('does not rely on an earlier version: %o', history => {
    const { cluster, pooled } = pooledAfter(history, ['SET', 'k', 'new']);
    pooled.call('SET', '{k}mine', '1');
    const commands: readonly Command[] = [['GET', 'k'], ['APPEND', 'k', '!'], GET_IN_SCRIPT];
    for (const command of commands)
      expect(() => pooled.call(...command)).toThrow(/^STALE this session has seen data on n1/);
    cluster.mend('n1', 'n2');
    cluster.mend('n1', 'n3');
    cluster.advance(3_000);
    expect(pooled.call('GET', 'k')).toBe('new');
  });

  it('does not rely on the fields that it has seen earlier', () => {
    const { pooled } = pooledAfter((_, own) => own.call('HSET', 'k', 'f', 'old'), ['HSET', 'k', 'f', 'new']);
    expect(() => pooled.call('HGET', 'k', 'f')).toThrow('STALE');
  });

  it('reads a key that it has overwritten, also on another node', () => {
    const { cluster, pooled } = pooledAfter(sawInToken, ['SET', 'k', 'new']);
    pooled.call('SET', 'k', 'mine');
    expect(pooled.call('GET', 'k')).toBe('mine');
    const moved = cluster.client('n3');
    passToken(pooled, moved);
    expect(moved.call('GET', 'k')).toBe('mine');
  });
});

describe.each([
  ['few keys', 0, false],
  ['more slots than a token carries', 30, false],
  ['more slots than a token carries, also on another node', 30, true],
])('a session that has written %s', (_, otherKeys, hasMoved) => {
  /** A client of the second owner of `k`. No write is replicated until its command `route`. */
  function withoutReplication() {
    const { nodes, first, second, third } = ownersOfK();
    nodes.client(first, 'SET k older', 'HSET {k}h f older');
    nodes.advance(30_000);
    const others = Array.from({ length: otherKeys }, (_, i) => `SET other${i} 1`);
    const client = nodes.client(second);
    const present = (token: string): string => client.call(`COTERIE SESSION ${plain(token)}`);
    const write = (...lines: readonly string[]): void => {
      for (const line of [...others, ...lines]) expect(client.call(line)).not.toMatch(/^-/);
    };
    const route = (line: string): string => {
      nodes.advance(20);
      // The third owner responds first.
      let responses = 0;
      nodes.lost = ({ from, bytes }) => from === second && bytes[0] === MessageType.readReply && ++responses <= 2;
      return plain(client.call(line));
    };
    nodes.lost = ({ bytes }) => bytes[0] === MessageType.replicate || bytes[0] === MessageType.batchedWrites;
    if (hasMoved) present(nodes.client(third, ...others).call('COTERIE SESSION'));
    return { nodes, first, present, write, route };
  }

  describe.each([
    ['SET k new', 'APPEND k !', ':4'],
    ['DEL k', 'SETNX k mine', ':1'],
    ['HSET {k}h f new', `EVAL "return redis.call('HGET', KEYS[2], 'f')" 2 {k}none {k}h`, 'new'],
  ])('sees its %s at the first owner, which has not received it', (line, routed, reply) => {
    it('at once', () => {
      const { write, route } = withoutReplication();
      write(line);
      expect(route(routed)).toBe(reply);
    });

    it('after an earlier token', () => {
      const { nodes, first, present, write, route } = withoutReplication();
      const token = nodes.client(first, 'SET k earlier', 'HSET {k}h g earlier').call('COTERIE SESSION');
      nodes.advance(20);
      write(line);
      present(token);
      expect(route(routed)).toBe(reply);
    });
  });

  it.each(['SET k z EX 0', 'SETEX k never z', 'PSETEX k 9223372036854775807 z'])(
    'sees its SET at the first owner after a transaction in which %s has failed',
    failing => {
      const { nodes, first, write, route } = withoutReplication();
      nodes.client(first, 'SET k earlier');
      nodes.advance(20);
      write('SET k new', 'MULTI', failing, 'APPEND {k}other 1');
      expect(route('EXEC')).toContain('-ERR');
      expect(route('APPEND k !')).toBe(':4');
    },
  );
});

describe.each([
  { old: 'SET k old', write: 'APPEND k !', read: 'GET k', reply: 'old!' },
  {
    old: 'HSET k f old',
    write: `EVAL "return redis.call('HSET', KEYS[1], 'f', 'new')" 1 k`,
    read: 'HGET k f',
    reply: 'new',
  },
])('after 1,000 further writes at the first owner, a session that has sent $write', ({ old, write, read, reply }) => {
  function busyAfterWrite({ isInTransit }: { readonly isInTransit: boolean }) {
    const { nodes, second, third } = ownersOfK();
    const client = nodes.client(second, old);
    nodes.advance(20);
    nodes.lost = ({ bytes }) => isInTransit && bytes[0] === MessageType.replicate;
    client.call(write);
    nodes.lost = () => false;
    keepBusy(client);
    return { nodes, client, second, third };
  }

  it('sees it while it is in transit', () => {
    const { nodes, client, second } = busyAfterWrite({ isInTransit: true });
    expect(plain(nodes.client(second).call(read))).toBe('old');
    expect(plain(client.call(read))).toBe(reply);
  });

  it('sees it on another node', () => {
    const { nodes, client, third } = busyAfterWrite({ isInTransit: true });
    const moved = nodes.client(third, `COTERIE SESSION ${plain(client.call('COTERIE SESSION'))}`);
    expect(plain(moved.call(read))).toBe(reply);
  });

  it('reads other slots locally', () => {
    const { nodes, client } = busyAfterWrite({ isInTransit: true });
    client.call('SET other 1');
    expect(nodes.bytesSentBy(() => client.call('GET other'))).toBe(0);
  });

  it('has an empty token if all have arrived', () => {
    const { client } = busyAfterWrite({ isInTransit: false });
    const token = Buffer.from(plain(client.call('COTERIE SESSION')), 'base64url');
    expect(token.length).toBeLessThan(20);
  });
});

it('a session with thousands of versions in transit has a valid token', SLOW, () => {
  const { nodes, second, third } = ownersOfK();
  const client = nodes.client(second);
  nodes.lost = ({ to, bytes }) => to === second && bytes[0] === MessageType.replicate;
  for (let i = 0; i < 4_200; i++) client.call(`APPEND {k}${i} 1`);
  const token = plain(client.call('COTERIE SESSION'));
  expect(token.length).toBeLessThan(200);
  expect(nodes.client(third).call(`COTERIE SESSION ${token}`)).toBe('+OK');
});

it('a session does not depend on a node that has only passed its token on', () => {
  const { nodes, first, second, third } = ownersOfK();
  nodes.client(first, 'SET old 1');
  nodes.crash(third);
  const client = nodes.client(second);
  for (let i = 0; i < 400; i++)
    client.call(`COTERIE SESSION ${plain(nodes.client(first, `SET {k}${i} 1`).call('COTERIE SESSION'))}`);
  const token = plain(client.call('COTERIE SESSION'));
  nodes.crash(second);
  expect(plain(nodes.client(first, `COTERIE SESSION ${token}`).call('GET old'))).toBe('1');
});

it("a forwarded transaction waits up to session-timeout for the session's version of any of its keys", () => {
  const { nodes, second, third } = ownersOfK();
  nodes.lost = ({ from }) => from === third;
  const token = plain(nodes.client(third, 'SET {k}b new').call('COTERIE SESSION'));
  const client = nodes.client(second, `COTERIE SESSION ${token}`, 'MULTI', 'APPEND {k}a !', 'APPEND {k}b !');
  expect(plain(client.call('EXEC'))).toContain('STALE');
});

describe("after 1,000 further writes, a session sees its token's write at the first owner, which lacks it", () => {
  it.each([
    ['has the write', true, false],
    ['has the write, and has served an earlier one', true, true],
    ['lacks the write', false, false],
  ])('if its node %s', (_, hasArrived, hasServed) => {
    const { nodes, first, second, third } = ownersOfK();
    const client = nodes.client(second);
    (hasServed ? client : nodes.client(second)).call('SET k old');
    nodes.advance(20);
    nodes.lost = ({ to, bytes }) => bytes[0] === MessageType.replicate && (to === first || !hasArrived);
    const token = plain(nodes.client(third, 'SET k newer').call('COTERIE SESSION'));
    nodes.advance(20);
    nodes.lost = () => false;
    client.call(`COTERIE SESSION ${token}`);
    keepBusy(client);
    expect(plain(nodes.client(first).call('GET k'))).toBe('old');
    expect(client.call('APPEND k !')).toBe(':6');
  });
});

describe('a session that moves to a node with a later, concurrent increment', () => {
  function movedAfter(write: string): { readonly nodes: CrdtNodes; readonly get: () => string } {
    const nodes = new CrdtNodes();
    nodes.client('n3', 'INCRBY c 100');
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.control;
    const token = plain(nodes.client('n1', write).call('COTERIE SESSION'));
    nodes.advance(20);
    nodes.client('n2', 'INCR c');
    nodes.lost = () => false;
    return { nodes, get: () => plain(nodes.client('n2', `COTERIE SESSION ${token}`).call('GET c')) };
  }

  it.each([
    ['INCRBY c 10', '111'],
    ['SET c 10', '11'],
    ['DEL c', '1'],
  ])('sees its own %s', (write, value) => {
    expect(movedAfter(write).get()).toBe(value);
  });

  it('gets STALE while the only node that had its write is dead', () => {
    const { nodes, get } = movedAfter('INCRBY c 10');
    nodes.crash('n1');
    nodes.advance(4_000);
    expect(get()).toMatch(/^-STALE this session has seen data on n1/);
  });

  it('queries no other node once its node has merged from the writer', () => {
    const { nodes, get } = movedAfter('INCRBY c 10');
    nodes.client('n2', 'COTERIE SYNC');
    expect(nodes.bytesSentBy(get)).toBe(0);
  });
});
