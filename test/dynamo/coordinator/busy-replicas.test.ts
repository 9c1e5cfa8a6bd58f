import { describe, expect, it } from 'vitest';
import { between, type CopiedOutcome, type Envelope, only, TestNetwork, WRITTEN } from '../test-network.ts';

/** Makes these nodes busy. @returns a function that lets time pass, in which each receives one message per tick. */
function slowDown(network: TestNetwork, ...names: readonly string[]): (ms: number) => void {
  const queues = new Map<string, Envelope[]>(names.map(name => [name, []]));
  network.lost = message => queues.get(message.to)?.push(message) !== undefined;
  return ms => {
    for (let passed = 0; passed < ms; passed += 20) {
      network.advance(20);
      for (const queue of queues.values()) if (queue.length > 0) network.deliverAgain(queue.shift()!);
    }
  };
}

const burst = (network: TestNetwork, keys: readonly string[]): CopiedOutcome[][] =>
  keys.map(key => network.set('n1', key, 'v'));
const KEYS = Array.from({ length: 100 }, (_, i) => `k${i}`);

describe('While replicas work through a queue that is longer than request-timeout', () => {
  it('no write or read fails, and no write is sent twice', () => {
    const network = new TestNetwork({ nodes: 3 });
    const pass = slowDown(network, 'n2', 'n3');
    const writes = burst(network, KEYS);
    const read = network.get('n1', 'other');
    pass(2_500);
    expect(writes.map(only)).toEqual(KEYS.map(() => WRITTEN));
    expect(only(read).status).toBe('read');
    expect(network.sent.filter(({ type }) => type === 'replicate')).toHaveLength(2 * KEYS.length);
  });

  it('a write waits for a replica that is still storing writes that others have acknowledged', () => {
    const network = new TestNetwork({ nodes: 3 });
    const pass = slowDown(network, 'n3');
    burst(network, KEYS);
    pass(40);
    const outcomes = network.set('n1', 'last', 'v', 1, 'all');
    pass(2_500);
    expect(only(outcomes)).toEqual(WRITTEN);
  });

  it('a node that has forwarded a write waits as long as its coordinator', () => {
    const network = new TestNetwork({ nodes: 4 });
    const key = KEYS.find(each => network.replicasOf(each).join() === 'n1,n2,n3')!;
    const pass = slowDown(network, 'n2', 'n3');
    burst(
      network,
      KEYS.map(each => `{${key}}${each}`),
    );
    const outcomes = network.set('n4', key, 'v');
    pass(2_500);
    expect(only(outcomes)).toEqual(WRITTEN);
  });
});

it('A write whose messages are lost times out on time, although later writes succeed', () => {
  const network = new TestNetwork({ nodes: 3 });
  network.lost = ({ bytes }) => bytes.includes('lost');
  const outcomes = network.set('n1', 'lost', 'v');
  for (let passed = 0; passed < 520; passed += 20) {
    network.advance(20);
    network.set('n1', 'other', 'v');
  }
  expect(only(outcomes).status).toBe('unavailable');
});

it('A stall of the coordinator does not count against its replicas', () => {
  const network = new TestNetwork({ nodes: 3 });
  network.hold(() => true);
  const outcomes = network.set('n1', 'k', 'v');
  network.nowMs += 1_000;
  network.advance(1_000);
  network.release();
  network.settle();
  expect(only(outcomes)).toEqual(WRITTEN);
});

it('A write of a hot key is retried, not failed, if replicas know it only from the version that it lost to', () => {
  const network = new TestNetwork({ nodes: 3 });
  network.store('n1', 'k', 'first');
  const outcomes = network.set('n1', 'k', 'contested');
  network.hold(message => between('n1', 'n3')(message) || between('n2', 'n1', 'replicated')(message));
  network.node('n2').wallOffsetMs = 5;
  network.plant('n2', 'k', 'newer');
  network.settle();
  // n2 has merged the write into its version vector, and passes that on. n1 serves a read, so it needs n3's response.
  network.store('n2', 'k', 'newest');
  const reads = network.get('n1', 'k');
  network.advance(40);
  expect(only(reads)).toMatchObject({ value: 'newest' });
  network.release();
  network.settle();
  expect(only(outcomes)).toEqual(WRITTEN);
});
