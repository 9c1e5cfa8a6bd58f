import { describe, expect, test, vi } from 'vitest';
import { BatchedWrites } from '../../../src/dynamo/keyspace/batched-writes.ts';
import { BarrierReply } from '../../../src/dynamo/wire/tombstone-messages.ts';
import { plant } from '../../support/plant.ts';
import { between, EVENTUAL, ofType, only, TestNetwork, WRITTEN } from '../test-network.ts';

const KEYS = Array.from({ length: 40 }, (_, i) => `key:${i}`);

const writeAll = (network: TestNetwork, db = 1, value = 'v') => KEYS.map(key => network.set('n1', key, value, db));
const typesBetween = (network: TestNetwork, from: string, to: string) =>
  network.sent.filter(between(from, to)).map(({ type }) => type);
const lacking = (network: TestNetwork, name: string) =>
  KEYS.filter(key => network.valueAt(name, key, EVENTUAL.db) === undefined);

describe('Writes of one event-loop iteration', () => {
  test('are two messages to each replica, and so are their acknowledgements', () => {
    const network = new TestNetwork({ nodes: 3 });
    const outcomes = network.inOneTurn(() => writeAll(network));
    network.inOneTurn(() => network.settle());
    network.settle();
    expect(outcomes.map(only)).toEqual(KEYS.map(() => WRITTEN));
    expect(typesBetween(network, 'n1', 'n2')).toEqual(['replicate', 'batchedWrites']);
    expect(typesBetween(network, 'n2', 'n1')).toEqual(['replicated', 'batchedWrites']);
  });

  /** The types of n2's messages to n1, when each message is an iteration of its own. */
  function responsesOf(network: TestNetwork): readonly string[] {
    const outcomes = network.inOneTurn(() => writeAll(network));
    network.settle();
    expect(outcomes.map(only)).toEqual(KEYS.map(() => WRITTEN));
    return typesBetween(network, 'n2', 'n1');
  }

  test('get one acknowledgement for their batch', () => {
    expect(responsesOf(new TestNetwork({ nodes: 3 }))).toEqual(['replicated', 'stored']);
  });

  test('get one each while the cluster may have nodes of 0.8.0', () => {
    const network = new TestNetwork({ nodes: 3 });
    vi.spyOn(network.node('n2').engine.context, 'clusterVersion').mockReturnValue(7);
    expect(responsesOf(network)).toEqual(KEYS.map(() => 'replicated'));
  });

  test('get a response of their own if the replica holds a later version', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.node('n2').wallOffsetMs = 100;
    network.plant('n2', KEYS[5]!, 'later');
    expect(responsesOf(network).slice(0, 3)).toEqual(['replicated', 'replicated', 'stored']);
  });

  test('stay short messages, whatever their values', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.inOneTurn(() => writeAll(network, EVENTUAL.db, 'x'.repeat(1_900)));
    network.settle();
    expect(lacking(network, 'n2')).toEqual([]);
    expect(Math.max(...network.sent.map(({ bytes }) => bytes.length))).toBeLessThan(20_000);
  });

  test('reach a replica at once by anti-entropy if its link refuses them', () => {
    const network = new TestNetwork({ nodes: 3 });
    network.isRefused = ofType('batchedWrites');
    network.inOneTurn(() => writeAll(network, EVENTUAL.db));
    network.settle();
    expect(lacking(network, 'n2')).toEqual(KEYS.slice(1));
    network.advance(200);
    expect(lacking(network, 'n2')).toEqual([]);
  });

  /** The types of n1's messages to n2, when an ordered one follows the writes in the same iteration. */
  function beforeBarrier(): readonly string[] {
    const network = new TestNetwork({ nodes: 3 });
    const { engine, cluster } = network.node('n1');
    const { codec, sendOrdered } = engine.context;
    network.inOneTurn(() => {
      writeAll(network);
      sendOrdered(cluster.peerOf('n2')!, codec.encode(BarrierReply, { id: 1, lowWatermark: 1 }));
    });
    return typesBetween(network, 'n1', 'n2');
  }

  test('are not overtaken by the response to a delivery barrier', () => {
    expect(beforeBarrier()).toEqual(['replicate', 'batchedWrites', 'barrierReply']);
  });

  test('are overtaken with the planted bug that they are never sent early', () => {
    plant(BatchedWrites.prototype, 'flush', { value: () => {} });
    expect(beforeBarrier()).toEqual(['replicate', 'barrierReply']);
  });
});
