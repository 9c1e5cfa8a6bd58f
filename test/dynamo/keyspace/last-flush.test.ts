import { expect, it } from 'vitest';
import type { Peer } from '../../../src/cluster/peers/peer.ts';
import { LastFlush } from '../../../src/dynamo/keyspace/last-flush.ts';

const PEER = { name: 'n2' } as Peer;
const flushAt = (stamp: number) => ({ actor: 0, stamp });

it('releases a response once the peer confirms its flush, although later flushes are pending', () => {
  const lastFlush = new LastFlush();
  const sent: number[] = [];
  for (const stamp of [1, 2, 3]) {
    lastFlush.set(flushAt(stamp));
    lastFlush.whenKnownTo(PEER, () => sent.push(stamp));
  }
  expect(sent).toEqual([]);
  lastFlush.confirmedBy(PEER, flushAt(2));
  expect(sent).toEqual([1, 2]);
  lastFlush.discardConfirmation(PEER);
  lastFlush.confirmedBy(PEER, flushAt(3));
  expect(sent).toEqual([1, 2]);
});
