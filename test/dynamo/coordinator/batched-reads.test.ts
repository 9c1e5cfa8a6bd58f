import { describe, expect, test } from 'vitest';
import { about, LIMITS, ofType, only, read, TestNetwork } from '../test-network.ts';

const KEYS = Array.from({ length: 40 }, (_, i) => `key:${i}`);

/** Three nodes that all have a value of each key. */
function filled(): TestNetwork {
  const network = new TestNetwork({ nodes: 3 });
  for (const key of KEYS) network.set('n1', key, `of ${key}`);
  network.settle();
  network.sent.length = 0;
  return network;
}

const readAll = (network: TestNetwork) => network.inOneTurn(() => KEYS.map(key => network.get('n1', key)));

describe('Quorum reads of one event-loop iteration', () => {
  test('are one message to one replica, with one response', () => {
    const network = filled();
    const outcomes = readAll(network);
    network.settle();
    expect(outcomes.map(only)).toEqual(KEYS.map(key => read(`of ${key}`)));
    expect(network.sent.map(({ type }) => type)).toEqual(['batchedRead', 'batchedReadReply']);
  });

  test('find the newest version where a replica has another one', () => {
    const network = filled();
    network.advance(20);
    network.plant('n2', KEYS[3]!, 'newer');
    network.plant('n3', KEYS[3]!, 'newer');
    const outcomes = readAll(network);
    network.settle();
    expect(outcomes.map(only)).toEqual(KEYS.map((key, i) => read(i === 3 ? 'newer' : `of ${key}`)));
  });

  test('do not return a version that was replaced meanwhile, unless R replicas hold the new one', () => {
    const network = filled();
    network.hold(ofType('batchedReadReply'));
    const outcomes = readAll(network);
    network.settle();
    network.store('n1', KEYS[3]!, 'newer');
    network.release();
    expect(outcomes.map(only)).toEqual(KEYS.map((key, i) => read(i === 3 ? 'newer' : `of ${key}`)));
  });

  test('query the other replicas when the first ones do not respond', () => {
    const network = filled();
    network.lost = about('n2');
    const outcomes = readAll(network);
    network.advance(120);
    expect(outcomes.map(only)).toEqual(KEYS.map(key => read(`of ${key}`)));
  });

  test('are answered if a link breaks before the end of the iteration', () => {
    const network = filled();
    const outcomes = network.inOneTurn(() => {
      const begun = KEYS.map(key => network.get('n1', key));
      network.cut('n1', 'n2');
      return begun;
    });
    network.settle();
    expect(outcomes.map(only)).toEqual(KEYS.map(key => read(`of ${key}`)));
  });

  test('all complete, even those that start late in an iteration that outlasts the replica timeout', () => {
    const network = filled();
    const outcomes = network.inOneTurn(() => {
      const early = network.get('n1', KEYS[0]!);
      network.nowMs += 2 * LIMITS.resendAfterMs;
      network.node('n1').cluster.tick();
      return [early, network.get('n1', KEYS[1]!)];
    });
    network.settle();
    expect(outcomes.map(only)).toEqual([read(`of ${KEYS[0]}`), read(`of ${KEYS[1]}`)]);
    expect(network.node('n1').engine.coordinator.reads.pendingCount).toBe(0);
  });

  test('are refused when too many wait', () => {
    const network = new TestNetwork({ nodes: 3, limits: { maxPendingOperations: 10 } });
    for (const key of KEYS) {
      network.store('n1', key, 'v');
    }
    const outcomes = readAll(network);
    network.settle();
    const refused = outcomes.filter(([outcome]) => outcome?.status === 'unavailable');
    expect([outcomes.every(each => each.length === 1), refused.length]).toEqual([true, KEYS.length - 10]);
  });
});
