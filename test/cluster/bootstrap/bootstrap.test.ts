import { describe, expect, it } from 'vitest';
import { parseBootstrapMessage } from '../../../src/cluster/bootstrap/bootstrap-messages.ts';
import { clusterMember } from '../../../src/cluster/topology/cluster.ts';
import { advanced, withMember, withoutDeparting, withoutMember } from '../../../src/cluster/topology/topology.ts';
import { SLOW } from '../../support/long.ts';
import { BootstrapBench } from './bootstrap-bench.ts';
import { BootstrapNetwork } from './bootstrap-network.ts';

/** a, b and c know each other, and a has proposed. No proposal is delivered yet. */
function proposed(expectNodes = 3): BootstrapBench {
  const bench = new BootstrapBench();
  for (const name of ['a', 'b', 'c']) bench.start(name, expectNodes);
  bench.meet('a', 'b');
  bench.meet('a', 'c');
  bench.meet('b', 'c');
  bench.bringToPropose('a');
  return bench;
}

const ALREADY_DUE = (done: () => void): void => done();

describe('Bootstrap', () => {
  it('by a node alone happens at the first tick, with this node as the only member', () => {
    const bench = new BootstrapBench();
    const { core, events } = bench.start('a', 1, true);
    bench.tick('a');
    expect(core.cluster?.topology.members.map(({ name }) => name)).toEqual(['a']);
    expect(core.cluster?.id).toMatch(/^[0-9a-f]{32}$/);
    expect(core.cluster?.topology.epoch).toBe(1);
    expect(events.map(({ type }) => type)).toEqual(['bootstrapped']);
  });

  it('by a node alone does not happen if a member of a cluster has linked to it by then: the node joins that cluster', () => {
    const bench = new BootstrapBench();
    bench.start('a', 1, true);
    bench.tick('a');
    bench.start('b', 1, true);
    bench.link('a', 'b');
    bench.tick('b');
    expect(bench.node('b').core.cluster).toBe(undefined);
    bench.meet('a', 'b');
    const proposer = bench.node('a').core;
    proposer.follow(withMember(proposer.cluster!.topology, clusterMember(bench.node('b').identity)), ALREADY_DUE);
    bench.tick('b', 500);
    bench.settle('hello', 'welcome');
    expect(bench.node('b').core.cluster).toEqual(proposer.cluster);
    expect(bench.node('b').events).toMatchObject([{ type: 'admitted', returning: true }]);
  });

  it('makes one cluster, equal on all nodes, of containers that know one seed and learn the other addresses from each other', () => {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5'];
    const network = new BootstrapNetwork({ names, expectNodes: 5, seed: 7, seeds: ['n4'] });
    for (const name of names) network.start(name);
    expect(network.time.passUntil(() => network.allBootstrapped(), 2_000)).toBeDefined();
    const clusters = network.nodes.map(node => node.core.cluster);
    for (const cluster of clusters) expect(cluster).toEqual(clusters[0]);
    expect(clusters[0]?.topology.members.map(({ name, bus }) => [name, bus.port])).toEqual(
      names.map((n, i) => [n, 1_000 + i]),
    );
    const types = network.nodes.map(node => node.events.map(event => event.type).join());
    expect(types).toEqual(['bootstrapped', 'admitted', 'admitted', 'admitted', 'admitted']);
    for (const { events } of network.nodes.slice(1)) expect(events[0]).toMatchObject({ returning: false });
  });

  it('takes a few seconds with a hundred nodes behind one address', SLOW, () => {
    const names = Array.from({ length: 100 }, (_, i) => `n${1_000 + i}`);
    const network = new BootstrapNetwork({ names, expectNodes: 100, seed: 1, seeds: ['n1000'] });
    for (const name of names) network.start(name);
    expect(network.time.passUntil(() => network.allBootstrapped(), 5_000)).toBeDefined();
    expect(network.clusters().size).toBe(1);
  });

  it('needs few messages and short lists while most of a hundred nodes start over half a minute', SLOW, () => {
    const names = Array.from({ length: 100 }, (_, i) => `n${1_000 + i}`);
    const network = new BootstrapNetwork({ names, expectNodes: 100, seed: 1, seeds: names });
    let messages = 0;
    let addresses = 0;
    network.onSend = ({ message }) => {
      messages++;
      if (message.type === 'hello') addresses += message.candidates?.length ?? 0;
    };
    for (const [i, name] of names.entries()) network.time.in(1 + 300 * i, () => network.start(name));
    expect(network.time.passUntil(() => network.allBootstrapped(), 32_000)).toBeDefined();
    // Each node has to greet each other one, and to name it to each third one.
    expect(messages).toBeLessThan(4 * 100 ** 2);
    expect(addresses).toBeLessThan(100 ** 3);
  });

  it('makes one cluster of nodes that expect only themselves and find each other late', () => {
    const names = ['n1', 'n2', 'n3'];
    const network = new BootstrapNetwork({ names, expectNodes: 1, seed: 1, seeds: names });
    for (const from of names) for (const to of names) network.cut(from, to);
    for (const name of names) network.start(name);
    network.time.pass(9_000);
    expect(network.clusters().size).toBe(0);
    network.healAll();
    expect(network.time.passUntil(() => network.allBootstrapped(), 2_000)).toBeDefined();
    expect(network.clusters().size).toBe(1);
  });

  it('happens after 10 s if a node that expects only itself has looked for others and bootstrap none', () => {
    const bench = new BootstrapBench();
    bench.start('a', 1);
    bench.tick('a', 10_000);
    expect(bench.node('a').events).toEqual([]);
    bench.tick('a', 200);
    expect(bench.node('a').events.map(({ type }) => type)).toEqual(['bootstrapped']);
  });

  it('waits for the expected number of nodes, and reports how many were seen', () => {
    const bench = new BootstrapBench();
    for (const name of ['a', 'b']) bench.start(name, 3);
    bench.meet('a', 'b');
    for (let i = 0; i < 30; i++) {
      bench.settle('hello');
      bench.tick('a', 500);
      bench.tick('b', 500);
    }
    expect(bench.take('propose')).toEqual([]);
    expect(bench.node('a').core.seen).toBe(2);
  });

  it('waits for a candidate that others have named before it proceeds without it', () => {
    const bench = new BootstrapBench();
    for (const name of ['a', 'b', 'c']) bench.start(name, 2);
    bench.meet('b', 'c');
    bench.meet('a', 'b');
    for (let i = 0; i < 8; i++) {
      bench.settle('hello');
      for (const name of ['a', 'b', 'c']) bench.tick(name, 500);
    }
    expect(bench.node('a').dialled).toContainEqual({ host: 'c', port: 16_379 });
    expect(bench.take('propose', 'a')).toEqual([]);
    bench.meet('a', 'c');
    bench.bringToPropose('a');
    expect(bench.take('propose', 'a').map(({ to }) => to)).toEqual(['b', 'c']);
  });

  it('needs the promise of every listed process', () => {
    const bench = proposed();
    bench.deliver(...bench.take('propose'));
    bench.deliver(...bench.take('promise', 'b'));
    expect(bench.node('a').core.cluster).toBeUndefined();
    bench.deliver(...bench.take('promise', 'c'));
    expect(bench.node('a').core.cluster?.topology.members.map(({ name }) => name)).toEqual(['a', 'b', 'c']);
    bench.settle('welcome');
    expect(bench.node('c').core.cluster).toEqual(bench.node('a').core.cluster);
  });

  it('succeeds even if every announcement is lost, because the nodes that promised ask for the outcome', () => {
    const bench = proposed();
    bench.settle('propose', 'promise');
    expect(bench.take('welcome')).toHaveLength(2);
    bench.tick('b', 600);
    bench.settle('promise', 'welcome');
    expect(bench.node('b').events).toMatchObject([{ type: 'admitted', returning: false }]);
  });

  it('lets a bootstrap member that missed the announcement get the cluster from any member, and not as a returning one', () => {
    const bench = proposed();
    bench.settle('propose', 'promise');
    bench.deliver(...bench.take('welcome', 'a', 'b'));
    bench.take('welcome');
    bench.start('a', 3); // The proposer has restarted. Only b knows the cluster.
    bench.tick('c', 600);
    bench.deliver(...bench.take('hello', 'c', 'b'));
    bench.settle('welcome');
    expect(bench.node('c').events).toMatchObject([{ type: 'admitted', returning: false }]);
  });

  it('admits a restarted member as a returning one', () => {
    const bench = proposed();
    bench.settle('propose', 'promise', 'welcome');
    bench.start('c', 3);
    bench.meet('a', 'c');
    bench.settle('hello', 'welcome');
    expect(bench.node('c').events).toMatchObject([{ type: 'admitted', returning: true }]);
    expect(bench.node('c').core.cluster).toEqual(bench.node('a').core.cluster);
  });

  it('tells a node that is not in the member list to wait, and asks for it to join', () => {
    const bench = new BootstrapBench();
    for (const name of ['a', 'b']) bench.start(name, 2);
    bench.meet('a', 'b');
    bench.bringToPropose('a');
    bench.settle('propose', 'promise', 'welcome');
    bench.start('c', 2);
    bench.meet('a', 'c');
    for (let i = 0; i < 5; i++) {
      bench.settle('hello', 'wait');
      bench.tick('c', 500);
    }
    const { events } = bench.node('c');
    expect(events).toEqual([{ type: 'joining', by: 'a' }]);
    expect(bench.joiners).toEqual(['c', 'c', 'c', 'c', 'c']);
  });

  it('keeps a node waiting for its join when a lagging member welcomes it as departing', () => {
    const bench = new BootstrapBench();
    for (const name of ['a', 'b', 'c']) bench.start(name, 3);
    for (const [one, other] of ['ab', 'ac', 'bc']) bench.meet(one!, other!);
    bench.bringToPropose('a');
    bench.settle('propose', 'promise', 'welcome');
    const { topology } = bench.node('a').core.cluster!;
    const departing = advanced(advanced(withoutMember(topology, 'c', false)));
    const departed = withoutDeparting(departing, 'c');
    bench.node('a').core.follow(departed, done => done());
    bench.node('b').core.follow(departing, done => done());

    const { core } = bench.start('c', 3);
    for (const name of ['a', 'b']) bench.meet(name, 'c');
    bench.tick('c', 500);
    bench.settle('hello', 'wait', 'welcome');
    expect([bench.joiners.at(-1), core.cluster]).toEqual(['c', undefined]);

    const joined = withMember(departed, departing.departing[0]!);
    bench.node('a').core.follow(joined, done => done());
    bench.settle('welcome');
    expect(core.cluster?.topology).toEqual(joined);
  });

  it('stops dialling nodes that it had met or heard of before and that are gone', () => {
    const bench = new BootstrapBench();
    const proposer = bench.start('a', 1, true);
    const { identity } = bench.start('b', 1);
    const hello = { type: 'hello', nonce: '', keyspaces: [], candidates: [['c', 'c', 1]] } as const;
    proposer.core.linkUp(identity);
    proposer.core.receive('b', { ...hello, from: identity.actor, to: proposer.identity.actor }, 0);
    proposer.core.linkDown('b');
    expect(proposer.dialled).toEqual([{ host: 'c', port: 1 }]);
    bench.tick('a');
    bench.tick('a');
    expect(proposer.hungUp).toEqual([{ host: 'c', port: 1 }, identity.bus]);
  });

  it("stops dialling a node's old address when it has moved, even before there is a cluster", () => {
    const bench = new BootstrapBench();
    const waiting = bench.start('a', 3);
    const { identity } = bench.start('b', 3);
    waiting.core.heard(identity);
    waiting.core.heard({ ...identity, actor: 'b.2', bus: { host: 'elsewhere', port: 2 } });
    expect(waiting.hungUp).toEqual([identity.bus]);
    expect(waiting.dialled).toEqual([identity.bus, { host: 'elsewhere', port: 2 }]);
  });

  it('dials a waiting node again when it sends a message after a long silence', () => {
    const bench = new BootstrapBench();
    const proposer = bench.start('a', 1, true);
    bench.tick('a');
    const { identity } = bench.start('b', 1);
    proposer.core.heard(identity);
    bench.tick('a', 20_000);
    expect(proposer.hungUp).toEqual([identity.bus]);
    proposer.dialled.length = 0;
    bench.node('b').core.linkUp({ ...proposer.identity, clusterId: proposer.core.cluster!.id });
    bench.tick('b');
    bench.settle('hello');
    expect(proposer.dialled).toEqual([identity.bus]);
  });

  it('tells a waiting node the topology to prepare for, and admits it when that is adopted', () => {
    const bench = new BootstrapBench();
    bench.start('a', 1, true);
    bench.tick('a');
    bench.start('c', 2);
    bench.meet('a', 'c');
    bench.settle('hello', 'wait');
    const { events, core } = bench.node('c');
    const proposer = bench.node('a').core;
    const before = proposer.cluster!;
    const topology = withMember(before.topology, clusterMember(bench.node('c').identity));
    proposer.getReady(topology);
    bench.settle('wait');
    expect(events.slice(1)).toEqual([{ type: 'expected', cluster: { ...before, topology } }]);
    expect([proposer.cluster, core.cluster]).toEqual([before, undefined]);
    proposer.follow(topology, ALREADY_DUE);
    bench.settle('welcome');
    expect(core.cluster).toEqual({ ...before, topology });
    expect(events[2]).toMatchObject({ type: 'admitted', returning: true });
    proposer.follow({ ...topology, epoch: topology.epoch + 1 }, ALREADY_DUE);
    expect(bench.inFlight.map(({ message }) => message.type)).not.toContain('welcome');
  });

  it("admits the second member of a cluster only once the first one's disk has the epoch, and later ones at once", () => {
    const bench = new BootstrapBench();
    bench.start('a', 1, true);
    bench.tick('a');
    for (const name of ['c', 'd']) {
      bench.start(name, 2);
      bench.meet('a', name);
    }
    bench.settle('hello', 'wait');
    const proposer = bench.node('a').core;
    const withC = withMember(proposer.cluster!.topology, clusterMember(bench.node('c').identity));
    const withBoth = withMember(withC, clusterMember(bench.node('d').identity));
    const waiting: (() => void)[] = [];
    const whenDurable = (done: () => void) => void waiting.push(done);
    const epochs = () => ['c', 'd'].map(name => bench.node(name).core.cluster?.topology.epoch);
    for (const topology of [withC, withBoth]) proposer.follow(topology, whenDurable);
    bench.settle('hello', 'wait', 'welcome');
    expect(epochs()).toEqual([undefined, undefined]);
    waiting[0]!();
    bench.settle('welcome');
    expect(epochs()).toEqual([withC.epoch, undefined]);
    proposer.follow({ ...withBoth, epoch: withBoth.epoch + 1 }, whenDurable);
    waiting[1]!();
    bench.settle('welcome');
    expect(epochs()).toEqual([withC.epoch, withBoth.epoch + 1]);
    expect([waiting.length, proposer.cluster!.topology.epoch]).toEqual([2, withBoth.epoch + 1]);
  });

  it('refuses a node that may not join, reports each reason once, and the node retries only slowly', () => {
    const bench = new BootstrapBench();
    bench.refusal = 'n9 is no member, so nobody can take its place';
    for (const name of ['a', 'b']) bench.start(name, 2);
    bench.meet('a', 'b');
    bench.bringToPropose('a');
    bench.settle('propose', 'promise', 'welcome');
    bench.start('c', 2);
    bench.meet('a', 'c');
    bench.meet('b', 'c');
    let asked = 0;
    for (let i = 0; i < 100; i++) {
      asked += bench.inFlight.filter(({ message, from }) => message.type === 'hello' && from === 'c').length;
      bench.settle('hello', 'refused');
      bench.tick('c', 500);
    }
    const { events, core } = bench.node('c');
    expect(events).toHaveLength(1);
    expect(events[0]).toMatchObject({ type: 'refused', reason: bench.refusal });
    expect(core.cluster).toBeUndefined();
    expect(asked).toBeLessThan(20);
    expect(bench.take('propose', 'c')).toEqual([]);
  });

  it('fails if a proposal has fewer nodes than another candidate expects', () => {
    const bench = new BootstrapBench();
    bench.start('a', 2);
    bench.start('b', 3);
    bench.meet('a', 'b');
    bench.bringToPropose('a');
    bench.settle('propose');
    expect(bench.take('promise')).toEqual([]);
  });
});

describe('A promise', () => {
  it('is made to one proposal at a time', () => {
    const bench = new BootstrapBench();
    for (const name of ['a', 'b', 'c']) bench.start(name, 2);
    bench.meet('b', 'c');
    bench.bringToPropose('b');
    bench.deliver(...bench.take('propose'));
    expect(bench.take('promise', 'c', 'b')).toHaveLength(1);
    bench.meet('a', 'c');
    // The lists of other nodes are lost, so a does not wait for b.
    for (const { message } of bench.inFlight) if (message.type === 'hello') Object.assign(message, { candidates: [] });
    bench.bringToPropose('a');
    bench.deliver(...bench.take('propose', 'a'));
    expect(bench.take('promise', 'c', 'a')).toEqual([]);
  });

  it('is not made to a proposal without a smaller name that this node has met', () => {
    const bench = new BootstrapBench();
    for (const name of ['a', 'b', 'c']) bench.start(name, 2);
    bench.meet('b', 'c');
    bench.bringToPropose('b');
    bench.meet('a', 'c');
    bench.deliver(...bench.take('propose'));
    expect(bench.take('promise')).toEqual([]);
  });

  it('is not made by a member of a cluster', () => {
    const bench = proposed();
    const [again] = bench.inFlight.filter(({ message, to }) => message.type === 'propose' && to === 'b');
    bench.settle('propose', 'promise', 'welcome');
    bench.deliver(again!);
    expect(bench.take('promise')).toEqual([]);
  });

  it('is not made to a proposal that lists an earlier process of this node', () => {
    const bench = proposed();
    const proposals = bench.take('propose', 'a', 'c');
    const to = bench.start('c', 3).identity.actor;
    bench.link('a', 'c');
    bench.link('c', 'a');
    bench.deliver(...proposals.map(sent => ({ ...sent, message: { ...sent.message, to } })));
    expect(bench.take('promise', 'c')).toEqual([]);
  });

  it('of an earlier process does not count', () => {
    const bench = proposed();
    bench.settle('propose');
    const [promise] = bench.take('promise', 'c');
    bench.deliver(...bench.take('promise', 'b'));
    const from = bench.start('c', 3).identity.actor;
    bench.link('c', 'a');
    bench.deliver(promise!, { ...promise!, message: { ...promise!.message, from } });
    expect(bench.node('a').core.cluster).toBeUndefined();
  });

  it('survives a broken link to the proposer', () => {
    const bench = proposed();
    bench.deliver(...bench.take('propose', 'a', 'b'));
    bench.take('promise');
    bench.node('b').core.linkDown('a');
    bench.link('b', 'a');
    bench.tick('b', 600);
    expect(bench.take('promise', 'b', 'a')).toHaveLength(1);
  });

  it('ends when the proposer withdraws, which it does when it learns of more candidates', () => {
    const bench = proposed();
    bench.deliver(...bench.take('propose'));
    bench.take('promise');
    bench.start('d', 3);
    bench.meet('a', 'd');
    bench.settle('hello');
    bench.tick('a');
    const withdrawals = bench.take('withdraw');
    expect(withdrawals.map(({ to }) => to)).toEqual(['b', 'c']);
    bench.deliver(...withdrawals);
    for (const name of ['b', 'c']) bench.meet(name, 'd');
    bench.bringToPropose('a');
    bench.settle('propose', 'promise', 'welcome');
    expect(bench.node('c').core.cluster?.topology.members.map(({ name }) => name)).toEqual(['a', 'b', 'c', 'd']);
  });

  it('comes in time after some attempts, however late it is, because each proposal waits twice as long as the one before', () => {
    const bench = proposed();
    const late: { readonly sent: ReturnType<BootstrapBench['take']>; readonly dueMs: number }[] = [];
    const { core } = bench.node('a');
    for (let passedMs = 0; core.cluster === undefined && passedMs < 60_000; passedMs += 100) {
      for (const name of ['a', 'b', 'c']) bench.tick(name);
      bench.settle('hello', 'propose', 'withdraw');
      late.push({ sent: bench.take('promise'), dueMs: passedMs + 15_000 });
      while (late[0] !== undefined && late[0].dueMs <= passedMs) bench.deliver(...late.shift()!.sent);
    }
    expect(core.cluster).toBeDefined();
  });

  it('ends even if the withdrawal is lost, because the bound node asks for the outcome', () => {
    const bench = proposed();
    bench.deliver(...bench.take('propose'));
    bench.take('promise');
    bench.start('d', 3);
    bench.meet('a', 'd');
    bench.settle('hello');
    bench.tick('a');
    bench.take('withdraw');
    bench.tick('b', 600);
    bench.deliver(...bench.take('promise', 'b', 'a'));
    expect(bench.take('withdraw', 'a', 'b')).toHaveLength(1);
  });

  it('ends when the proposer has restarted', () => {
    const bench = proposed();
    bench.deliver(...bench.take('propose'));
    bench.take('promise');
    bench.start('a', 3);
    bench.meet('a', 'b');
    bench.meet('a', 'c');
    bench.bringToPropose('a');
    bench.settle('propose', 'promise', 'welcome');
    expect(bench.node('b').core.cluster).toBeDefined();
    expect(bench.node('b').core.cluster).toEqual(bench.node('a').core.cluster);
  });

  it('is not repeated for a late copy of a withdrawn proposal', () => {
    const bench = proposed();
    const copies = bench.take('propose');
    bench.deliver(...copies);
    bench.take('promise');
    bench.start('d', 3);
    bench.meet('a', 'd');
    bench.settle('hello');
    bench.tick('a');
    bench.settle('withdraw');
    bench.deliver(...copies);
    expect(bench.take('promise')).toEqual([]);
  });
});

describe('A welcome', () => {
  it('is ignored if it answers a `hello` from before a promise', () => {
    const bench = proposed();
    bench.settle('propose', 'promise');
    bench.deliver(...bench.take('welcome', 'a', 'c'));
    bench.take('welcome');
    // b asks c, which has adopted the cluster. While the response is in flight, a and c restart and meet b again.
    bench.tick('b', 600);
    bench.deliver(...bench.take('hello', 'b', 'c'));
    const late = bench.take('welcome', 'c', 'b');
    expect(late).toHaveLength(1);
    bench.inFlight.length = 0;
    bench.start('a', 3);
    bench.start('c', 3);
    bench.meet('a', 'b');
    bench.meet('a', 'c');
    bench.bringToPropose('a');
    bench.settle('propose');
    bench.deliver(...late);
    expect(bench.node('b').core.cluster).toBeUndefined();
    bench.settle('promise', 'welcome');
    expect(bench.node('b').core.cluster).toEqual(bench.node('a').core.cluster);
  });

  it('without a `hello` is accepted only by a node that is bound to the proposal', () => {
    const bench = proposed();
    bench.settle('propose', 'promise');
    const [announcement] = bench.take('welcome', 'a', 'b');
    const { identity, core } = bench.start('b', 3);
    bench.link('a', 'b');
    bench.deliver({ ...announcement!, message: { ...announcement!.message, to: identity.actor } });
    expect(core.cluster).toBeUndefined();
  });

  it('for another process is dropped', () => {
    const bench = proposed();
    bench.settle('propose', 'promise');
    const toFormer = bench.take('welcome', 'a', 'b');
    const { core } = bench.start('b', 3);
    bench.link('a', 'b');
    bench.deliver(...toFormer);
    expect(core.cluster).toBeUndefined();
  });
});

describe('A bootstrap message', () => {
  it('to or from an earlier process is dropped', () => {
    const bench = new BootstrapBench();
    bench.start('a', 2);
    bench.start('b', 2);
    bench.meet('a', 'b');
    const [toFormer] = bench.take('hello', 'b', 'a');
    bench.start('a', 2);
    bench.meet('a', 'b');
    bench.deliver(toFormer!);
    expect(bench.node('a').core.seen).toBe(1);
    const [ofFormer] = bench.take('hello', 'b', 'a');
    bench.start('b', 2);
    bench.meet('a', 'b');
    bench.deliver(ofFormer!);
    expect(bench.node('a').core.seen).toBe(1);
    bench.settle('hello');
    expect(bench.node('a').core.seen).toBe(2);
  });

  it('that is malformed is rejected', () => {
    const envelope = { from: 'a.1', to: 'b.1' };
    const at = { host: 'h', port: 1 };
    const member = { name: 'a', place: 'a', joinedAt: 1, zone: 'z', weight: 1, bus: at, client: at };
    const topology = { epoch: 1, removedAt: 0, members: [member], change: undefined, departing: [] };
    const cluster = { id: 'a'.repeat(32), hashKey: [1, 2], tokens: 256, topology };
    const welcome = { ...envelope, type: 'welcome', nonce: '', proposal: { actor: 'a.1', number: 1 }, founders: [] };
    expect(parseBootstrapMessage({ ...welcome, cluster })).toEqual({ ...welcome, cluster });
    const heaviest = { ...cluster, topology: { ...topology, members: [{ ...member, weight: 64 }] } };
    expect(parseBootstrapMessage({ ...welcome, cluster: heaviest })).toBeDefined();
    const hello = { ...envelope, type: 'hello', nonce: '', keyspaces: [[0, 3]] };
    expect(parseBootstrapMessage(hello)).toEqual(hello);
    const garbage: unknown[] = [
      undefined,
      null,
      7,
      'hello',
      [],
      {},
      { ...envelope },
      { ...hello, nonce: undefined },
      { ...envelope, type: 'toString', nonce: '' },
      { ...hello, from: undefined },
      { ...hello, nonce: 'x'.repeat(33) },
      { ...hello, candidates: [['a', 'h', 65_536]] },
      { ...hello, candidates: Array(1_025).fill(['a', 'h', 1]) },
      { ...hello, keyspaces: undefined },
      { ...hello, keyspaces: [[0]] },
      { ...hello, keyspaces: [[256, 3]] },
      { ...hello, keyspaces: [[0, 'most']] },
      { ...envelope, type: 'promise', number: 1.5 },
      { ...envelope, type: 'propose', number: 1, members: [['a']] },
      { ...envelope, type: 'refused', nonce: '', reason: 'x'.repeat(1_025) },
      { ...welcome, cluster: { ...cluster, id: 'A'.repeat(32) } },
      { ...welcome, cluster: { ...cluster, hashKey: [1, -1] } },
      { ...welcome, cluster: { ...cluster, topology: { ...topology, epoch: 0 } } },
      { ...welcome, cluster: { ...cluster, topology: { ...topology, departing: 7 } } },
      {
        ...welcome,
        cluster: { ...cluster, topology: { ...topology, change: { phase: 'merge', members: [], lost: [] } } },
      },
      { ...envelope, type: 'wait' },
      { ...envelope, type: 'wait', nonce: '1', cluster: {} },
      { ...hello, replaces: 7 },
      { ...welcome, cluster: { ...cluster, topology: { ...topology, members: [] } } },
      { ...welcome, cluster: { ...cluster, topology: { ...topology, members: [member, member] } } },
      { ...welcome, cluster: { ...cluster, topology: { ...topology, members: [{ ...member, weight: Number.NaN }] } } },
      { ...welcome, cluster: { ...cluster, topology: { ...topology, members: [{ ...member, weight: 64.1 }] } } },
      {
        ...welcome,
        cluster: { ...cluster, topology: { ...topology, members: [{ ...member, bus: { host: '', port: 1 } }] } },
      },
    ];
    for (const value of garbage) expect(parseBootstrapMessage(value), JSON.stringify(value)).toBeUndefined();
  });
});
