import { beforeEach, describe, expect, it } from 'vitest';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { groupSeenBy } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { run } from '../nodes-with-disks.ts';
import { type Nodes, three } from '../test-nodes.ts';
import { FOUR_KEYSPACES, metricOf } from './scraped.ts';

const NAMES = ['n1', 'n2', 'n3'];

let nodes: Nodes;
const metric = (name: string, series: string) => metricOf(nodes.nodes.get(name)!, series);
const write = (name: string, db: number, key = 'k') =>
  expect(run(nodes, nodes.nodes.get(name)!, `SET ${key} v`, db)).toBe('+OK\r\n');

/** The node still answers probes, so it counts as reachable. */
function loseDataTo(name: string): void {
  nodes.lost = ({ to, bytes }) => to === name && bytes[0] !== MessageType.control;
}

function heal(ms: number): void {
  nodes.lost = () => false;
  nodes.advance(ms);
}

beforeEach(() => {
  nodes = three({ keyspaces: FOUR_KEYSPACES });
  nodes.advance(2_000);
});

describe('Metrics of replication', () => {
  it('show a dead member, and how much it has missed for how long', () => {
    nodes.crash('n3');
    expect(['n2', 'n3'].map(peer => metric('n1', `peer_reachable{peer="${peer}"}`))).toEqual([1, 0]);
    write('n1', 0, 'a');
    nodes.advance(20_000);
    write('n1', 0, 'b');
    expect(['alive', 'dead'].map(status => metric('n1', `members{status="${status}"}`))).toEqual([2, 1]);
    expect(['n2', 'n3'].map(peer => metric('n1', `hints{peer="${peer}"}`))).toEqual([0, 2]);
    expect(['n2', 'n3'].map(peer => metric('n1', `hint_age_seconds{peer="${peer}"}`))).toEqual([0, 20]);
  });

  it('count a hint until the member confirms its record, also while that is in flight', SLOW, () => {
    nodes.nodes.get('n1')!.linkDown('n3');
    write('n1', 1);
    loseDataTo('n3');
    nodes.link('n1', 'n3');
    nodes.advance(5_000);
    expect(metric('n1', 'hints{peer="n3"}')).toBe(1);
    expect(metric('n1', 'hint_age_seconds{peer="n3"}')).toBeGreaterThanOrEqual(4);
    heal(3_000);
    expect([metric('n1', 'hints{peer="n3"}'), metric('n1', 'hint_age_seconds{peer="n3"}')]).toEqual([0, 0]);
  });

  it('count only complete rounds of anti-entropy', SLOW, () => {
    const ageOf = (peer: string) => metric('n1', `anti_entropy_age_seconds{keyspace="quorum",peer="${peer}"}`);
    loseDataTo('n3');
    nodes.advance(30_000);
    expect(ageOf('n2')).toBeLessThan(11);
    expect(ageOf('n3')).toBeGreaterThan(30);
    heal(20_000);
    expect(ageOf('n3')).toBeLessThan(11);
  });

  it('show for how long a mirror has received nothing, and then how late the writes have come', () => {
    const sinceSync = (name: string) => metric(name, 'mirror_sync_age_seconds{keyspace="mirror"}');
    loseDataTo('n3');
    write('n1', 2);
    nodes.advance(5_000);
    expect(sinceSync('n2')).toBeLessThan(1);
    expect(sinceSync('n3')).toBeGreaterThan(5);
    heal(1_000);
    expect(sinceSync('n3')).toBeLessThan(1);
    expect(NAMES.map(name => metric(name, 'mirror_lag_seconds_count{keyspace="mirror"}'))).toEqual([0, 1, 1]);
    expect(metric('n2', 'mirror_lag_seconds_sum{keyspace="mirror"}')).toBeLessThan(1);
    expect(metric('n3', 'mirror_lag_seconds_sum{keyspace="mirror"}')).toSatisfy(seconds => seconds > 5 && seconds < 6);
  });

  it('show on the leader alone how many entries a voter lacks', () => {
    const leader = groupSeenBy(nodes, 'n1').leader!;
    const [behind, other] = NAMES.filter(name => name !== leader) as [string, string];
    const lagOf = (peer: string, seenBy = leader) =>
      metric(seenBy, `raft_lag_entries{keyspace="strong",peer="${peer}"}`);
    loseDataTo(behind);
    for (const key of ['a', 'b', 'c']) write(leader, 3, key);
    nodes.advance(600);
    expect([lagOf(behind), lagOf(other), lagOf(behind, other)]).toEqual([3, 0, undefined]);
    heal(2_000);
    expect(lagOf(behind)).toBe(0);
  });

  it('show a new leader in a new term, and none without a majority', () => {
    const leaders = () => [...nodes.nodes.keys()].filter(name => metric(name, 'raft_leader{keyspace="strong"}') === 1);
    const [first] = leaders();
    expect(leaders()).toEqual([groupSeenBy(nodes, 'n1').leader]);
    const term = metric(first!, 'raft_term{keyspace="strong"}')!;
    nodes.kill(first!);
    nodes.advance(5_000);
    const [second] = leaders();
    expect(metric(second!, 'raft_term{keyspace="strong"}')).toBeGreaterThan(term);
    nodes.lost = () => true;
    nodes.advance(5_000);
    expect(leaders()).toEqual([]);
    expect([...nodes.nodes.keys()].map(name => metric(name, 'placement_leader'))).toEqual([0, 0]);
  });

  it('show a change of the ring, which makes no replica look up to date', SLOW, () => {
    nodes.lost = ({ bytes }) => bytes[0] !== MessageType.control;
    nodes.advance(20_000);
    expect(metric('n1', 'ring_changing')).toBe(0);
    nodes.add('n4', { keyspaces: FOUR_KEYSPACES });
    for (const name of NAMES) nodes.link(name, 'n4');
    nodes.advance(5_000);
    expect([metric('n1', 'ring_changing'), metric('n1', 'ring_epoch')]).toEqual([1, 2]);
    expect(metric('n4', 'ring_slots_to_merge')).toBeGreaterThan(0);
    const ageOf = (peer: string) => metric('n1', `anti_entropy_age_seconds{keyspace="quorum",peer="${peer}"}`);
    expect(ageOf('n2')).toBeGreaterThan(25);
    heal(20_000);
    expect([metric('n1', 'ring_changing'), metric('n4', 'ring_slots_to_merge')]).toEqual([0, 0]);
  });
});
