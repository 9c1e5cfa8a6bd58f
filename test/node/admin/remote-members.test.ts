import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { sum } from '../../../src/lib/sum.ts';
import { diagnose } from '../../../src/node/console/diagnosis/diagnose.ts';
import { EVENTUAL, QUORUM } from '../../dynamo/test-network.ts';
import { WatchedNodes } from '../console/watched-nodes.ts';
import { metricOf, textOf } from '../metrics/scraped.ts';
import type { Envelope } from '../test-nodes.ts';

const EU = ['n1', 'n2'];
const US = ['n3', 'n4'];

const crosses = ({ from, to }: Envelope): boolean => EU.includes(from) !== EU.includes(to);
const isData = ({ bytes }: Envelope): boolean => bytes[0] !== MessageType.control;

class TwoRegions extends WatchedNodes {
  constructor(keyspaces: readonly KeyspacePolicy[] = [EVENTUAL]) {
    super(keyspaces, 4, name => ({ region: EU.includes(name) ? 'eu' : 'us' }));
  }

  cut(): void {
    this.lost = crosses;
    for (const a of EU) {
      for (const b of US) {
        this.node(a).linkDown(b);
        this.node(b).linkDown(a);
      }
    }
  }

  /** @param lost the messages that are still lost. */
  heal(lost: (envelope: Envelope) => boolean = () => false): void {
    this.lost = lost;
    for (const a of EU) for (const b of US) this.link(a, b);
  }

  /** A metric of n1 about the other region. */
  us(name: string): number | undefined {
    return metricOf(this.node('n1'), `region_${name}{peer_region="us"}`);
  }

  keysOf(name: string): number {
    return this.node(name).server.keyspaces()[0]!.keys;
  }
}

describe('The lag of another region', () => {
  it('is 0 without faults, also between rounds of anti-entropy', () => {
    const nodes = new TwoRegions();
    for (let second = 0; second < 12; second++) {
      nodes.reply('n1', 0, `SET k${second} v`);
      nodes.advance(1_000);
      expect(nodes.us('lag_seconds')).toBe(0);
    }
  });

  it('covers writes that were lost in flight and have no hint, until anti-entropy has repaired them', () => {
    const nodes = new TwoRegions();
    nodes.lost = crosses;
    nodes.reply('n1', 0, 'SET k v');
    nodes.cut();
    nodes.advance(8_000);
    expect(nodes.us('hints')).toBe(0);
    expect(nodes.us('lag_seconds')).toBeGreaterThan(8);
    nodes.heal(envelope => crosses(envelope) && isData(envelope));
    nodes.advance(3_000);
    expect([nodes.us('members_reachable'), nodes.keysOf('n3')]).toEqual([2, 0]);
    expect(nodes.us('lag_seconds')).toBeGreaterThan(11);
    nodes.heal();
    for (let ms = 0; nodes.us('lag_seconds')! > 0 && ms < 30_000; ms += 100) nodes.advance(100);
    expect([nodes.us('lag_seconds'), ...US.map(name => nodes.keysOf(name))]).toEqual([0, 1, 1]);
  });

  it('counts from a reconnection that is too short for the failure detector', () => {
    const nodes = new TwoRegions();
    nodes.cut();
    nodes.heal(isData);
    nodes.advance(200);
    expect(nodes.us('members_reachable')).toBe(2);
    expect(nodes.us('lag_seconds')).toBeGreaterThan(0);
  });
});

describe('A region that is away', () => {
  it('has its hints and tombstones in the metrics, INFO and the console, until it returns', () => {
    const nodes = new TwoRegions();
    nodes.reply('n1', 0, 'SET old v');
    nodes.cut();
    nodes.advance(8_000);
    for (const line of ['DEL old', 'SET new v']) nodes.reply('n1', 0, line);
    const figures = () => ['members', 'members_reachable', 'hints', 'tombstones'].map(name => nodes.us(name));
    expect(figures()).toEqual([2, 0, 4, 1]);
    expect(nodes.us('tombstone_bytes')).toBeGreaterThan(0);
    expect(metricOf(nodes.node('n3'), 'region_info{node_region="us"}')).toBe(1);
    expect(nodes.reply('n1', 0, 'INFO coterie')).toMatch(
      /^region:eu\r\nremote_region_0:name=us,nodes=2,reachable=0,round_trip_ms=-1,lag_ms=\d{4,5},hints=4,tombstones=1,tombstone_bytes=\d+\r$/m,
    );
    const { cluster, diagnosis } = nodes.look('n2');
    expect(cluster.regions).toMatchObject({
      own: 'eu',
      others: [{ name: 'us', reachable: 0, hints: 4, tombstones: 2 }],
    });
    expect(diagnosis.problems).toMatchObject([{ level: 'warn', title: 'The region us is away', nodes: US }]);
    expect(diagnosis.problems[0]!.steps.at(-1)!.command!.line).toMatch(/ COTERIE REGION FORGET us$/);
    nodes.heal();
    nodes.advance(5_000);
    expect([...figures(), nodes.us('lag_seconds')]).toEqual([2, 2, 0, 0, 0]);
    expect(nodes.look('n2').diagnosis.problems).toEqual([]);
  });

  it('is an outage in the console for exactly the databases that need it', () => {
    const local = { ...QUORUM, db: 2, name: 'local', read: 'local-quorum', write: 'local-quorum' } as const;
    const nodes = new TwoRegions([EVENTUAL, QUORUM, local]);
    nodes.cut();
    nodes.advance(8_000);
    const { cluster, diagnosis } = nodes.look();
    expect(diagnosis).toMatchObject({ level: 'bad', headline: 'Database 1 is unavailable' });
    expect(cluster.keyspaces[2]!.margin).toMatchObject({ copies: 2, usable: 2, needed: 2 });
    expect(diagnosis.problems[0]!.steps[1]!.text).toContain('LOCAL-QUORUM');
    expect(nodes.failing()).toEqual([1]);
  });
});

it('the console warns of a reachable region that is far behind', () => {
  const { cluster } = new TwoRegions().look();
  const headlineAt = (lagMs: number): string => {
    const others = cluster.regions!.others.map(region => ({ ...region, lagMs }));
    return diagnose({ ...cluster, regions: { own: 'eu', others } }, () => 'redis-cli').headline;
  };
  expect([15_000, 90_000].map(headlineAt)).toEqual([
    'The cluster is healthy',
    'Clients are served, but the region us is catching up',
  ]);
});

it('each region has its own first owner of every slot', () => {
  const { nodes } = new TwoRegions().look().cluster;
  const shareOf = (region: string) => sum(nodes.filter(node => node.region === region).map(node => node.primaryShare));
  expect(['eu', 'us'].map(shareOf)).toEqual([1, 1]);
});

it('a cluster without regions mentions none', () => {
  const nodes = new WatchedNodes([EVENTUAL], 2);
  const replies = ['INFO everything', 'COTERIE NODES', 'COTERIE RING k'].map(line => nodes.reply('n1', 0, line));
  for (const text of [...replies, JSON.stringify(nodes.look())]) expect(text).not.toMatch(/region/);
  expect(textOf(nodes.node('n1'))).not.toMatch(/^coterie_region/m);
});
