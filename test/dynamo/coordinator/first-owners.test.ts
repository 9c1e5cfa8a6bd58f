import { describe, expect, it, vi } from 'vitest';
import { FirstOwners } from '../../../src/dynamo/coordinator/first-owners.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { between, type CopiedOutcome, type Envelope, EVENTUAL, QUORUM, TestNetwork } from '../test-network.ts';

const KEYSPACES = [EVENTUAL, QUORUM].map(policy => ({ ...policy, coordinator: 'first' }) as const);
const INCREMENT = { kind: 'add', amount: '1', isInteger: true, returnBefore: true } as const;

describe.each([0, 1])('the first owner in database %i', db => {
  /** Four nodes: the owners of `k` in order, and one that does not own it. */
  function cluster() {
    const network = new TestNetwork({ nodes: 4, keyspaces: KEYSPACES });
    const [first, second, third] = network.replicasOf('k', db) as [string, string, string];
    const outcomes: CopiedOutcome[][] = [];
    const increment = (...names: readonly string[]): void => {
      for (const name of names) outcomes.push(network.write(name, 'k', INCREMENT, db));
    };
    /** What each increment has found, in ascending order; or else why it has failed. */
    const found = (): readonly (number | string)[] =>
      outcomes
        .map(([outcome]) =>
          outcome?.status === 'written' ? Number(outcome.before ?? 0) : (outcome?.status ?? 'pending'),
        )
        .sort((a, b) => Number(a) - Number(b));
    const all = [...network.nodes.keys()];
    return { network, first, second, third, other: network.othersThan('k', db)[0]!, all, increment, found };
  }

  const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, i) => i);
  const involves = (name: string) => (message: Envelope) => message.from === name || message.to === name;

  it('orders simultaneous writes through all nodes', () => {
    const { network, all, increment, found } = cluster();
    increment(...all, ...all);
    network.advance(100);
    expect(found()).toEqual(upTo(8));
  });

  it('gets the writes of one iteration in a batch, and replies in a batch', () => {
    const { network, first, other, increment, found } = cluster();
    network.advance(100);
    network.sent.length = 0;
    network.inOneTurn(() => increment(...upTo(8).map(() => other)));
    for (let turn = 0; turn < 10; turn++) network.inOneTurn(() => network.settle());
    expect(found()).toEqual(upTo(8));
    const types = (from: string, to: string) => network.sent.filter(between(from, to)).map(({ type }) => type);
    expect(types(other, first)).toEqual(['forward', 'batchedWrites']);
    expect(types(first, other)).toContain('batchedWrites');
  });

  it('is reached through another owner by a node that has no link to it', () => {
    const { network, first, other, increment, found } = cluster();
    network.cut(first, other);
    network.advance(100);
    increment(other, first, other, first);
    network.advance(100);
    expect(found()).toEqual(upTo(4));
  });

  it('hands over when it stops, so that no write fails', () => {
    const { network, first, all, increment, found } = cluster();
    const { engine } = network.node(first);
    increment(...all);
    engine.beginShutdown();
    increment(...all);
    expect(engine.handOffWrites()).toBe(true);
    for (let i = 0; i < 100 && engine.handOffWrites(); i++) network.advance(20);
    increment(...all.filter(name => name !== first));
    network.kill(first);
    network.advance(200);
    expect(found()).toEqual(upTo(11));
  });

  it.for([true, false])('that is suspected gets a write only once it has responded; frozen: %s', isFrozen => {
    const { network, first, other, all, increment, found } = cluster();
    network.advance(100);
    if (isFrozen) network.hold(involves(first));
    for (const name of all) if (name !== first) network.node(name).cluster.peerOf(first)!.suspect = true;
    increment(other);
    network.advance(isFrozen ? 500 : 60);
    expect(found()).toEqual([0]);
  });

  function returnUnderWrites(): readonly (number | string)[] {
    const { network, first, second, increment, found } = cluster();
    network.node(first).isUp = false;
    network.hold(involves(first));
    for (const name of network.nodes.keys())
      if (name !== first) network.node(name).cluster.peerOf(first)!.suspect = true;
    network.advance(400);
    network.node(first).isUp = true;
    increment(second, first, second, first);
    network.release();
    network.advance(200);
    return found();
  }

  it('waits after a stall until the next owner has stopped coordinating', () => {
    expect(returnUnderWrites()).toEqual(upTo(4));
  });

  it('would otherwise decide beside it', () => {
    vi.spyOn(FirstOwners.prototype, 'firstOwnerOf').mockImplementation(function (this: FirstOwners, keyspace, slot) {
      return keyspace.placement.replicasOf(slot).find(({ isResponsive }) => isResponsive);
    });
    expect(returnUnderWrites()).not.toEqual(upTo(4));
  });

  it('is bypassed when it freezes, and fails only the writes that were sent to it', () => {
    const { network, first, second, increment, found } = cluster();
    increment(first);
    network.advance(20);
    network.node(first).isUp = false;
    network.hold(involves(first));
    for (let ms = 0; ms < 1_000; ms += 20) {
      increment(second);
      network.advance(20);
    }
    const failed = found().filter(each => each === 'unavailable').length;
    expect(failed).toBe(2);
    // They have waited in its socket, and are not run after their clients have given up.
    network.node(first).isUp = true;
    network.release();
    network.advance(1_000);
    expect(network.valueAt(first, 'k', db)).toBe(String(51 - failed));
    const route = network
      .node(second)
      .engine.firstOwners.firstOwnerOf(network.keyspace(second, db), slotOf(Buffer.from('k')));
    expect(route).toMatchObject({ name: first });
  });

  it('runs a write once if it stalls for less than the timeout', () => {
    const { network, first, second, third, increment, found } = cluster();
    network.node(first).isUp = false;
    network.hold(involves(first));
    increment(second, third);
    network.advance(400);
    network.node(first).isUp = true;
    network.release();
    network.advance(200);
    expect([found(), network.valueAt(third, 'k', db)]).toEqual([upTo(2), '2']);
  });

  it('agrees with the others although claims are lost, repeated and reordered', () => {
    for (let seed = 1; seed <= 10; seed++) {
      const { network, first, second, all, increment, found } = cluster();
      let claims = seed;
      network.lost = ({ type }) => type === 'claim' && claims++ % 3 === 0;
      network.cut(first, second);
      network.heal(first, second);
      network.advance(1_000, { copies: 2, seed });
      increment(...all);
      network.advance(100);
      expect(found()).toEqual(upTo(4));
      network.sent.length = 0;
      network.advance(1_000);
      expect(network.sent.filter(({ bytes }) => bytes[0] === MessageType.claim)).toEqual([]);
    }
  });
});

it('an eventual keyspace counts on both sides of a partition, and adds them up', () => {
  const network = new TestNetwork({ nodes: 3, keyspaces: KEYSPACES });
  const [first, second, third] = network.replicasOf('k', 0) as [string, string, string];
  for (const name of [second, third]) network.cut(first, name);
  const outcomes = [first, second, third].map(name => network.write(name, 'k', INCREMENT, 0));
  network.advance(100);
  expect(outcomes.flat().map(({ status }) => status)).toEqual(['written', 'written', 'written']);
  for (const name of [second, third]) network.heal(first, name);
  network.advance(1_000);
  expect([first, second, third].map(name => network.valueAt(name, 'k', 0))).toEqual(['3', '3', '3']);
});

it('a write that a later one of its coordinator has overtaken keeps its timestamp', () => {
  const network = new TestNetwork({ nodes: 3, keyspaces: KEYSPACES });
  const [first] = network.replicasOf('k') as [string];
  network.hold(({ type, bytes }) => type === 'replicate' && bytes.includes('large'));
  const outcomes = [network.set(first, 'k', 'large'), network.set(first, 'k', 'small')];
  network.settle();
  network.release();
  expect(outcomes.flat().map(({ status }) => status)).toEqual(['written', 'written']);
  expect(network.valueAt(first, 'k')).toBe('small');
});
