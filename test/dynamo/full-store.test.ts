import { describe, expect, it } from 'vitest';
import { ofType, only, read, TestNetwork, WRITTEN } from './test-network.ts';

/** Simulates a store whose address space, 32 GiB, is full, or has free memory again. */
function setFreeMemory(network: TestNetwork, name: string, hasSpace: boolean, db = 1): void {
  Object.defineProperty(network.keyspace(name, db).store.memory, 'hasSpace', { value: hasSpace, configurable: true });
}

describe('A node whose store is full', () => {
  it("refuses clients' values and does not acknowledge others', but still deletes", () => {
    const network = new TestNetwork({ nodes: 3 });
    const before = ['k', 'k2'].map(key => network.set('n1', key, 'v'));
    network.settle();
    expect(before.map(only)).toEqual([WRITTEN, WRITTEN]);
    network.sent.length = 0;
    setFreeMemory(network, 'n3', false);

    const [here, there] = [network.set('n3', 'l', 'v'), network.set('n1', 'm', 'v')];
    network.settle();
    expect(only(here)).toMatchObject({ status: 'refused', error: expect.stringMatching(/^OOM /) });
    expect(only(there)).toEqual(WRITTEN);
    expect(network.sent.filter(ofType('replicated')).map(({ from }) => from)).toEqual(['n2']);
    expect(network.heldAt('n3', 'm')).toBeUndefined();

    const expiring = network.write('n3', 'k', { kind: 'expire', atMs: 2_000_000_000_000, condition: 'always' });
    network.settle();
    expect(only(expiring)).toMatchObject({ status: 'refused' });
    network.del('n1', 'k');
    network.del('n3', 'k2');
    network.settle();
    expect(['k', 'k2'].map(key => network.valueAt('n3', key))).toEqual([null, null]);
  });

  it('returns no value that it cannot store', () => {
    const network = new TestNetwork({ nodes: 3 });
    for (const name of ['n2', 'n3']) network.plant(name, 'k', 'v');
    setFreeMemory(network, 'n1', false);
    const outcomes = network.get('n1', 'k');
    network.settle();
    expect(outcomes).toEqual([]);
    setFreeMemory(network, 'n1', true);
    network.advance(100);
    expect(only(outcomes)).toEqual(read('v'));
  });

  it.each([0, 1])('does not return nil when it cannot store what another replica has (db %i)', db => {
    const network = new TestNetwork({ nodes: 3 });
    for (const name of ['n2', 'n3']) network.plant(name, 'k', 'v', db);
    setFreeMemory(network, 'n1', false, db);
    const outcomes = network.get('n1', 'k', db);
    network.advance(600);
    expect(only(outcomes)).toEqual({
      status: 'unavailable',
      reason: 'this node has no memory for the version of another replica',
    });
  });

  it('that has lost its data does not count a slot as rebuilt while it cannot hold all of it', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.store('n1', 'k', 'v');
    network.kill('n2');
    network.restartEmpty('n2');
    setFreeMemory(network, 'n2', false);
    network.advance(1000);
    expect(network.keyspace('n2').rebuild.slotsLeft).toBe(1);
    setFreeMemory(network, 'n2', true);
    network.advance(60_000);
    expect([network.keyspace('n2').rebuild.slotsLeft, network.valueAt('n2', 'k')]).toEqual([0, 'v']);
  });
});
