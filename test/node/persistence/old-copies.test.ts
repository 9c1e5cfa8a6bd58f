import { describe, expect, it, vi } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { DEFAULT_DISK } from '../../../src/node/options/node-options.ts';
import { advanced, lacks, lastMarkOf, newLineage } from '../../../src/node/persistence/lineage.ts';
import { NodeTable } from '../../../src/node/persistence/node-table.ts';
import { OldCopies } from '../../../src/node/persistence/old-copies.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../../dynamo/test-network.ts';
import { ON_DISK } from '../../strong/strong-nodes.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { LinkedNodes } from '../linked-nodes.ts';
import { STORE } from '../test-nodes.ts';

const NAMES = ['n1', 'n2', 'n3'];
const KEYSPACES: readonly KeyspacePolicy[] = [
  { ...EVENTUAL, durability: 'batched' },
  { ...QUORUM, durability: 'sync' },
  { ...MIRROR, durability: 'batched' },
  ON_DISK,
];

class Cluster extends LinkedNodes {
  readonly disk: { salvages: boolean };

  constructor(count = 3, keyspaces = KEYSPACES) {
    const disk = { ...DEFAULT_DISK, salvages: false };
    super({ keyspaces, disk }, undefined, count);
    this.disk = disk;
    this.inAll('n1', 'SET k v');
    this.advance(2_000);
  }

  /** The reply in each database. */
  inAll(name: string, line: string): readonly string[] {
    return KEYSPACES.map(({ db }) => this.client(name, `SELECT ${db}`).call(line));
  }

  snapshot(name: string): () => void {
    return this.drives.get(name)!.snapshot(STORE);
  }

  /** Starts nodes as `loadNode` does, and links them once they have read their disks. */
  restart(...names: readonly string[]): void {
    this.lost = ({ from, to }) => names.includes(from) || names.includes(to);
    for (const name of names) {
      const { storage } = this.start(name);
      this.advanceUntil(() => !storage!.isLoading || storage!.problem !== undefined);
      if (storage!.problem === undefined) continue;
      this.drives.get(name)!.setAside(STORE);
      this.start(name);
      this.advance(100);
    }
    this.lost = () => false;
    for (const name of names) this.connect(name);
  }

  /** Puts these nodes back to a moment before the last write. */
  rollBack(...names: readonly string[]): void {
    const copies = names.map(name => this.snapshot(name));
    for (const name of names) this.inAll(name, 'SET other v');
    this.advance(2_000);
    this.crash(...names);
    for (const putBack of copies) putBack();
  }

  exitReasonOf(name: string): string | undefined {
    return this.node(name).member.supersededBecause;
  }
}

function plantTrust(): void {
  plant(OldCopies.prototype, 'receive', { value: () => {} });
}

describe.each(['stopped', 'running'])('A copy that was taken while its node was %s', state => {
  /** n3 runs on a copy from before the deletion of `k`, whose tombstones are collected. */
  function rolledBack(): Cluster {
    const cluster = new Cluster();
    if (state === 'stopped') cluster.crash('n3');
    const putBack = cluster.snapshot('n3');
    if (state === 'stopped') cluster.restart('n3');
    cluster.advance(3_000);
    cluster.inAll('n1', 'DEL k');
    cluster.advance(45_000);
    cluster.crash('n3');
    putBack();
    cluster.restart('n3');
    cluster.advance(12_000);
    return cluster;
  }

  it('revives no key, and the node rebuilds', SLOW, () => {
    const cluster = rolledBack();
    expect(cluster.exitReasonOf('n3')).toMatch(/old copy.*the next start sets it aside/);
    cluster.inAll('n1', 'SET later v');
    cluster.crash('n3');
    cluster.restart('n3');
    cluster.advance(12_000);
    for (const name of NAMES) {
      expect(cluster.inAll(name, 'EXISTS k')).toEqual([':0', ':0', ':0', ':0']);
      expect(cluster.inAll(name, 'EXISTS later')).toEqual([':1', ':1', ':1', ':1']);
    }
  });

  it.runIf(state === 'running')('revives keys if the members trust it', SLOW, () => {
    plantTrust();
    expect(rolledBack().inAll('n1', 'EXISTS k')).toContain(':1');
  });
});

describe('A voter that has forgotten an entry', () => {
  /** Only n1 and n3 have the write, and then n3 loses it. @returns what n2 reads with n3 alone. */
  function readWithoutWitness(): string {
    const cluster = new Cluster();
    const putBack = cluster.snapshot('n3');
    cluster.lost = ({ to, bytes }) => to === 'n2' && bytes[0] === MessageType.strong;
    cluster.advance(3_000);
    expect(cluster.client('n1', 'SELECT 3').call('SET k new')).toBe('+OK');
    cluster.advance(1_500);
    cluster.crash(...NAMES);
    putBack();
    cluster.restart('n2', 'n3');
    cluster.advance(4_000);
    return cluster.client('n2', 'SELECT 3').call('GET k');
  }

  it('makes no majority, also after a power loss on all nodes', SLOW, () => {
    expect(readWithoutWitness()).toMatch(/^-UNAVAILABLE/);
  });

  it('loses an acknowledged write if the members trust it', SLOW, () => {
    plantTrust();
    expect(readWithoutWitness()).toBe('$1 v');
  });
});

it('Crashes under writes, of one node or of all, are never taken for a copy', SLOW, () => {
  const cluster = new Cluster();
  for (let round = 0; round < 12; round++) {
    cluster.client('n1', 'SELECT 1').call(`SET k ${round}`);
    cluster.advance(round * 60);
    const victims = round % 3 === 0 ? NAMES : ['n3'];
    cluster.crash(...victims);
    cluster.restart(...victims);
    cluster.advance(1_000);
  }
  expect(cluster.logged.filter(line => line.includes('old copy'))).toEqual([]);
});

it('An idle cluster makes no marks', SLOW, () => {
  // A mirror stores its stable timestamp every few seconds.
  const cluster = new LinkedNodes({ keyspaces: KEYSPACES.filter(({ policy }) => policy !== 'mirror') });
  cluster.client('n1', 'SET k v');
  cluster.advance(3_000);
  const lineages = () => NAMES.map(name => cluster.node(name).storage!.marks.durable);
  const before = lineages();
  cluster.advance(10_000);
  expect(lineages()).toEqual(before);
});

it('No store is given up while most are old', SLOW, () => {
  const cluster = new Cluster();
  const copies = ['n2', 'n3'].map(name => cluster.snapshot(name));
  cluster.inAll('n1', 'SET other v');
  cluster.advance(2_000);
  cluster.crash(...NAMES);
  for (const putBack of copies) putBack();
  cluster.restart(...NAMES);
  cluster.advance(6_000);
  for (const name of ['n2', 'n3']) {
    expect(cluster.exitReasonOf(name)).toMatch(/--salvage yes/);
    cluster.crash(name);
  }
  cluster.disk.salvages = true;
  cluster.restart('n2', 'n3');
  cluster.advance(6_000);
  expect(cluster.inAll('n3', 'EXISTS k')).toEqual([':1', ':1', ':1', ':1']);
});

it('Salvaged voters elect no leader that lacks what a later copy has committed', SLOW, () => {
  const cluster = new Cluster();
  const copies = NAMES.map(name => {
    cluster.client(name, 'SELECT 3').call('INCR n');
    cluster.advance(2_000);
    return cluster.snapshot(name);
  });
  cluster.crash(...NAMES);
  for (const putBack of copies) putBack();
  cluster.restart(...NAMES);
  cluster.advance(6_000);
  cluster.crash('n1', 'n2');
  cluster.disk.salvages = true;
  cluster.restart('n1', 'n2');
  cluster.disconnect('n3');
  cluster.advance(6_000);
  cluster.connect('n3');
  cluster.advance(6_000);
  const read = (name: string) => cluster.client(name, 'SELECT 3').call('GET n');
  expect(NAMES.map(read)).toEqual(['$1 3', '$1 3', '$1 3']);
  cluster.crash('n3');
  cluster.advance(6_000);
  expect(read('n1')).toBe('$1 3');
});

describe('A store of a release without lineages', () => {
  /** Runs n3 on a new store as such a release, while the others hear nothing of it. @returns puts back a copy of that. */
  function downgrade(cluster: Cluster): () => void {
    cluster.crash('n3');
    cluster.drives.get('n3')!.setAside(STORE);
    const writes = vi.spyOn(NodeTable.prototype, 'putLineage').mockImplementation(() => {});
    const receives = vi.spyOn(OldCopies.prototype, 'receive').mockImplementation(() => {});
    cluster.restart('n3');
    cluster.advance(3_000);
    cluster.crash('n3');
    writes.mockRestore();
    receives.mockRestore();
    return cluster.snapshot('n3');
  }

  function upgrade(cluster: Cluster): void {
    cluster.restart('n3');
    cluster.inAll('n3', 'SET k w');
    cluster.advance(6_000);
  }

  it('is not taken for a copy of the one that it has replaced, but its own copy is', SLOW, () => {
    const cluster = new Cluster();
    downgrade(cluster);
    upgrade(cluster);
    const putBack = downgrade(cluster);
    upgrade(cluster);
    expect(cluster.logged.filter(line => line.includes('old copy'))).toEqual([]);
    cluster.crash('n3');
    putBack();
    upgrade(cluster);
    expect(cluster.exitReasonOf('n3')).toMatch(/old copy/);
  });
});

it('An old copy stays one however often it starts, also for a member that knows no later state', SLOW, () => {
  const cluster = new Cluster();
  const frozen = cluster.node('n2');
  cluster.disconnect('n2');
  cluster.nodes.delete('n2');
  cluster.rollBack('n3');
  for (let start = 0; start < 24; start++) {
    cluster.restart('n3');
    cluster.advance(300);
    expect(cluster.node('n3').member.unavailableReason).toMatch(/old copy/);
    cluster.crash('n3');
  }
  cluster.nodes.set('n2', frozen);
  cluster.restoreLink('n1', 'n2');
  cluster.advance(3_000);
  cluster.start('n3');
  cluster.lost = ({ from, to }) => [from, to].includes('n1') && [from, to].includes('n3');
  cluster.advanceUntil(() => !cluster.node('n3').member.isLoading);
  cluster.restoreLink('n2', 'n3');
  cluster.advance(6_000);
  expect(cluster.exitReasonOf('n3')).toMatch(/as n2 reports: the next start sets it aside/);
});

it.each([
  ['two of five are old', 5, KEYSPACES, ['n1', 'n2']],
  ['it has the only replica of some slots', 3, KEYSPACES.with(0, { ...KEYSPACES[0]!, replicas: 1 }), ['n1']],
  ['it is one of two voters', 3, KEYSPACES.with(3, { ...ON_DISK, replicas: 2 }), ['n1']],
])('A store is kept if %s', SLOW, (_, count, keyspaces, names) => {
  const cluster = new Cluster(count, keyspaces);
  cluster.rollBack(...names);
  cluster.restart(...names);
  cluster.advance(6_000);
  for (const name of names) expect(cluster.exitReasonOf(name)).toMatch(/it is kept/);
});

it('A copy from when its node was the only member stops', SLOW, () => {
  const cluster = new Cluster(1);
  const putBack = cluster.snapshot('n1');
  for (const name of ['n2', 'n3']) {
    cluster.add(name, { keyspaces: KEYSPACES, expectNodes: 3 });
    cluster.connect(name);
  }
  cluster.advanceUntil(() => cluster.node('n1').cluster!.owners.length === 3);
  cluster.advance(3_000);
  cluster.crash('n1');
  putBack();
  cluster.restart('n1');
  cluster.advance(20);
  for (const reply of cluster.inAll('n1', 'SET k lost')) expect(reply).toMatch(/^-UNAVAILABLE.*old copy/);
  cluster.advance(6_000);
  expect(cluster.exitReasonOf('n1')).toMatch(/old copy/);
});

it('A copy lacks the marks of its original however far it advances, until it lists too few processes', () => {
  const copied = advanced(newLineage(['n1.a'], 'n1.a'), 'n1.a');
  const marks = ['n1.a', 'n1.b'].map(actor => lastMarkOf(advanced(copied, actor)));
  let copy = copied;
  for (let i = 0; i < 700; i++) {
    copy = advanced(copy, `n1.copy${Math.floor(i / 100)}`);
    expect([...marks, lastMarkOf(copied)].map(mark => lacks(copy, mark))).toEqual([true, true, false]);
  }
  expect(lacks(advanced(copy, 'n1.z'), lastMarkOf(copied))).toBe(false);
});
