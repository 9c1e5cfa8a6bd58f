import { describe, expect, test } from 'vitest';
import { NO_DISK_FAULTS } from '../../src/sim/disk/simulated-drive.ts';
import { SimulatedCluster } from '../../src/sim/index.ts';
import { SLOW } from '../support/long.ts';

const SYNC = 6;

describe('Nodes with disks', () => {
  test('have every acknowledged write when the power returns, and nothing to rebuild', SLOW, () => {
    const cluster = new SimulatedCluster({ disks: true });
    cluster.client('n1', SYNC).call('SET', 'k', 'v');
    cluster.client('n1').call('SET', 'k', 'in memory');
    for (const node of cluster.nodes) cluster.down(node);
    for (const node of cluster.nodes) cluster.up(node);
    expect(cluster.settle()).toBe(true);
    for (const node of cluster.nodes) expect(cluster.client(node, SYNC).call('GET', 'k')).toBe('v');
    expect(cluster.client('n1').call('GET', 'k')).toBe(null);
  });

  test('refuse writes while their disk is full, and keep reading what others have written since', () => {
    const cluster = new SimulatedCluster({ disks: true });
    const [n1, n2] = ['n1', 'n2'].map(node => cluster.client(node, SYNC));
    n1!.call('SET', 'k', 'before');
    cluster.driveOf('n1').isFull = true;
    // A full disk is noticed only on a write, and the other two nodes suffice for that write.
    n1!.call('SET', 'k', 'noticed');
    cluster.advance(10);
    expect(() => n1!.call('SET', 'k', 'refused')).toThrow(/^MISCONF .*No space left on device/);
    n2!.call('SET', 'k', 'meanwhile');
    expect(n1!.call('GET', 'k')).toBe('meanwhile');
    cluster.driveOf('n1').isFull = false;
    cluster.advance(2_000);
    expect(n1!.call('SET', 'k', 'after')).toBe('OK');
    expect(n2!.call('GET', 'k')).toBe('after');
  });

  test('leave the cluster also when their disk is full', SLOW, () => {
    const cluster = new SimulatedCluster({ nodes: 4, disks: true });
    for (let i = 0; i < 20; i++) cluster.client('n1', SYNC).call('SET', `key:${i}`, 'v');
    cluster.driveOf('n4').isFull = true;
    cluster.client('n4').call('COTERIE', 'NODE', 'LEAVE');
    cluster.advance(60_000);
    const names = (cluster.client('n1').call('COTERIE', 'NODES') as string[][]).map(entry => entry[1]);
    expect(names).toEqual(['n1', 'n2', 'n3']);
  });

  test(
    'do not trust a disk that has lost data, even if the first process to learn of it is killed at once',
    SLOW,
    () => {
      const cluster = new SimulatedCluster({ disks: true });
      const drive = cluster.driveOf('n1');
      cluster.client('n1', SYNC).call('SET', 'k', 'old');
      cluster.advance(2_000);
      for (const other of ['n1', 'n2']) cluster.cut('n3', other);
      cluster.client('n1', SYNC).call('SET', 'k', 'new');
      for (const node of ['n1', 'n2']) cluster.down(node);
      for (const other of ['n1', 'n2']) cluster.mend('n3', other);
      drive.store('data').loseTail(1);
      drive.watchers.add(() => {
        drive.watchers.clear();
        drive.time.in(0, () => cluster.down('n1'));
      });
      cluster.up('n1');
      cluster.advance(100);
      cluster.up('n1');
      cluster.advance(5_000);
      expect(() => cluster.client('n1', SYNC).call('GET', 'k')).toThrow('UNAVAILABLE');
      cluster.up('n2');
      expect(cluster.settle()).toBe(true);
      expect(cluster.client('n1', SYNC).call('GET', 'k')).toBe('new');
    },
  );

  test('do not acknowledge a DEL on the basis of a tombstone that is on one disk only', SLOW, () => {
    const cluster = new SimulatedCluster({ disks: true, seed: 4 });
    const client = cluster.client('n1', SYNC);
    client.call('SET', 'k', 'v');
    cluster.advance(2_000);
    // The fault `slow-flush` has a random duration, which may be short.
    for (const node of ['n2', 'n3']) cluster.driveOf(node).flushMs = () => 1_000_000;
    expect(() => client.call('DEL', 'k')).toThrow('UNAVAILABLE');
    let answer: unknown;
    try {
      answer = client.call('DEL', 'k');
    } catch (error) {
      answer = error;
    }
    for (const node of ['n2', 'n3']) cluster.driveOf(node).rates = { ...NO_DISK_FAULTS, 'torn-batch': 1 };
    for (const node of cluster.nodes) cluster.down(node);
    for (const node of ['n2', 'n3']) cluster.up(node);
    cluster.advance(5_000);
    if (answer === 0) expect(cluster.client('n2', SYNC).call('GET', 'k')).toBe(null);
    else expect(String(answer)).toContain('UNAVAILABLE');
  });
});
