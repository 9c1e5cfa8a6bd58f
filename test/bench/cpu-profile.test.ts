import { expect, test } from 'vitest';
import { type CpuProfile, STAGES, selfTimes, stageShares } from '../../bench/harness/cpu-profile.ts';

const frame = (functionName: string, url = '') => ({ functionName, url, lineNumber: 9 });
/** root → idle, root → read → hash, root → read → read (recursion) */
const PROFILE: CpuProfile = {
  nodes: [
    { id: 1, callFrame: frame('(root)'), children: [2, 3] },
    { id: 2, callFrame: frame('(idle)') },
    { id: 3, callFrame: frame('read', 'file:///some/where/src/io/read.ts'), children: [4, 5] },
    { id: 4, callFrame: frame('hash', 'file:///some/where/src/lib/hash.ts') },
    { id: 5, callFrame: frame('read', 'file:///some/where/src/io/read.ts') },
  ],
  startTime: 0,
  endTime: 600,
  samples: [2, 4, 3, 5, 4, 2],
  timeDeltas: [100, 100, 100, 100, 100, 100],
};

test('self times are shares of the busy time, and a recursive function counts once', () => {
  const { rows, busyShare } = selfTimes(PROFILE, 600);
  expect(rows).toEqual([
    { location: 'hash src/lib/hash.ts:10', self: 0.5, total: 0.5 },
    { location: 'read src/io/read.ts:10', self: 0.5, total: 1 },
  ]);
  expect(busyShare).toBeCloseTo(0.8);
});

test('only the last part of the profile counts', () => {
  const { rows } = selfTimes(PROFILE, 250);
  expect(rows.map(({ location: place, self }) => [place, self])).toEqual([
    ['read src/io/read.ts:10', 0.5],
    ['hash src/lib/hash.ts:10', 0.5],
  ]);
});

test('a utility counts towards the stage of its caller, and waiting towards none', () => {
  const nodes = PROFILE.nodes
    .with(2, { id: 3, callFrame: frame('read', 'file:///some/where/src/io/client-port/read.ts'), children: [4, 5] })
    .with(4, { id: 5, callFrame: frame('append', 'file:///some/where/src/raft/log.ts') });
  const sharesUntil = (toUs: number) =>
    stageShares({ ...PROFILE, nodes }, 0, toUs).flatMap((share, i) => (share > 0 ? [STAGES[i], share] : []));
  expect(sharesUntil(600)).toEqual(['Decoding and session', 0.75, 'Queue, encoding and Raft', 0.25]);
  expect(sharesUntil(400)).toEqual(['Decoding and session', 1]);
});
