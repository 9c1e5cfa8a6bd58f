import { describe, expect, it } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { DEFAULT_REPLICATION_LIMITS, type NodeOptions } from '../../src/node/options/node-options.ts';
import { EVENTUAL } from '../dynamo/test-network.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { SLOW } from '../support/long.ts';
import { Client, LinkedNodes } from './linked-nodes.ts';

const TIMEOUT_MS = 3_000;
const ALL_STRONG = { keyspaces: [{ ...STRONG, db: 0 }] };
const NO_MASTER = '*-1';

class Sentinels extends LinkedNodes {
  constructor(options: Partial<NodeOptions> = {}, count = 3) {
    super({ cutOffTimeoutMs: TIMEOUT_MS, ...options }, undefined, count);
  }

  /** The leader, then the other nodes. */
  roles(from = 'n1'): [string, string, string] {
    const leader = this.nodes.get(from)!.server.groups()[0]!.leader!;
    return [leader, ...[...this.nodes.keys()].filter(name => name !== leader)] as [string, string, string];
  }

  /** `host port`. */
  addressOf(name: string): string {
    const { host, port } = this.nodes.get(name)!.member.identity().client;
    return `${host} ${port}`;
  }

  /** The name of the node that `at` names as the master, or else its reply. */
  masterAt(at: string, masterName = 'mymaster'): string {
    const reply = this.client(at).call(`SENTINEL GET-MASTER-ADDR-BY-NAME ${masterName}`);
    const address = reply.replace(/^\*2 \$\d+ (\S+) \$\d+/, '$1');
    return [...this.nodes.keys()].find(name => this.addressOf(name) === address) ?? reply;
  }

  listen(at: string): Client {
    return this.client(at, 'SUBSCRIBE +switch-master');
  }

  /** Disconnects the node, and waits until it has noticed. */
  cutOff(name: string): void {
    this.disconnect(name);
    const count = (): number => this.logged.filter(line => line.startsWith(`${name}: cut off from`)).length;
    const before = count();
    for (let ms = 0; ms < 10_000 && count() === before; ms += 100) this.advance(100);
    expect(count()).toBe(before + 1);
  }
}

const messagesOf = (client: Client): string[] =>
  [...client.received().matchAll(/\+switch-master \$\d+ (\S+(?: \S+){4})/g)].map(match => match[1]!);

describe('All nodes name the same master:', () => {
  it('the leader, also nodes without a voter', () => {
    const nodes = new Sentinels({}, 4);
    const [first] = nodes.roles();
    nodes.nodes.get(first)!.prepareShutdown();
    nodes.advance(2_000);
    const [second] = nodes.roles();
    expect(second).not.toBe(first);
    expect([...nodes.nodes.keys()].map(name => nodes.masterAt(name))).toEqual(Array(4).fill(second));
  });

  it('without a strong keyspace, the reachable node with the smallest name', () => {
    const nodes = new Sentinels({ keyspaces: [EVENTUAL] });
    expect(nodes.masterAt('n3')).toBe('n1');
    const listener = nodes.listen('n3');
    nodes.disconnect('n1');
    nodes.advance(1_000);
    expect([nodes.masterAt('n2'), nodes.masterAt('n3')]).toEqual(['n2', 'n2']);
    expect(messagesOf(listener)).toEqual([`mymaster ${nodes.addressOf('n1')} ${nodes.addressOf('n2')}`]);
  });

  it('during an election a reachable node, at once, if some keyspaces need no leader', () => {
    const nodes = new Sentinels();
    const [leader, a, b] = nodes.roles();
    const { nowMs } = nodes;
    nodes.disconnect(leader);
    expect([nodes.masterAt(a), nodes.masterAt(b)]).toEqual([a, a]);
    expect(nodes.nowMs).toBe(nowMs);
  });

  it('during an election its winner, if all keyspaces are strong', () => {
    const nodes = new Sentinels(ALL_STRONG);
    const [leader, a, b] = nodes.roles();
    nodes.disconnect(leader);
    const left = nodes.client(b);
    left.send('SENTINEL MASTERS');
    expect(left.session.isWaiting).toBe(true);
    nodes.nodes.get(b)!.clients.close(left.id);
    expect(nodes.masterAt(b)).toBe(nodes.roles(a)[0]);
    expect(nodes.roles(a)[0]).not.toBe(leader);
  });
});

describe('+switch-master', () => {
  it('is published once by each node of the majority, for the configured name and those that clients use', () => {
    const nodes = new Sentinels({ masterName: 'main' });
    const [leader, a, b] = nodes.roles();
    const listeners = [leader, a, b].map(name => nodes.listen(name));
    nodes.masterAt(a, 'gitlab-redis');
    nodes.masterAt(a, '"two words"');
    nodes.cutOff(leader);
    const change = `${nodes.addressOf(leader)} ${nodes.addressOf(nodes.roles(a)[0])}`;
    expect(listeners.map(messagesOf)).toEqual([[], [`main ${change}`, `gitlab-redis ${change}`], [`main ${change}`]]);
    nodes.connect(leader);
    nodes.advance(3_000);
    expect(listeners.map(messagesOf)).toEqual([[`main ${change}`], [], []]);
  });

  it('is published for a limited number of names, the most recently used ones', () => {
    const nodes = new Sentinels();
    const [leader, a] = nodes.roles();
    const listener = nodes.listen(a);
    for (let i = 0; i < 200; i++) nodes.masterAt(a, `name${i % 10 === 0 ? '' : i}`);
    nodes.disconnect(leader);
    nodes.advance(3_000);
    const names = messagesOf(listener).map(message => message.split(' ')[0]);
    expect(names).toHaveLength(65);
    expect(names).toEqual(expect.arrayContaining(['mymaster', 'name', 'name199']));
  });
});

it('An election disconnects no client and leaves the nodes ready, however long it takes', SLOW, () => {
  const nodes = new Sentinels(ALL_STRONG);
  const [leader, a, b] = nodes.roles();
  const clients = [a, b].map(name => nodes.client(name, 'SET k v'));
  nodes.disconnect(leader);
  const isLost = nodes.lost;
  // Only the failure detector's messages arrive.
  nodes.lost = envelope => isLost(envelope) || envelope.bytes[0] !== MessageType.control;
  nodes.advance(3 * TIMEOUT_MS);
  expect(nodes.nodes.get(a)!.server.groups()[0]!.leader).toBeUndefined();
  expect([a, b].map(name => nodes.nodes.get(name)!.sentinel.unreadyReason)).toEqual([undefined, undefined]);
  nodes.lost = isLost;
  nodes.advance(3_000);
  expect(clients.map(client => client.isConnected && client.call('GET k'))).toEqual(['$1 v', '$1 v']);
});

describe('A cut-off node whose keyspaces are all strong', () => {
  it.each([0, 1])('disconnects and refuses clients until the cut heals (role %i)', SLOW, role => {
    const nodes = new Sentinels(ALL_STRONG);
    const name = nodes.roles()[role]!;
    const clients = ['SET k v', 'BLPOP list 0', 'SUBSCRIBE news'].map(line => nodes.client(name, line));
    const operator = nodes.client(name, 'COTERIE NODES');
    nodes.cutOff(name);
    expect(clients.map(({ isConnected }) => isConnected)).toEqual([false, false, false]);
    nodes.advance(3 * TIMEOUT_MS);

    const reason = 'this node is cut off from the majority: 1 of 3 voters reachable';
    expect(nodes.nodes.get(name)!.sentinel.unreadyReason).toBe(reason);
    for (const line of ['GET k', 'PING', 'HELLO 3', 'SUBSCRIBE news', 'PUBLISH news 1', 'MULTI']) {
      const client = nodes.client(name);
      expect([client.call(line), client.isConnected], line).toEqual([`-LOADING ${reason}`, false]);
    }
    expect(nodes.masterAt(name)).toBe(NO_MASTER);
    expect(operator.call('SENTINEL MASTERS')).toContain('s_down');
    expect(operator.call('SENTINEL MASTER mymaster')).toMatch(/^-IDONTKNOW/);
    expect(operator.call('ROLE')).toMatch(/^\*5 \$5 slave/);
    expect(operator.call('INFO replication')).toContain('role:slave');
    expect(operator.isConnected).toBe(true);

    nodes.connect(name);
    nodes.advance(3_000);
    expect(nodes.client(name).call('GET k')).toBe('$1 v');
    expect(nodes.masterAt(name)).toBe(nodes.roles()[0]);
    expect(nodes.nodes.get(name)!.sentinel.unreadyReason).toBeUndefined();
  });

  it('drops the queued writes of the clients that it disconnects', () => {
    const replication = { ...DEFAULT_REPLICATION_LIMITS, requestTimeoutMs: 5_000 };
    const nodes = new Sentinels({ ...ALL_STRONG, replication });
    const [leader, a] = nodes.roles();
    nodes.disconnect(a);
    nodes.client(a).send('SET k old');
    nodes.cutOff(a);
    const moved = nodes.client(leader, 'SET k old', 'SET k new');
    nodes.connect(a);
    nodes.advance(3_000);
    expect(moved.call('GET k')).toBe('$3 new');
  });

  it('keeps its clients with cut-off-timeout 0', () => {
    const nodes = new Sentinels({ ...ALL_STRONG, cutOffTimeoutMs: 0 });
    const client = nodes.client('n1');
    nodes.disconnect('n1');
    nodes.advance(3 * TIMEOUT_MS);
    expect([client.call('PING'), client.isConnected]).toEqual(['+PONG', true]);
  });
});

describe('A cut-off node with other keyspaces', () => {
  it('disconnects only the clients of the strong keyspace, once, and stays ready', SLOW, () => {
    const nodes = new Sentinels();
    const [eventual, strong] = [nodes.client('n2'), nodes.client('n2', 'SELECT 3')];
    nodes.cutOff('n2');
    expect([eventual.isConnected, strong.isConnected]).toEqual([true, false]);
    const again = nodes.client('n2', 'SELECT 3');
    nodes.advance(4 * TIMEOUT_MS);
    expect(again.call('GET k')).toMatch(/^-UNAVAILABLE/);
    expect([eventual.call('SET k v'), eventual.isConnected, again.isConnected]).toEqual(['+OK', true, true]);
    expect(nodes.nodes.get('n2')!.sentinel.unreadyReason).toBeUndefined();
  });

  it('names itself if no client uses the strong keyspace', SLOW, () => {
    const nodes = new Sentinels();
    nodes.cutOff('n2');
    expect(nodes.masterAt('n2')).toBe('n2');
  });

  it('names no master for a while each time that it has disconnected clients', SLOW, () => {
    const nodes = new Sentinels();
    nodes.client('n2', 'SELECT 3');
    nodes.cutOff('n2');
    expect(nodes.masterAt('n2')).toBe(NO_MASTER);
    nodes.advance(TIMEOUT_MS);
    expect(nodes.masterAt('n2')).toBe('n2');
    const attracted = nodes.client('n2', 'SELECT 3');
    nodes.advance(TIMEOUT_MS + 200);
    expect([attracted.isConnected, nodes.masterAt('n2')]).toEqual([false, NO_MASTER]);
  });

  it('refuses handshakes on sentinel-port while it names no master', () => {
    const nodes = new Sentinels();
    nodes.client('n2', 'SELECT 3');
    nodes.cutOff('n2');
    expect(new Client(nodes, 'n2', { isSentinel: true }).call('HELLO 3')).toMatch(/^-LOADING/);
    expect(nodes.client('n2').call('PING')).toBe('+PONG');
    nodes.advance(TIMEOUT_MS);
    expect(new Client(nodes, 'n2', { isSentinel: true }).call('PING')).toBe('+PONG');
  });

  it('is not ready if the default keyspace is the strong one', () => {
    const nodes = new Sentinels({ defaultKeyspace: 3 });
    nodes.cutOff('n2');
    expect(nodes.nodes.get('n2')!.sentinel.unreadyReason).toContain('cut off');
    expect(nodes.client('n2', 'SELECT 0').call('SET k v')).toBe('+OK');
  });
});
