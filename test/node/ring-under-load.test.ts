import { describe, expect, it } from 'vitest';
import { Placement } from '../../src/cluster/replica-placement/placement.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import type { Node } from '../../src/node/node.ts';
import { SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { client, three } from './test-nodes.ts';

/** Clients that each write a key of their own to the quorum keyspace, one after another, while the ring changes. */
class Writers {
  readonly #writers: ReturnType<typeof client>[] = [];

  begin(at: Node, count: number): void {
    for (let i = 0; i < count; i++) {
      const writer = client(at);
      writer.execute('SELECT 1');
      writer.output();
      writer.execute(`SET key:${this.#writers.push(writer)} value`);
    }
  }

  /** The replies to all clients, each different one once. */
  answers(): string[] {
    return [...new Set(this.#writers.map(({ output }) => output().trim()))].sort();
  }
}

describe('While the ring changes', () => {
  it('a leaving node answers everything that its clients have sent', SLOW, () => {
    const nodes = three();
    nodes.areSlow = true;
    const leaver = nodes.nodes.get('n3')!;
    const writers = new Writers();
    client(leaver).execute('COTERIE NODE LEAVE');
    for (let turn = 0; turn < 1_000 && !leaver.member.hasLeft; turn++) {
      writers.begin(leaver, 2);
      nodes.advance(20);
    }
    expect(leaver.member.hasLeft).toBe(true);
    nodes.advance(2_000);
    expect(writers.answers()).toEqual(['+OK']);
  });

  it('after a node has left, only operations that it forwarded for its clients are accepted, until request-timeout', () => {
    const nodes = three();
    const cluster = nodes.nodes.get('n1')!.cluster!;
    client(nodes.nodes.get('n3')!).execute('COTERIE NODE LEAVE');
    for (let turn = 0; turn < 1_000 && cluster.peerOf('n3') !== undefined; turn++) nodes.advance(20);
    const isHeard = (type: number) => cluster.senderOf('n3', Buffer.of(type)) !== undefined;
    const types = Object.values(MessageType);
    expect(types.filter(isHeard)).toEqual([MessageType.forward, MessageType.sessionForward]);
    nodes.advance(1_000);
    expect(types.filter(isHeard)).toEqual([]);
  });

  it('a node may not join while no member has a link to it', () => {
    const nodes = three();
    const n1 = nodes.nodes.get('n1')!;
    const stranger = nodes.add('n4');
    stranger.linkUp(n1.member.identity());
    n1.heard(stranger.member.identity());
    for (let turn = 0; turn < 100; turn++) {
      nodes.advance(100);
      expect(n1.member.ringChanges!.agent.topology.epoch).toBe(1);
    }
    nodes.link('n4', 'n1');
    nodes.advance(1_000);
    expect(n1.member.ringChanges!.agent.topology.epoch).toBeGreaterThan(1);
  });

  it('a joining node waits 30 s for an owner that has no link to it', SLOW, () => {
    const nodes = three();
    const [leader] = [...nodes.nodes].find(([, { member }]) => member.ringChanges!.agent.group.leads)!;
    const deaf = leader === 'n1' ? 'n2' : 'n1';
    const others = ['n1', 'n2', 'n3'].filter(name => name !== deaf);
    const joiner = nodes.add('n4');
    nodes.broken.add(`${deaf}>n4`);
    joiner.linkUp(nodes.nodes.get(deaf)!.member.identity());
    for (const name of others) nodes.link('n4', name);
    nodes.advance(25_000);
    expect(joiner.member.ringChanges!.ringStatusOf('n4')).toBe('joining');
    nodes.advance(15_000);
    expect(joiner.member.ringChanges!.ringStatusOf('n4')).toBe('member');
  });

  it('a joining node computes its placements before it becomes a member', () => {
    const nodes = three();
    nodes.areSlow = true;
    const joiner = nodes.add('n4');
    for (const name of ['n1', 'n2', 'n3']) nodes.link('n4', name);
    const { make } = Placement;
    let made = 0;
    plant(Placement, 'make', {
      value(...args: Parameters<typeof make>) {
        // Only the first placement of a node has no predecessor.
        if (args[2] === undefined) made++;
        return make.apply(Placement, args);
      },
    });
    let madeBefore = 0;
    for (let turn = 0; turn < 500 && joiner.cluster === undefined; turn++) {
      madeBefore = made;
      nodes.advance(20);
    }
    expect(joiner.cluster).toBeDefined();
    expect([madeBefore, made]).toEqual([1, 1]);
  });

  it('writes continue if a node dies just after another has begun to join', () => {
    const nodes = three();
    nodes.areSlow = true;
    const [n1, n3] = [nodes.nodes.get('n1')!, nodes.nodes.get('n3')!];
    nodes.add('n4');
    for (const name of ['n1', 'n2', 'n3']) nodes.link('n4', name);
    const { epoch } = n1.member.ringChanges!.agent.topology;
    for (let turn = 0; turn < 500 && n1.member.ringChanges!.agent.topology.epoch === epoch; turn++) nodes.advance(20);
    expect(n1.member.ringChanges!.agent.topology.change?.phase).toBe('merge');
    nodes.kill('n2');
    for (const name of ['n1', 'n3', 'n4']) nodes.nodes.get(name)!.linkDown('n2');
    const writers = new Writers();
    for (const node of [n1, n3]) writers.begin(node, 50);
    nodes.advance(140);
    expect(writers.answers()).toEqual(['+OK']);
  });
});
