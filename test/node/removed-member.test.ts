import { describe, expect, it } from 'vitest';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { SLOW } from '../support/long.ts';
import { LinkedNodes } from './linked-nodes.ts';
import { run } from './nodes-with-disks.ts';
import { client, type Envelope, three } from './test-nodes.ts';

describe('A process whose node was removed from the ring', () => {
  it('while it was unreachable must exit, and serves until then', () => {
    const nodes = three();
    const dropped = nodes.nodes.get('n3')!;
    nodes.lost = ({ from, to }) => from === 'n3' || to === 'n3';
    nodes.advance(20_000);
    expect(run(nodes, nodes.nodes.get('n1')!, 'COTERIE NODE FORGET n3', 0, 500)).toBe('+OK\r\n');
    nodes.advance(5_000);
    expect(dropped.member.ringChanges!.droppedBecause).toBeUndefined();
    nodes.lost = () => false;
    nodes.linkAll();
    nodes.advance(10_000);
    expect(dropped.member.ringChanges!.droppedBecause).toContain('removed from the ring while it was unreachable');
    expect(run(nodes, dropped, 'CLUSTER MYID', 0, 500)).toMatch(/^\$40\r\n[0-9a-f]{40}\r\n$/);
    expect(run(nodes, dropped, 'COTERIE NODE LEAVE', 0, 500)).toBe('-ERR this node has left the cluster\r\n');
  });

  it('before its join was complete says so', SLOW, () => {
    const nodes = new LinkedNodes({});
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.control;
    const joiner = nodes.start('n4');
    nodes.connect('n4');
    nodes.advance(5_000);
    nodes.client('n4').call('COTERIE NODE LEAVE');
    nodes.advance(10_000);
    expect(joiner.member.ringChanges!.droppedBecause).toBe('its join was cancelled: restart it to join again');
  });

  it('after it had handed off its data runs until it is stopped', SLOW, () => {
    const nodes = three();
    const left = nodes.nodes.get('n3')!;
    expect(run(nodes, left, 'COTERIE NODE LEAVE', 0, 500)).toBe('+OK\r\n');
    nodes.advance(20_000);
    expect([left.member.hasLeft, left.member.ringChanges!.droppedBecause]).toEqual([true, undefined]);
    expect(run(nodes, left, 'GET k', 0, 500)).toBe('-UNAVAILABLE this node has left the cluster\r\n');
  });

  it.each([
    ['has to end', 'was not asked to leave', false],
    ['runs on', 'was asked to leave, too', true],
  ])('%s if it was started while its node was leaving and %s', SLOW, (_end, _why, isAsked) => {
    const nodes = three();
    client(nodes.nodes.get('n3')!).execute('COTERIE NODE LEAVE');
    while (nodes.nodes.get('n1')!.member.ringChanges!.ringStatusOf('n3') !== 'leaving') nodes.advance(20);
    nodes.kill('n3');
    const later = nodes.add('n3');
    for (const name of ['n1', 'n2']) {
      nodes.nodes.get(name)!.heard(later.member.identity());
      nodes.link('n3', name);
    }
    nodes.advance(1_000);
    expect(later.member.ringChanges!.ringStatusOf('n3')).toMatch(/leaving|departing/);
    if (isAsked) expect(run(nodes, later, 'COTERIE NODE LEAVE', 0, 500)).toBe('+OK\r\n');
    nodes.advance(30_000);
    const reason = 'it was started while it was leaving the cluster: restart it to rejoin';
    expect([later.member.hasLeft, later.member.ringChanges!.droppedBecause]).toEqual([
      true,
      isAsked ? undefined : reason,
    ]);
  });

  it('stays out if it was told to leave while it joined, even if all that it had sent arrives once more', SLOW, () => {
    const nodes = three();
    const n1 = nodes.nodes.get('n1')!;
    const sent: Envelope[] = [];
    nodes.lost = envelope => {
      if (envelope.from === 'n4') sent.push(envelope);
      return false;
    };
    nodes.areSlow = true;
    const left = nodes.add('n4');
    for (const name of ['n1', 'n2', 'n3']) {
      nodes.nodes.get(name)!.heard(left.member.identity());
      nodes.link('n4', name);
    }
    while (n1.member.ringChanges!.ringStatusOf('n4') !== 'joining') nodes.advance(20);
    const whileJoining = [...sent];
    expect(run(nodes, n1, 'COTERIE NODE LEAVE n4', 0, 500)).toBe('+OK\r\n');
    nodes.advance(20_000);
    expect([left.member.hasLeft, n1.member.ringChanges!.ringStatusOf('n4')]).toEqual([true, 'none']);

    // The members disconnect, and what they had not read yet arrives then.
    for (const name of ['n1', 'n2', 'n3']) {
      expect(nodes.dialled.get(name)).not.toContain(left.member.identity().bus.host);
      nodes.nodes.get(name)!.linkDown('n4');
    }
    const { epoch } = n1.member.ringChanges!.agent.topology;
    for (const { from, to, bytes } of whileJoining) nodes.nodes.get(to)!.receive(from, bytes);
    nodes.advance(5_000);
    expect([n1.member.ringChanges!.ringStatusOf('n4'), n1.member.ringChanges!.agent.topology.epoch]).toEqual([
      'none',
      epoch,
    ]);
  });

  it('adopts no later changes of the ring', SLOW, () => {
    const nodes = three();
    const left = nodes.nodes.get('n3')!;
    run(nodes, left, 'COTERIE NODE LEAVE', 0, 500);
    nodes.advance(20_000);
    const { epoch } = left.member.ringChanges!.agent.topology;
    expect(run(nodes, nodes.nodes.get('n1')!, 'COTERIE NODE LEAVE n2', 0, 500)).toBe('+OK\r\n');
    nodes.advance(20_000);
    expect(left.member.ringChanges!.agent.latest.epoch).toBeGreaterThan(epoch);
    expect([left.member.hasLeft, left.member.ringChanges!.droppedBecause]).toEqual([true, undefined]);
  });

  it('ignores messages for a later process with its name', SLOW, () => {
    const nodes = three();
    const left = nodes.nodes.get('n3')!;
    run(nodes, left, 'COTERIE NODE LEAVE', 0, 500);
    nodes.advance(20_000);
    nodes.nodes.set('the former n3', left);
    const later = nodes.add('n3');
    nodes.lost = ({ from, to, bytes }) => {
      if (to === 'n3') left.receive(from, bytes);
      return false;
    };
    for (const name of ['n1', 'n2']) {
      nodes.nodes.get(name)!.heard(later.member.identity());
      nodes.link('n3', name);
    }
    nodes.advance(10_000);
    expect(later.member.ringChanges!.ringStatusOf('n3')).toBe('member');
    expect([later.member.supersededBecause, left.member.hasLeft]).toEqual([undefined, true]);
  });

  it('admits no node, because its member list may be out of date', SLOW, () => {
    const nodes = three();
    for (const name of ['n3', 'n2']) {
      expect(run(nodes, nodes.nodes.get(name)!, 'COTERIE NODE LEAVE', 0, 500)).toBe('+OK\r\n');
      nodes.advance(20_000);
    }
    nodes.kill('n2');
    const later = nodes.add('n2');
    nodes.link('n2', 'n3');
    nodes.advance(2_000);
    expect(later.cluster?.id).toBeUndefined();
    nodes.link('n2', 'n1');
    nodes.advance(10_000);
    expect([later.member.ringChanges!.ringStatusOf('n2'), later.member.ringChanges!.droppedBecause]).toEqual([
      'member',
      undefined,
    ]);
  });
});
