import { describe, expect, it } from 'vitest';
import { type KnownIncarnations, ProcessIncarnations } from '../../../src/node/member/process-incarnations.ts';
import { identityOf } from '../../../src/sim/measurements/membership-network.ts';

describe('The process incarnation of a peer', () => {
  it('is remembered for every member, and for other nodes only while there are few', () => {
    const names = new ProcessIncarnations();
    const membership: KnownIncarnations = {
      isSuperseded: () => true,
      memberOf: name => (name === 'm' ? {} : undefined),
    };
    names.recordActor(identityOf('m', 'm.1'), membership);
    for (let i = 0; i < 5_000; i++) names.recordActor(identityOf(`x${i}`, 'x.1'), membership);
    const isKnown = (name: string) => names.isSuperseded(name, membership);
    expect(['m', 'x0', 'x1000', 'x4999'].map(isKnown)).toEqual([true, false, true, true]);
  });
});
