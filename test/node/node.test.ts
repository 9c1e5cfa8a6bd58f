import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MalformedMessageError } from '../../src/lib/byte-reader.ts';
import type { PeerIdentity } from '../../src/lib/ports/outbox.ts';
import { ClientCounters } from '../../src/node/connection/client-counters.ts';
import { decodeControl, encodeControl } from '../../src/node/member/control-messages.ts';
import { DEFAULT_ANTI_ENTROPY, DEFAULT_REPLICATION_LIMITS } from '../../src/node/options/node-options.ts';
import { leaderlessOf } from '../../src/sim/checkers/stored-keyspace.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { SLOW } from '../support/long.ts';
import { client, type Envelope, Nodes, three } from './test-nodes.ts';

describe('A node', () => {
  it('that is alone bootstraps a cluster of one and serves at once', () => {
    const nodes = new Nodes().bootstrap(1, 200);
    const node = nodes.node('n1');
    expect(node.cluster!.peers.map(peer => peer.name)).toEqual(['n1']);
    const redis = client(node);
    for (const line of ['SET k v', 'GET k', 'SELECT 1', 'SET q w', 'GET q', 'DEL q', 'GET q', 'DEL q'])
      redis.execute(line);
    expect(redis.output()).toBe('+OK\r\n$1\r\nv\r\n+OK\r\n+OK\r\n$1\r\nw\r\n:1\r\n$-1\r\n:0\r\n');
  });

  it('counts in INFO what monitoring tools read from Redis', () => {
    const nodes = new Nodes().bootstrap(1, 200);
    const node = nodes.node('n1');
    const redis = client(node);
    const found = ['GET k', 'MGET k k', 'TTL k', 'TYPE k', 'TOUCH k', 'GETSET k w', 'SET k w GET', 'GETEX k EX 100'];
    const missed = ['GET no', 'MGET no no', 'EXISTS no', 'STRLEN no', 'SET new w GET', 'GETDEL no'];
    const uncounted = ['DEL no', 'SETNX k x', 'EXPIRE no 1', 'PERSIST no', 'SET brief x PX 100'];
    const lines = ['SET k v', ...found, ...missed, ...uncounted];
    for (const line of lines) redis.execute(line);
    nodes.advance(1_000);
    redis.output();
    redis.execute('INFO stats');
    const stats = Object.fromEntries(
      Array.from(redis.output().matchAll(/(\w+):(.*)\r\n/g), ([, name, of]) => [name, of]),
    );
    expect(stats).toMatchObject({
      total_net_input_bytes: String([...lines, 'INFO stats'].join('').length),
      keyspace_hits: String(found.length + 1),
      keyspace_misses: String(missed.length + 1),
      expired_keys: '1',
      evicted_keys: '0',
      rejected_connections: '0',
    });
    expect(Number(stats.instantaneous_ops_per_sec)).toBeGreaterThan(10);
    redis.execute('INFO cpu');
    expect(redis.output()).toContain('used_cpu_sys:1.500000\r\nused_cpu_user:2.250000\r\n');
  });

  it('counts error replies in INFO by their codes, as Redis does', () => {
    const nodes = new Nodes();
    const keyspaces = [{ ...EVENTUAL, maxMemoryBytes: 1000 }];
    const redis = client(nodes.add('n1', { alone: true, expectNodes: 1, keyspaces }));
    const lines = ['GET early', 'INFO errorstats', 'GET', 'NOSUCH \xff', 'MSET a 1 b 2', `SET k ${'v'.repeat(2000)}`];
    for (const line of lines) {
      redis.execute(line);
      nodes.advance(200);
    }
    expect(redis.output()).toContain('# Errorstats\r\nerrorstat_CLUSTERDOWN:count=1\r\n\r\n');
    redis.execute('INFO errorstats stats');
    const output = redis.output();
    expect(output).toContain('\r\ntotal_error_replies:4\r\n');
    expect(output).toContain('errorstat_CLUSTERDOWN:count=1\r\nerrorstat_ERR:count=2\r\nerrorstat_OOM:count=1\r\n');
  });

  it('counts the errors of scripts by at most 128 codes, and the rest together', () => {
    const counters = new ClientCounters();
    for (const text of ['OOM full', 'a:b\r\nc d', `${'x'.repeat(31)} long`, 'none']) counters.countError(text);
    expect(Object.fromEntries(counters.errorsByCode)).toEqual({ OOM: 1, a_b__c: 1, ERR: 2 });
    for (let i = 0; i < 1_000; i++) counters.countError(`order-${i} is locked`);
    counters.countError('OOM full');
    expect(counters.errorsByCode.size).toBe(129);
    expect(counters.errorsByCode.get('OOM')).toBe(2);
    expect(counters.errorsByCode.get('ERRORSTATS_OVERFLOW')).toBe(1_000 - 125);
  });

  it('shows in COTERIE NODES which release each node runs that it has a link to', () => {
    const nodes = new Nodes();
    for (const [index, name] of ['n1', 'n2', 'n3'].entries()) nodes.add(name, { version: `0.3.${index}` });
    nodes.linkAll();
    nodes.advance(3_000);
    const redis = client(nodes.nodes.get('n1')!);
    const versions = () => {
      redis.execute('COTERIE NODES');
      return redis.output().match(/0\.3\.\d/g);
    };
    expect(versions()).toEqual(['0.3.0', '0.3.1', '0.3.2']);
    nodes.nodes.get('n1')!.linkDown('n2');
    expect(versions()).toEqual(['0.3.0', '0.3.2']);
  });

  it('shows in CLIENT LIST for how many seconds a client has been idle', () => {
    const nodes = new Nodes().bootstrap(1, 3_000);
    const node = nodes.node('n1');
    const [silent, asking] = [client(node), client(node, 2)];
    silent.execute('PING');
    nodes.advance(2_000);
    asking.execute('CLIENT LIST');
    nodes.settle();
    expect(asking.output().match(/ idle=\d+/g)).toEqual([' idle=2', ' idle=0']);
  });

  it('reports no progress for an EXPLAIN that it answers at once', () => {
    const nodes = new Nodes().bootstrap(1, 200);
    const node = nodes.node('n1');
    const redis = client(node);
    redis.execute('COTERIE EXPLAIN k');
    expect(redis.output()).toContain('absent');
    expect(redis.progress()).toBe(0);
  });

  it('ignores --replace with a warning if it is already a member', SLOW, () => {
    const replaces = (node: string, replaced: string) => {
      const nodes = three();
      nodes.advance(1_000);
      nodes.add(node, { replaces: replaced });
      nodes.linkAll();
      nodes.advance(1_000);
      return nodes.logged.filter(line => line.includes('replace'));
    };
    expect(replaces('n3', 'n2')).toEqual([
      'n3: --replace n2 ignored: this node is already a member. To remove n2 run COTERIE NODE FORGET n2',
    ]);
    // The node to replace is gone: this node may have replaced it at an earlier start.
    expect(replaces('n3', 'n0')).toEqual([]);
  });

  it('ignores --replace with a warning if there is no such member, and joins', SLOW, () => {
    const nodes = three();
    nodes.crash('n3');
    nodes.advance(10_000);
    const replaces = (node: string, replaced: string) => {
      const newcomer = nodes.add(node, { replaces: replaced });
      for (const name of nodes.nodes.keys()) if (name !== node) nodes.link(node, name);
      nodes.advance(5_000);
      expect(newcomer.member.ringChanges!.ringStatusOf(node)).toBe('member');
      return nodes.logged.filter(line => line.includes('replace'));
    };
    expect(replaces('n4', 'n3')).toEqual([]);
    expect(replaces('n5', 'n33')).toEqual(['n5: --replace n33 ignored: n33 is not a member']);
  });

  it('refuses commands on keys until the cluster has been bootstrapped, with the reason', () => {
    const nodes = new Nodes();
    const redis = client(nodes.add('n1'));
    nodes.advance(200);
    redis.execute('GET k');
    expect(redis.output()).toBe('-CLUSTERDOWN The cluster has not been bootstrapped: 1 of 3 members seen\r\n');
  });

  it('with expect-nodes 1 looks for other nodes first, and logs that', () => {
    const nodes = new Nodes();
    const redis = client(nodes.add('n1', { expectNodes: 1 }));
    nodes.advance(9_000);
    redis.execute('GET k');
    expect(redis.output()).toContain('has not been bootstrapped: 1 of 1 members seen, looking for more\r\n');
    nodes.advance(2_000);
    redis.execute('GET k');
    expect(redis.output()).toContain('$-1\r\n');
  });

  it('bootstraps a cluster with the others, and then every node serves every key', () => {
    const nodes = three();
    expect(new Set([...nodes.nodes.values()].map(node => node.cluster?.id)).size).toBe(1);
    const [one, two] = ['n1', 'n2'].map(name => client(nodes.nodes.get(name)!));
    for (const redis of [one!, two!]) redis.execute('SELECT 1');
    one!.execute('SET k v');
    nodes.settle();
    expect(one!.progress()).toBe(1);
    two!.execute('GET k');
    nodes.settle();
    expect([one!.output(), two!.output()]).toEqual(['+OK\r\n+OK\r\n', '+OK\r\n$1\r\nv\r\n']);
  });

  it('queries every replica for EXPLAIN, replies in ring order, and waits for an unresponsive one until request-timeout', () => {
    const nodes = three();
    const redis = client(nodes.nodes.get('n1')!);
    redis.execute('SET k v');
    nodes.settle();
    redis.output();
    redis.execute('COTERIE EXPLAIN k');
    expect(redis.output()).toBe('');
    nodes.settle();
    const answer = redis.output();
    expect(answer.match(/n[123]\r\n/g)).toHaveLength(3);
    expect(answer.match(/\$5\r\nvalue\r\n/g)).toHaveLength(3);
    expect(redis.progress()).toBe(1);
    nodes.lost = envelope => envelope.to === 'n3';
    redis.execute('COTERIE EXPLAIN k');
    nodes.settle();
    expect(redis.output()).toBe('');
    nodes.advance(DEFAULT_REPLICATION_LIMITS.requestTimeoutMs);
    expect(redis.output()).toContain('no answer');
    nodes.nodes.get('n1')!.linkDown('n3');
    redis.execute('COTERIE EXPLAIN k');
    nodes.settle();
    expect(redis.output()).toContain('no answer');
  });

  it('lists the conflicts of a key from all replicas', () => {
    const nodes = three();
    const [one, two, other] = ['n1', 'n2', 'n3'].map(name => client(nodes.nodes.get(name)!));
    nodes.lost = envelope => envelope.from === 'n1' || envelope.to === 'n1';
    one!.execute('SET k alone');
    nodes.nowMs += 10;
    two!.execute('SET k together');
    nodes.settle();
    nodes.lost = () => false;
    nodes.advance(DEFAULT_ANTI_ENTROPY.intervalMs + 1_000);
    other!.execute('COTERIE CONFLICTS k');
    nodes.settle();
    expect(other!.output()).toMatch(/\$5\r\nvalue\r\n\$5\r\nalone\r\n\$7\r\nseen-by\r\n/);
    other!.execute('INFO coterie');
    other!.execute('COTERIE EXPLAIN k');
    nodes.settle();
    expect(other!.output()).toMatch(/conflicts:\d/);
  });

  it('sends at most 1 MiB of conflicting values, the latest first, and only the length of the others', () => {
    const nodes = three({ conflictJournalBytes: 10 << 20 });
    const { conflicts } = leaderlessOf(nodes.nodes.get('n2')!)!.keyspaces.get(0)!;
    for (let stamp = 1; stamp <= 3; stamp++)
      conflicts.add(Buffer.from('k'), { actor: 0, stamp }, Buffer.alloc(400_000 + stamp));
    const redis = client(nodes.nodes.get('n1')!);
    redis.execute('COTERIE CONFLICTS k');
    nodes.settle();
    const output = redis.output();
    expect(output.match(/length\r\n:40000\d/g)).toEqual(['3', '2', '1'].map(each => `length\r\n:40000${each}`));
    expect(output.match(/value\r\n\$40000\d/g)).toEqual(['3', '2'].map(each => `value\r\n$40000${each}`));
  });

  it('shows the hints of all nodes for a key in COTERIE EXPLAIN, and its own in INFO', () => {
    const nodes = three();
    const one = client(nodes.nodes.get('n1')!);
    const two = client(nodes.nodes.get('n2')!);
    nodes.nodes.get('n1')!.linkDown('n3');
    one.execute('SET k v');
    nodes.settle();
    two.execute('COTERIE EXPLAIN k');
    nodes.settle();
    expect(two.output()).toContain('$9\r\nhints-for\r\n*1\r\n$2\r\nn3\r\n');
    one.execute('INFO coterie');
    expect(one.output()).toMatch(/hints_noted:1\r\n[\s\S]*hints_pending:1\r\nhints_bytes:[1-9]/);
  });

  it('shows the cluster to commands: members, slots, and itself', () => {
    const nodes = three();
    const { server } = nodes.nodes
      .get('n1')!
      .openSession({ id: 9, address: '', localAddress: '', queuedBytes: 0, unreadBytes: 0 }, () => {}).context;
    expect(server.membership.nodes(0).map(({ name, status, isSelf }) => [name, status, isSelf])).toEqual([
      ['n1', 'alive', true],
      ['n2', 'alive', false],
      ['n3', 'alive', false],
    ]);
    expect(server.membership.nodes(0).reduce((sum, node) => sum + node.primarySlots, 0)).toBe(16_384);
    expect(server.membership.nodes(0).every(node => node.replicaSlots === 16_384)).toBe(true);
    expect(new Set(server.membership.nodes(0).map(node => node.clusterNodeId)).size).toBe(3);
    expect(server.membership.self.clusterNodeId).toMatch(/^[0-9a-f]{40}$/);
    expect(server.membership.slotRanges(1).reduce((sum, { first, last }) => sum + last - first + 1, 0)).toBe(16_384);
    expect(
      server.membership
        .replicasOf(1, 77)
        .map(node => node.name)
        .sort(),
    ).toEqual(['n1', 'n2', 'n3']);
    expect([server.membership.slotRanges(5), server.membership.replicasOf(5, 77)]).toEqual([[], []]);
    expect(server.keyspaces()).toMatchObject([
      { db: 0, readNeed: 1, writeNeed: 1, replicas: 3, durability: 'none' },
      { db: 1, readNeed: 2, writeNeed: 2, replicas: 3 },
    ]);
    expect([server.version, server.processId, server.port]).toEqual(['1.2.3', 42, 1]);
    expect(server.users.get('default')!.rules.needsPassword).toBe(false);
  });

  it('accepts its password for the default user only', () => {
    const nodes = new Nodes();
    const socket = { id: 9, address: '', localAddress: '', queuedBytes: 0, unreadBytes: 0 };
    const { server, connection } = nodes.add('n1', { password: 'secret' }).openSession(socket, () => {}).context;
    const check = (user: string, password: string) =>
      server.users.logIn(user, Buffer.from(password)) ? 'ok' : 'wrong';
    expect([check('default', 'secret'), check('default', 'secre'), check('other', 'secret')]).toEqual([
      'ok',
      'wrong',
      'wrong',
    ]);
    expect(connection.authenticated).toBe(false);
  });

  it.each(['secret', 'secret\n', 'secret\r\n'])('accepts the password %j with a line break and without', password => {
    const { server } = client(new Nodes().add('n1', { password })).session.context;
    const check = (given: string) => (server.users.logIn('default', Buffer.from(given)) ? 'ok' : 'wrong');
    expect(['secret', 'secret\n', 'secret\r\n', 'secre', '', '\n'].map(check)).toEqual([
      ...['ok', 'ok', 'ok'],
      ...['wrong', 'wrong', 'wrong'],
    ]);
  });

  it('with a line break as its password accepts no empty one', () => {
    const { server } = client(new Nodes().add('n1', { password: '\n' })).session.context;
    expect(server.users.logIn('default', Buffer.from(''))).toBeUndefined();
  });

  it('ignores data messages of nodes that are not members, and all of them before bootstrap', () => {
    const nodes = three();
    nodes.logged.length = 0;
    nodes.nodes.get('n1')!.receive('stranger', Buffer.of(1, 2, 3));
    nodes.add('n9').receive('n1', Buffer.of(1, 2, 3));
    expect(nodes.logged).toEqual([]);
  });
});

describe('A malformed message', () => {
  it('of any type does not throw, and the node keeps serving', SLOW, async () => {
    const nodes = three();
    const node = nodes.nodes.get('n1')!;
    const message = fc.tuple(fc.nat(12), fc.uint8Array({ maxLength: 80 }));
    await fc.assert(
      fc.property(message, ([type, rest]) => {
        node.receive('n2', Buffer.of(type, ...rest));
        node.receive('n2', Buffer.from(rest));
        nodes.settle();
      }),
      { numRuns: 3000 },
    );
    node.receive('n2', Buffer.alloc(0));
    nodes.advance(1000);
    const redis = client(node);
    redis.execute('SET still works');
    redis.execute('GET still');
    expect(redis.output()).toBe('+OK\r\n$5\r\nworks\r\n');
  });

  it('that is a valid one with a few bytes changed does not throw either', SLOW, async () => {
    const nodes = three();
    const kept: Envelope[] = [];
    nodes.lost = envelope => {
      if (envelope.to === 'n1') kept.push(envelope);
      return false;
    };
    const redis = client(nodes.nodes.get('n2')!);
    for (const line of [
      'SET a 1 EX 100',
      'SELECT 1',
      'SET b 2',
      'GET b',
      'EXPIRE b 50',
      'DEL c',
      'COTERIE EXPLAIN b',
    ]) {
      redis.execute(line);
      nodes.advance(40);
    }
    nodes.advance(11_000);
    nodes.lost = () => false;
    const damage = fc.tuple(
      fc.nat(kept.length - 1),
      fc.array(fc.tuple(fc.nat(400), fc.nat(255)), { minLength: 1, maxLength: 3 }),
    );
    await fc.assert(
      fc.property(damage, ([which, changes]) => {
        const bytes = Buffer.from(kept[which]!.bytes);
        // The upper half of each f64 stays as it is, because timestamps in the far future would be quarantined.
        for (const [at, byte] of changes) if (bytes[0] === 0 || at > 40) bytes[1 + (at % (bytes.length - 1))] = byte;
        nodes.nodes.get('n1')!.receive(kept[which]!.from, bytes);
        nodes.settle();
      }),
      { numRuns: 2000 },
    );
  });

  it('is not a control message if it is anything but [kind, message] of a known form', async () => {
    const nonsense = fc.oneof(
      fc.anything(),
      fc.tuple(fc.constantFrom('swim', 'founding', 'explain', 'clients', 'drill', 'setting', 'x'), fc.anything()),
    );
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), bytes => {
        expect(decodeControl(Buffer.of(0, ...bytes))).toBeUndefined();
      }),
    );
    await fc.assert(
      fc.property(nonsense, value => {
        const [kind, message] = Array.isArray(value) ? value : ['explain', value];
        let head: Buffer;
        try {
          head = Buffer.from(encodeControl({ kind, message } as never).head);
        } catch {
          return;
        }
        expect(decodeControl(head)).toBeUndefined();
      }),
    );
  });

  it('cannot bring a number into the reply to EXPLAIN that is not an integer', () => {
    const version = {
      node: 'n2',
      status: 'value',
      refilling: false,
      length: Number.NaN,
      writtenMs: 0.5,
      expiryAtMs: 7,
    };
    const { head } = encodeControl({ kind: 'explain', message: { type: 'answer', id: 1, version } } as never);
    expect(decodeControl(Buffer.from(head))).toEqual({
      kind: 'explain',
      message: { type: 'answer', id: 1, version: { node: 'n2', status: 'value', refilling: false, expiryAtMs: 7 } },
    });
  });

  it('is logged with its reason', () => {
    const nodes = three();
    nodes.logged.length = 0;
    nodes.nodes.get('n1')!.receive('n2', Buffer.of(3, 0));
    nodes.nodes.get('n1')!.receive('n2', Buffer.of(99));
    expect(nodes.logged).toEqual(Array(2).fill('n1: a peer sent a malformed message'));
    expect(() =>
      nodes.nodes.get('n1')!.cluster!.receive(nodes.nodes.get('n1')!.cluster!.peerOf('n2')!, Buffer.of(99)),
    ).toThrow(MalformedMessageError);
  });

  it('is not logged if the node sent it to itself', () => {
    const nodes = three();
    const self: PeerIdentity = nodes.nodes.get('n1')!.member.identity();
    nodes.nodes.get('n1')!.receive(self.name, Buffer.of(1, 2, 3));
    expect(nodes.logged).not.toContain('n1: a peer sent a malformed message');
  });
});
