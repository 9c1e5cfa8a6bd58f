import { describe, expect, it, vi } from 'vitest';
import { ofType, only, read, setTo, TestNetwork } from '../test-network.ts';

const HOUR_MS = 3_600_000;
const DB = 0;

interface Held {
  readonly network: TestNetwork;
  readonly atMs: number;
}

/** Two nodes hold a value that expires in one minute. */
function held(): Held {
  const network = new TestNetwork({ nodes: 2 });
  const atMs = network.node('n1').engine.context.clock.wallMs() + 60_000;
  for (const db of [DB, 1]) network.write('n1', 'k', setTo('v', { expiry: atMs }), db);
  network.settle();
  return { network, atMs };
}

/** n2 has dropped it while its clock was one hour ahead. Its clock is right again. */
function lost(): Held {
  const { network, atMs } = held();
  network.node('n2').wallOffsetMs = HOUR_MS;
  network.advance(20);
  for (const db of [DB, 1]) expect(network.valueAt('n2', 'k', db)).toBeNull();
  network.node('n2').wallOffsetMs = 0;
  return { network, atMs };
}

describe('A value that was dropped early by a clock that was ahead', () => {
  it.each([DB, 1])('is fetched by reads of keyspace %i, because the other replica has it', db => {
    const { network, atMs } = lost();
    const outcomes = network.get('n2', 'k', db);
    network.settle();
    expect(only(outcomes)).toEqual({ status: 'read', value: 'v', expiryAtMs: atMs });
    expect(network.valueAt('n2', 'k', db)).toBe('v');
  });

  it('is found by a conditional write and by a DEL', () => {
    const { network } = lost();
    const set = network.write('n2', 'k', setTo('w', { condition: 'absent' }), DB);
    network.settle();
    expect(only(set)).toMatchObject({ status: 'written', applied: false });
    const deleted = network.del('n2', 'k', 1);
    network.settle();
    expect(only(deleted)).toMatchObject({ status: 'written', applied: true });
  });

  it('is restored without being read, so that the loss of the other replica costs nothing', () => {
    const { network } = lost();
    network.advance(20);
    network.kill('n1');
    for (const db of [DB, 1]) expect(network.valueAt('n2', 'k', db)).toBe('v');
    expect(only(network.get('n2', 'k', DB))).toMatchObject(read('v'));
  });

  it('is restored when the replica that has it is back', () => {
    const { network } = lost();
    network.cut('n1', 'n2');
    network.advance(1_000);
    network.heal('n1', 'n2');
    network.advance(10_000);
    expect(network.valueAt('n2', 'k', DB)).toBe('v');
  });

  it('is requested every 10 s while no replica has it, until its expiry', () => {
    const { network } = lost();
    network.lost = ofType('readReply');
    const askedWithin = (ms: number): number => {
      const before = network.node('n2').counters.missesAsked;
      network.advance(ms);
      return network.node('n2').counters.missesAsked - before;
    };
    expect([20, 9_000, 2_000, 50_000, 20_000].map(askedWithin)).toEqual([2, 0, 2, 8, 0]);
  });

  it('is not requested again once it is restored', () => {
    const { network } = lost();
    network.advance(15_000);
    network.kill('n1');
    network.del('n2', 'a tombstone that stays', DB);
    const looks = vi.spyOn(network.keyspace('n2', DB).store.records, 'isPrematurelyExpired');
    network.advance(30_000);
    expect(looks).not.toHaveBeenCalled();
  });

  it('stays deleted if it was deleted while it was being requested', () => {
    const { network } = lost();
    network.hold(ofType('readReply'));
    network.advance(20);
    network.del('n1', 'k', DB);
    network.release();
    expect(network.valueAt('n2', 'k', DB)).toBeNull();
    expect(only(network.get('n2', 'k', DB))).toEqual(read(undefined));
  });
});

describe('A value that expired and was dropped before the clock was set back', () => {
  it('is not restored from a replica that has not dropped it yet', () => {
    const { network, atMs } = held();
    network.node('n1').isUp = false;
    network.advance(60_000);
    network.node('n1').isUp = true;
    network.node('n2').wallOffsetMs = -HOUR_MS;
    expect([network.valueAt('n1', 'k', DB), network.valueAt('n2', 'k', DB)]).toEqual(['v', null]);
    expect(network.node('n2').engine.context.clock.wallMs()).toBeLessThan(atMs);
    const outcomes = network.get('n2', 'k', DB);
    network.settle();
    expect([only(outcomes), network.valueAt('n2', 'k', DB)]).toEqual([read(undefined), null]);
  });
});
