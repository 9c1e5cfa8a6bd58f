import { expect, it } from 'vitest';
import type { ReplicaReport } from '../../../src/strong/member/recovery-messages.ts';
import { chooseReplica, type Survey } from '../../../src/strong/shard/choose-replica.ts';

const EMPTY: ReplicaReport = {
  leader: null,
  generation: 1,
  mapVersion: 0,
  needsRestart: false,
  isBootstrapping: false,
  log: null,
};

/** A voter of five. */
function voter(member: string, lastTerm: number, lastIndex: number, generation = 1): ReplicaReport {
  return { ...EMPTY, generation, log: { member, voters: [...'abcde'], lastTerm, lastIndex, hasFailed: false } };
}

function surveyOf(reports: Record<string, ReplicaReport>, silent: Partial<Survey> = {}): Survey {
  return { reports: new Map(Object.entries(reports)), unreachable: [], ...silent };
}

it.for([
  ['any log to none', { n1: EMPTY, n2: voter('b', 1, 1) }, 2],
  ['a longer log', { n1: voter('a', 3, 10), n2: voter('b', 3, 11) }, 2],
  ['a later term to a longer log', { n1: voter('a', 3, 90), n2: voter('b', 4, 11) }, 2],
  ['a later generation to a later term', { n1: voter('a', 9, 90), n2: voter('b', 1, 5, 2) }, 3],
  [
    'an old log to a later generation that has lost its own',
    { n1: { ...EMPTY, generation: 4 }, n2: voter('b', 1, 5) },
    5,
  ],
  ['the latest shard map if there is no log', { n1: EMPTY, n2: { ...EMPTY, mapVersion: 7 } }, 2],
] as const)('a recovery prefers %s, also with FORCE', ([, reports, generation]) => {
  for (const isForced of [false, true])
    expect(chooseReplica(surveyOf(reports), isForced)).toEqual({ node: 'n2', generation });
});

it.for([
  ['a member is down', surveyOf({ n1: EMPTY }, { unreachable: ['n2'] }), 'n2 may come back'],
  [
    'an election can succeed',
    surveyOf({ n1: voter('a', 1, 1), n2: voter('b', 1, 1), n3: voter('c', 1, 1) }),
    'a majority',
  ],
] as const)('a recovery needs FORCE while %s', ([, survey, error]) => {
  expect(chooseReplica(survey, false)).toEqual({ error: expect.stringContaining(error) });
  expect(chooseReplica(survey, true)).toEqual({ node: 'n1', generation: 2 });
});

it('not even FORCE replaces a leader that any member knows of', () => {
  const survey = surveyOf({ n1: EMPTY, n2: { ...EMPTY, leader: 'n3' } });
  expect(chooseReplica(survey, true)).toEqual({ error: expect.stringContaining('has a leader, n3') });
});
