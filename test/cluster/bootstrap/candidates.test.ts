import { describe, expect, it } from 'vitest';
import { Candidates } from '../../../src/cluster/bootstrap/candidates.ts';
import { MAX_MEMBERS } from '../../../src/cluster/topology/cluster.ts';
import type { PeerIdentity } from '../../../src/lib/ports/outbox.ts';
import { identityOf } from '../../../src/sim/measurements/membership-network.ts';

const withoutCluster = (name: string, actor = `${name}.1`): PeerIdentity => ({
  ...identityOf(name, actor),
  clusterId: '',
});
const withCluster = (name: string): PeerIdentity => ({ ...withoutCluster(name), clusterId: 'c' });

function withMet(...names: string[]): Candidates {
  const candidates = new Candidates(withoutCluster('n1'));
  for (const name of names) {
    candidates.meet(withoutCluster(name));
    candidates.setLinked(name, true);
  }
  return candidates;
}

const names = (list: readonly { readonly identity: PeerIdentity }[]) => list.map(({ identity }) => identity.name);

describe('A candidate that this node has met', () => {
  it('is known from then on, at first without a link and a `hello`', () => {
    const candidates = new Candidates(withoutCluster('n1'));
    expect(candidates.meet(withoutCluster('n2'))).toMatchObject({
      linked: false,
      lastHelloMs: undefined,
      hasCluster: false,
      refused: false,
    });
    expect(candidates.of('n2')).toBeDefined();
    expect(candidates.meet(withoutCluster('n1'))).toBeUndefined();
    expect(names([...candidates.all()])).toEqual(['n2']);
  });

  it('keeps its state as the same process, and starts over as a new one', () => {
    const candidates = withMet('n2');
    const first = candidates.of('n2')!;
    first.lastHelloMs = 7;
    const bus = { host: 'elsewhere', port: 1 };
    expect(candidates.meet({ ...withoutCluster('n2'), bus })).toBe(first);
    expect(first.identity.bus).toEqual(bus);
    expect(candidates.meet(withoutCluster('n2', 'n2.2'))).not.toBe(first);
    expect(candidates.of('n2')).toMatchObject({ linked: false, lastHelloMs: undefined });
  });

  it('that belongs to a cluster stays marked as such for the rest of its process', () => {
    const candidates = new Candidates(withoutCluster('n1'));
    candidates.meet(withoutCluster('n2'));
    expect(candidates.clusterMember()).toBeUndefined();
    candidates.meet(withCluster('n2'));
    candidates.meet(withoutCluster('n2'));
    expect(candidates.clusterMember()?.identity.name).toBe('n2');
    expect(candidates.meet(withCluster('n3'))?.hasCluster).toBe(true);
  });

  it('replaces one without a link when the table is full, and is not kept if all have links; known ones stay', () => {
    const candidates = withMet(...Array.from({ length: MAX_MEMBERS }, (_, i) => `m${i}`));
    expect(candidates.meet(withoutCluster('one-more'))).toBeUndefined();
    expect(candidates.meet(withoutCluster('m0'))).toBeDefined();
    expect(candidates.meet(withoutCluster('m0', 'm0.2'))).toBeDefined();
    candidates.setLinked('m0', true);
    candidates.setLinked('m7', false);
    expect(candidates.meet(withoutCluster('one-more'))).toBeDefined();
    expect([candidates.of('m7'), [...candidates.all()].length]).toEqual([undefined, MAX_MEMBERS]);
  });

  it("is listed for others while it is linked and has no cluster, and each new entry raises the list's version", () => {
    const candidates = new Candidates(withoutCluster('n1'));
    const versions = [candidates.version];
    const does = (action: () => void) => {
      action();
      versions.push(candidates.version);
    };
    does(() => candidates.meet(withoutCluster('n2')));
    expect(candidates.addresses(0)).toEqual([]);
    does(() => candidates.setLinked('n2', true));
    const { host, port } = withoutCluster('n2').bus;
    expect(candidates.addresses(0)).toEqual([['n2', host, port]]);
    candidates.of('n2')!.greetedMs = 99;
    does(() => candidates.setLinked('n2', true));
    expect(candidates.of('n2')!.greetedMs).toBe(99);
    does(() => candidates.setLinked('n9', true));
    does(() => candidates.setLinked('n2', false));
    expect(candidates.of('n2')!.greetedMs).toBe(Number.NEGATIVE_INFINITY);
    expect(versions.map(version => version - versions[0]!)).toEqual([0, 0, 1, 1, 1, 1]);
    candidates.meet(withCluster('n3'));
    candidates.setLinked('n3', true);
    expect(candidates.addresses(0)).toEqual([]);
  });

  it('is listed once for a node that has the earlier list, and again when its link has come up again', () => {
    const candidates = withMet('n2', 'n3');
    const { version } = candidates;
    candidates.meet(withoutCluster('n4'));
    candidates.setLinked('n4', true);
    expect(candidates.addresses(version).map(([name]) => name)).toEqual(['n4']);
    candidates.setLinked('n2', false);
    candidates.setLinked('n2', true);
    expect(candidates.addresses(version).map(([name]) => name)).toEqual(['n2', 'n4']);
    expect(candidates.addresses(candidates.version)).toEqual([]);
  });

  it('is greeted twice a second, but less often if there are many and it neither proposes nor has a cluster', () => {
    const few = withMet('n2', 'n3');
    expect(names(few.toGreet(0))).toEqual(['n2', 'n3']);
    for (const candidate of few.all()) candidate.greetedMs = 0;
    expect(names(few.toGreet(499))).toEqual([]);
    expect(names(few.toGreet(500))).toEqual(['n2', 'n3']);
    const many = withMet(...Array.from({ length: 100 }, (_, i) => `n${i + 100}`));
    for (const candidate of many.all()) candidate.greetedMs = 0;
    many.meet(withCluster('n150'));
    expect(names(many.toGreet(999))).toEqual([]);
    expect(names(many.toGreet(1_000))).toEqual(['n100', 'n150']);
    expect(many.toGreet(10_000)).toHaveLength(100);
  });

  it('may be silent for longer if there are many', () => {
    const many = withMet(...Array.from({ length: 100 }, (_, i) => `n${i + 100}`));
    many.of('n150')!.lastHelloMs = 0;
    expect(names(many.ready(15_000))).toEqual(['n150']);
    expect(names(many.ready(15_001))).toEqual([]);
  });
});

describe('A candidate that others have named', () => {
  it('is worth dialling at each new address, unless it is this node or is linked already', () => {
    const candidates = withMet('n2');
    expect(candidates.addRumored(['n1', 'h', 1], 0)).toBe(false);
    expect(candidates.addRumored(['n2', 'h', 1], 0)).toBe(false);
    expect(candidates.addRumored(['n3', 'h', 1], 0)).toBe(true);
    expect(candidates.addRumored(['n3', 'h', 1], 0)).toBe(false);
    expect(candidates.addRumored(['n3', 'h', 2], 0)).toBe(true);
    expect(candidates.addRumored(['n3', 'g', 2], 0)).toBe(true);
    expect(candidates.addRumored(['n3', 'g', 2], 0)).toBe(false);
  });

  it('is not kept when the table is full; known ones stay', () => {
    const candidates = new Candidates(withoutCluster('n1'));
    for (let i = 0; i < MAX_MEMBERS; i++) expect(candidates.addRumored([`m${i}`, 'h', 1], 0)).toBe(true);
    expect(candidates.addRumored(['one-more', 'h', 1], 0)).toBe(false);
    expect(candidates.addRumored(['m0', 'h', 2], 0)).toBe(true);
  });

  it('is waited for while its name is fresh and this node has not met it', () => {
    const candidates = new Candidates(withoutCluster('n1'));
    expect(candidates.awaitsOthers(0)).toBe(false);
    candidates.addRumored(['n2', 'h', 1], 1_000);
    expect(candidates.awaitsOthers(6_000)).toBe(true);
    expect(candidates.awaitsOthers(6_001)).toBe(false);
    candidates.addRumored(['n2', 'h', 1], 6_001);
    candidates.meet(withoutCluster('n2'));
    expect(candidates.awaitsOthers(6_001)).toBe(false);
  });
});

describe('A candidate', () => {
  it('is ready if it is linked, has no cluster and sent a `hello` lately; ready ones are sorted by name', () => {
    const candidates = withMet('n4', 'n2', 'n3');
    for (const name of ['n4', 'n2', 'n3']) candidates.of(name)!.lastHelloMs = 1_000;
    expect(names(candidates.ready(6_000))).toEqual(['n2', 'n3', 'n4']);
    expect(candidates.ready(6_001)).toEqual([]);
    candidates.setLinked('n2', false);
    candidates.meet(withCluster('n3'));
    expect(names(candidates.ready(6_000))).toEqual(['n4']);
    candidates.of('n4')!.lastHelloMs = undefined;
    expect(candidates.ready(0)).toEqual([]);
  });

  it('is present if it is linked or sent a `hello` lately, and is waited for until it is ready', () => {
    const candidates = withMet('n2');
    expect(candidates.present(0)).toEqual(['n2']);
    expect(candidates.awaitsOthers(0)).toBe(true);
    candidates.of('n2')!.lastHelloMs = 0;
    expect(candidates.awaitsOthers(0)).toBe(false);
    candidates.setLinked('n2', false);
    expect(candidates.present(5_000)).toEqual(['n2']);
    expect(candidates.present(5_001)).toEqual([]);
    candidates.setLinked('n2', true);
    candidates.meet(withCluster('n2'));
    expect(candidates.present(0)).toEqual([]);
  });
});
