import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Peer } from '../../../src/cluster/peers/peer.ts';
import {
  type Merged,
  type ReadDecision,
  type ReadPurpose,
  ReadQuorum,
  type ReplicaState,
} from '../../../src/dynamo/coordinator/read-quorum.ts';
import type { KnownVersion } from '../../../src/storage/records/versions.ts';

const TOMBSTONE: Merged = { hasValue: false, isUnknown: false, isPrematurelyExpired: false };
const MERGED = {
  'a value': { ...TOMBSTONE, hasValue: true },
  'a tombstone': TOMBSTONE,
  nothing: { ...TOMBSTONE, isUnknown: true },
  'a dropped value': { ...TOMBSTONE, isPrematurelyExpired: true },
} as const;

const OLD: KnownVersion = { dot: { actor: 0, stamp: 1 }, expiryDot: undefined };
const NEW: KnownVersion = { dot: { actor: 0, stamp: 2 }, expiryDot: undefined };

/** `silent` and `down` owners have not responded. */
type Other = ReplicaState | 'silent' | 'down';

function quorumOf(need: number, own: ReplicaState, ...others: readonly Other[]): ReadQuorum {
  const peers = others.map((other, i) => Object.assign(new Peer(`n${i + 2}`, false), { linked: other !== 'down' }));
  const quorum = new ReadQuorum([new Peer('n1', true), ...peers], need, own);
  for (const [i, other] of others.entries())
    if (other !== 'silent' && other !== 'down') quorum.add(quorum.owners[i + 1]!, other, NEW);
  return quorum;
}

describe('A read quorum', () => {
  it('is reached by R responses of replicas that are not rebuilding, in any order', async () => {
    const answer = fc.constantFrom<ReplicaState>('complete', 'missing-tail', 'rebuilding');
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 5 }), answer, fc.array(answer, { maxLength: 8 }), (need, own, others) => {
        const quorum = quorumOf(need, own, ...others);
        const counted = [own, ...others].filter(each => each !== 'rebuilding').length;
        expect([quorum.counted, quorum.reached]).toEqual([counted, counted >= need]);
      }),
    );
  });

  it.each<[ReadPurpose, number, [ReplicaState, Other, Other], keyof typeof MERGED, ReadDecision]>([
    ['value', 2, ['complete', 'silent', 'silent'], 'a value', 'below-quorum'],
    ['value', 2, ['complete', 'rebuilding', 'down'], 'a value', 'below-quorum'],
    ['value', 2, ['complete', 'complete', 'silent'], 'nothing', 'decided'],
    ['value', 2, ['complete', 'complete', 'silent'], 'a dropped value', 'inconclusive'],
    ['value', 1, ['complete', 'silent', 'silent'], 'a tombstone', 'decided'],
    ['value', 1, ['complete', 'complete', 'silent'], 'nothing', 'inconclusive'],
    ['value', 1, ['complete', 'rebuilding', 'down'], 'nothing', 'decided'],
    ['value', 1, ['missing-tail', 'rebuilding', 'silent'], 'a value', 'inconclusive'],
    ['value', 1, ['missing-tail', 'complete', 'silent'], 'a value', 'decided'],
    ['value', 1, ['missing-tail', 'rebuilding', 'rebuilding'], 'a value', 'decided'],
    ['removal', 2, ['complete', 'complete', 'silent'], 'a value', 'decided'],
    ['removal', 2, ['complete', 'complete', 'silent'], 'a tombstone', 'inconclusive'],
    ['removal', 2, ['complete', 'complete', 'down'], 'a tombstone', 'decided'],
    ['newest', 1, ['complete', 'complete', 'silent'], 'a value', 'inconclusive'],
    ['newest', 1, ['complete', 'complete', 'complete'], 'a value', 'decided'],
  ])('for the %s at R=%i with the responses %j and %s is %s', (purpose, need, answers, merged, state) => {
    expect(quorumOf(need, ...answers).decide(purpose, MERGED[merged])).toBe(state);
  });

  it('distinguishes the owners that need a repair from the complete ones that hold the newest version', () => {
    const quorum = quorumOf(2, 'complete', 'complete', 'rebuilding', 'silent', 'silent', 'silent');
    quorum.add(quorum.owners[3]!, 'complete', OLD);
    quorum.add(quorum.owners[4]!, 'rebuilding', undefined);
    expect(quorum.staleOwners(NEW).map(({ peer }) => peer.name)).toEqual(['n4', 'n5']);
    expect(quorum.holdersOf(NEW)).toBe(0b10);
  });
});
