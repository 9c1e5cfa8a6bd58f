import { describe, expect, it } from 'vitest';
import { COLLECTED_REMEMBERED } from '../../../src/dynamo/keyspace/keyspace.ts';
import type { CollectStep } from '../../../src/dynamo/wire/tombstone-messages.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { SLOW } from '../../support/long.ts';
import {
  COLLECTOR,
  type CopiedOutcome,
  type Envelope,
  type NetworkOptions,
  ofType,
  TestNetwork,
} from '../test-network.ts';

const NAMES = ['n1', 'n2', 'n3'];
/** The time for a round and the three steps of its batches. */
const ROUND_MS = COLLECTOR.intervalMs + 1_000;
const NO_SYNC = { antiEntropy: { intervalMs: 3_600_000 } };

/** Three replicas that hold the tombstone of `k`. */
function deleted(options: Partial<NetworkOptions> = NO_SYNC): TestNetwork {
  const network = new TestNetwork({ nodes: 3, ...options });
  network.store('n1', 'k', 'old');
  network.del('n1', 'k');
  network.settle();
  expect(held(network)).toEqual([null, null, null]);
  return network;
}

/** What each replica holds of `k`: null for a tombstone, undefined for nothing. */
function held(network: TestNetwork): (string | null | undefined)[] {
  return NAMES.map(name => network.valueAt(name, 'k'));
}

/** Whether a message asks a replica for this step of collecting tombstones. */
function isStep(message: Envelope, step: CollectStep): boolean {
  return message.type === 'collect' && message.bytes[14] === STEPS.indexOf(step);
}

/** Two keys in adjacent slots, both with the same replicas as `k` in the same order. */
function neighbours(network: TestNetwork): readonly [string, string] {
  const replicas = network.replicasOf('k').join();
  const keys = new Map<number, string>();
  for (let i = 0; ; i++) {
    const key = `key:${i}`;
    if (network.replicasOf(key).join() !== replicas) continue;
    const slot = slotOf(Buffer.from(key));
    const before = keys.get(slot - 1);
    if (before !== undefined) return [before, key];
    keys.set(slot, key);
  }
}

/** An EXPIRE that every replica has stored, but whose acknowledgements are lost: its coordinator keeps sending it. */
function undecidedExpire(network: TestNetwork, name: string, key: string): CopiedOutcome[] {
  network.lost = message => message.type === 'replicated' && message.to === name;
  const atMs = network.node(name).engine.context.clock.wallMs() + 3_600_000;
  const outcomes = network.write(name, key, { kind: 'expire', atMs, condition: 'always' });
  network.settle();
  return outcomes;
}

const STEPS: readonly CollectStep[] = ['propose', 'barrier', 'remove'];

describe('A tombstone', () => {
  it('is collected when every replica holds it and every member has responded to the barrier', () => {
    const network = deleted();
    network.advance(ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
    expect(NAMES.map(name => network.node(name).counters.tombstonesCollected)).toEqual([1, 1, 1]);
  });

  it('is collected in a later round than others, together with one in the next slot', () => {
    const network = deleted();
    network.advance(ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
    const [one, next] = neighbours(network);
    for (const key of [one, next]) {
      network.store('n1', key, 'old');
      network.del('n1', key);
    }
    network.settle();
    const holders = (key: string) => NAMES.filter(name => network.valueAt(name, key) === null).length;
    expect([one, next].map(holders)).toEqual([3, 3]);
    for (let ms = 0; holders(one) > 0 && ms < 2 * ROUND_MS; ms += 10) network.advance(10);
    expect([one, next].map(holders)).toEqual([0, 0]);
  });

  it('of an expired value is collected the same way, even if the clock of a replica is late', () => {
    const network = new TestNetwork({ nodes: 3, ...NO_SYNC });
    const late = network.replicasOf('k')[2]!;
    network.node(late).wallOffsetMs = -30_000;
    const expiry = network.node('n1').engine.context.clock.wallMs() + 1_000;
    const set = { kind: 'set', value: Buffer.from('v'), expiry, condition: 'always', returnBefore: false } as const;
    network.write('n1', 'k', set);
    network.settle();
    network.advance(ROUND_MS);
    expect(held(network)).toContain('v');
    expect(held(network)).not.toContain(undefined);
    network.advance(30_000 + ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('waits while a replica does not hold it', () => {
    const network = new TestNetwork({ nodes: 3, ...NO_SYNC });
    const last = network.replicasOf('k')[2]!;
    network.plant(last, 'k', 'old');
    for (const name of network.replicasOf('k').slice(0, 2)) network.plant(name, 'k', undefined);
    network.advance(3 * ROUND_MS);
    expect(held(network)).not.toContain(undefined);
  });

  it('waits while a member is down, even one that is no replica', () => {
    const network = new TestNetwork({ nodes: 4, ...NO_SYNC });
    const [outsider] = network.othersThan('k');
    const replicas = network.replicasOf('k');
    network.store(replicas[0]!, 'k', 'old');
    network.del(replicas[0]!, 'k');
    network.settle();
    network.kill(outsider!);
    network.advance(3 * ROUND_MS);
    expect(replicas.map(name => network.valueAt(name, 'k'))).toEqual([null, null, null]);
    network.restartEmpty(outsider!);
    network.advance(2 * ROUND_MS);
    expect(replicas.map(name => network.valueAt(name, 'k'))).toEqual([undefined, undefined, undefined]);
  });

  it('waits for a member that does not respond to the barrier', () => {
    const network = deleted();
    network.lost = message => message.type === 'barrierReply' && message.from === 'n2';
    network.advance(2 * ROUND_MS);
    expect(held(network)).not.toContain('old');
    expect(held(network)).toEqual([null, null, null]);
    network.lost = () => false;
    network.advance(2 * ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('is not collected before an older write in flight has arrived', () => {
    const network = new TestNetwork({ nodes: 3, ...NO_SYNC });
    const [first, second, third] = network.replicasOf('k');
    network.hold(message => message.type === 'replicate' && message.from === second && message.to === third);
    network.store(second!, 'k', 'old');
    network.del(first!, 'k');
    network.settle();
    expect(held(network)).toEqual([null, null, null]);
    network.advance(2 * ROUND_MS);
    expect(held(network)).toEqual([null, null, null]);
    network.release();
    network.advance(2 * ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('is not collected while an older write is undecided and may be sent again', () => {
    const network = new TestNetwork({ nodes: 3, limits: { requestTimeoutMs: 60_000 }, ...NO_SYNC });
    const [first, second, third] = network.replicasOf('k');
    // Every response to the older write is lost, so its coordinator keeps sending it.
    network.lost = message => message.type === 'replicated' && message.to === third;
    network.store(third!, 'k', 'old');
    network.del(first!, 'k');
    network.settle();
    network.advance(2 * ROUND_MS);
    expect(held(network)).toEqual([null, null, null]);
    expect(network.node(second!).counters.fences).toBeGreaterThan(0);
  });

  it('is collected while an expiry of another key with an older value is undecided', () => {
    const network = new TestNetwork({ nodes: 3, limits: { requestTimeoutMs: 60_000 }, ...NO_SYNC });
    network.store('n1', 'old', 'v');
    network.store('n1', 'k', 'old');
    network.del('n1', 'k');
    network.settle();
    const outcomes = undecidedExpire(network, 'n1', 'old');
    network.advance(3 * ROUND_MS);
    expect(outcomes).toEqual([]);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('is not collected while an expiry of the value before it is undecided and may be sent again', () => {
    const network = new TestNetwork({ nodes: 3, limits: { requestTimeoutMs: 60_000 }, ...NO_SYNC });
    const [first, , third] = network.replicasOf('k');
    network.store(first!, 'k', 'old');
    const outcomes = undecidedExpire(network, third!, 'k');
    network.del(first!, 'k');
    network.advance(3 * ROUND_MS);
    expect(outcomes).toEqual([]);
    expect(held(network)).toEqual([null, null, null]);
  });

  it('that is superseded between the steps does not return, and the later write stays', () => {
    const network = deleted();
    const [first] = network.replicasOf('k');
    network.hold(message => message.type === 'collect' && network.node(first!).counters.fences > 0);
    network.advance(ROUND_MS);
    network.store('n1', 'k', 'new');
    network.release();
    network.advance(ROUND_MS);
    expect(held(network)).toEqual(['new', 'new', 'new']);
  });

  it('is collected even if a replica that has removed it loses its memory and gets it back from another', () => {
    const network = deleted({});
    const [, second, third] = network.replicasOf('k');
    // The second replica removes the tombstone and then loses its memory. The request to the third is lost.
    network.lost = message => message.to === third && isStep(message, 'remove');
    network.advance(ROUND_MS);
    expect(network.valueAt(second!, 'k')).toBeUndefined();
    expect(network.valueAt(third!, 'k')).toBeNull();
    network.kill(second!);
    network.restartEmpty(second!);
    network.lost = () => false;
    network.advance(3 * ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('that one replica has collected is refused there, and its sender removes it, too', () => {
    const network = deleted({});
    const [first, , third] = network.replicasOf('k');
    network.lost = message => message.to === third && isStep(message, 'remove');
    network.advance(2 * ROUND_MS);
    const refused = [first!, network.replicasOf('k')[1]!].map(name => network.node(name).counters.tombstonesRefused);
    expect(Math.max(...refused)).toBe(1);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('that was forgotten as collected comes back as a tombstone, and is collected again', () => {
    const network = deleted({});
    const [first, second, third] = network.replicasOf('k');
    network.lost = message => message.type === 'collected' || (message.to === third && isStep(message, 'remove'));
    network.advance(COLLECTOR.intervalMs + 200);
    for (const name of [first!, second!]) {
      const { collected } = network.keyspace(name);
      const other = { dot: { actor: 0, stamp: 1 }, expiryDot: undefined };
      for (let hash = 0; hash < COLLECTED_REMEMBERED; hash++) collected.add(0, hash, other);
      expect(collected.size).toBe(COLLECTED_REMEMBERED);
    }
    network.lost = () => false;
    network.advance(3 * ROUND_MS);
    expect(held(network)).toEqual([undefined, undefined, undefined]);
  });

  it('is collected together with others, in batches', SLOW, () => {
    const network = new TestNetwork({ nodes: 3, limits: { maxPendingOperations: 10_000 }, ...NO_SYNC });
    for (let i = 0; i < 3_000; i++) network.plant('n1', `k${i}`, 'v');
    for (let i = 0; i < 3_000; i++) network.del('n1', `k${i}`);
    network.settle();
    network.sent.length = 0;
    expect(network.keyspace('n2').store.accounts.tombstoneCount).toBe(3_000);
    network.advance(2 * ROUND_MS);
    for (const name of NAMES) expect(network.keyspace(name).store.accounts.tombstoneCount).toBe(0);
    expect(network.sent.filter(ofType('collect')).length).toBeLessThan(100);
  });
});
