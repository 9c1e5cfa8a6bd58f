import type { Steps } from '../../lib/steps.ts';
import type { Pace } from '../../lib/time-slices.ts';
import type { QueryOptions, Retrieval } from '../query/options.ts';
import type { Hit, Rank } from './hit.ts';

/** Whether scores are relative to the best one of all shards, which need not be on the requested page. */
export function needsBestScore({ hasScores, options }: Retrieval): boolean {
  return hasScores && options.scorer?.scaling === 'by the best';
}

export function* bestScoreOf(count: number, rankAt: (position: number) => Rank, pace: Pace): Steps<number> {
  let best = 0;
  for (let i = 0; i < count; i++) {
    best = Math.max(best, rankAt(i).score);
    if (pace.spend(40)) yield;
  }
  return best;
}

export function scaled(hit: Hit, { scorer, tanhFactor }: QueryOptions, bestScore: number): Hit {
  if (scorer?.scaling === 'tanh') return { ...hit, score: Math.tanh(hit.score / tanhFactor) };
  return bestScore > 0 ? { ...hit, score: hit.score / bestScore } : hit;
}
