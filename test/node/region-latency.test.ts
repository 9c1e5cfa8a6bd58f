import { beforeAll, describe, expect, it } from 'vitest';
import { Peer } from '../../src/cluster/peers/peer.ts';
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { decodeControl } from '../../src/node/member/control-messages.ts';
import { recordRoundTrip, unmeasured } from '../../src/node/member/round-trips.ts';
import { EVENTUAL, MIRROR } from '../dynamo/test-network.ts';
import { groupSeenBy, STRONG } from '../strong/strong-nodes.ts';
import { isLong } from '../support/long.ts';
import { Client } from './linked-nodes.ts';
import { RegionNodes } from './region-nodes.ts';

const LAYOUTS = [
  [200, 'a1 a2 b1 c1'],
  [80, 'a1 a2 b1 c1'],
  [200, 'a1 a2 a3 b1 b2 b3'],
  [400, 'a1 a2 b1 c1'],
] as const;

describe.each(LAYOUTS.slice(0, isLong ? undefined : 1))(
  'With %i ms between the regions of %s',
  (roundTripMs, names) => {
    const nodes = new RegionNodes('', { keyspaces: [EVENTUAL, MIRROR, STRONG], expectNodes: names.split(' ').length });
    /** The messages of one kind from one node to another. */
    const sent = new Map<string, number>();
    const terms = () => [groupSeenBy(nodes, 'a1').term, nodes.node('a1').member.ringChanges!.agent.group.term];
    let firstTerms: readonly number[];

    beforeAll(() => {
      nodes.roundTripMs = roundTripMs;
      nodes.observe = ({ from, to, bytes }) => {
        const control = bytes[0] === MessageType.control ? decodeControl(bytes) : undefined;
        const kind = control !== undefined && 'type' in control.message ? control.message.type : bytes[0];
        sent.set(`${kind} ${from}>${to}`, (sent.get(`${kind} ${from}>${to}`) ?? 0) + 1);
      };
      for (const name of names.split(' ')) nodes.start(name);
      nodes.form().advance(roundTripMs + 200);
    });

    it('a node knows the round-trip time to every remote member at once', () => {
      const remote = nodes.node('b1').cluster!.peers.filter(({ isRemote }) => isRemote);
      expect(new Set(remote.map(peer => peer.roundTripMs))).toEqual(new Set([roundTripMs]));
      nodes.advance(6_000);
      firstTerms = terms();
    });

    it('a strong keyspace serves every node, and blocked clients in order', () => {
      for (const [i, name] of names.split(' ').entries()) expect(nodes.call(name, 'INCR n', 3)).toBe(`:${i + 1}`);
      const [first, second] = ['b1', 'a2'].map(name => {
        const client = new Client(nodes, name);
        client.call('SELECT 3');
        client.call('BLPOP q 0');
        nodes.advance(2_000);
        return client;
      });
      nodes.call('a1', 'RPUSH q one', 3);
      nodes.advance(3_000);
      expect([first!.received(), second!.received()]).toEqual(['*2 $1 q $3 one', '']);
    });

    it('a session moves between regions in a mirror keyspace, and EXPLAIN hears from every node', () => {
      const [here, there] = [new Client(nodes, 'a1'), new Client(nodes, 'b1')];
      for (const client of [here, there]) client.call('SELECT 2');
      for (let i = 1; i <= 5; i++) {
        here.call('INCR m');
        const token = here.call('COTERIE SESSION').split(' ')[1];
        expect([there.call(`COTERIE SESSION ${token}`), there.call('GET m')]).toEqual(['+OK', `$1 ${i}`]);
      }
      for (const db of [0, 2, 3]) expect(nodes.call('b1', 'COTERIE EXPLAIN m', db)).toMatch(/^\*(?!.*no answer)/);
    });

    it('a subscription and a shared setting are sent once', () => {
      nodes.call('a1', 'PUBLISH news first');
      nodes.advance(1_000);
      sent.clear();
      const subscriber = new Client(nodes, 'b1');
      subscriber.call('SUBSCRIBE news');
      nodes.call('a1', 'PUBLISH news second');
      expect(nodes.call('b1', 'ACL SETUSER ada on')).toBe('+OK');
      expect(subscriber.received()).toContain('second');
      expect([sent.get(`${MessageType.interest} b1>a1`), sent.get('entries b1>a1')]).toEqual([1, 1]);
    });

    it('a node leaves with one request, and confirms its mirror writes meanwhile', () => {
      const name = ['b1', 'a2'].find(
        each => !nodes.node(each).member.ringChanges!.agent.group.leads && groupSeenBy(nodes, each).leader !== each,
      )!;
      expect(terms()).toEqual(firstTerms);
      sent.clear();
      expect(nodes.call(name, 'COTERIE NODE LEAVE')).toBe('+OK');
      expect([...sent].filter(([what]) => what.startsWith('request')).map(([, count]) => count)).toEqual([1]);
      nodes.until(() => nodes.node(name).member.ringChanges!.ringStatusOf(name) !== 'member');
      for (let i = 0; i < 2; i++) expect(nodes.call(name, 'SET k v', 2)).toBe('+OK');
    });

    it('no node was suspected', () => {
      expect(nodes.logged.filter(line => /suspect|dead/.test(line))).toEqual([]);
    });
  },
);

describe('A member of a new region', () => {
  it('is pinged out of turn', () => {
    const nodes = new RegionNodes('a1 a2 a3', { keyspaces: [MIRROR], membership: { probeIntervalMs: 600_000 } }).form();
    nodes.roundTripMs = 200;
    nodes.start('b1', { expectNodes: 99 });
    nodes.until(() => nodes.node('a1').member.memberOf('b1')?.status === 'alive');
    nodes.advance(400);
    expect(nodes.node('a1').cluster!.peerOf('b1')!.roundTripMs).toBe(200);
  });
});

describe('One ping', () => {
  it("gives an estimate for all members of its target's region, and replaces none", () => {
    const peers = ['b1', 'b2', 'b3', 'c1'].map(name =>
      Object.assign(new Peer(name, false), { region: name[0], isRemote: true, linked: true }),
    );
    recordRoundTrip(peers, peers[0], 80);
    recordRoundTrip(peers, peers[1], 120);
    expect(peers.map(({ roundTripMs }) => roundTripMs)).toEqual([80, 90, 80, 0]);
    expect(unmeasured(peers)).toEqual([peers[3]]);
  });
});
