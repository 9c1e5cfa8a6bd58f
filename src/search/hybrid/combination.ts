import type { Arguments } from '../arguments.ts';
import { fail } from '../errors.ts';
import { CountedOptions } from './counted-options.ts';

/** The `COMBINE` clause. */
export interface Combination {
  /** How many of the best hits of each subquery are combined. */
  readonly window: number;
  readonly as?: string | undefined;
  /** What a hit adds to its document's score. @param rank from 1. */
  share(subquery: 'text' | 'vector', rank: number, score: number): number;
}

// Redis's defaults.
const WINDOW = 20;
const RRF_CONSTANT = 60;
const WEIGHTS = { text: 0.3, vector: 0.7 };

export const DEFAULT_COMBINATION: Combination = { window: WINDOW, share: byRank(RRF_CONSTANT) };

export function parseCombination(args: Arguments): Combination {
  const method = args.oneOf('RRF', 'LINEAR');
  const own = method === 'RRF' ? (['CONSTANT'] as const) : (['ALPHA', 'BETA'] as const);
  const options = new CountedOptions(args, method, [...own, 'WINDOW', 'YIELD_SCORE_AS']);
  return {
    window: options.count('WINDOW') ?? WINDOW,
    as: options.text('YIELD_SCORE_AS'),
    share:
      method === 'RRF'
        ? byRank(options.number('CONSTANT') ?? RRF_CONSTANT)
        : byWeights(options.number('ALPHA'), options.number('BETA')),
  };
}

/** Reciprocal rank fusion. */
function byRank(constant: number): Combination['share'] {
  return (_, rank) => 1 / (constant + rank);
}

function byWeights(alpha: number | undefined, beta: number | undefined): Combination['share'] {
  const weights =
    (alpha ?? beta) === undefined
      ? WEIGHTS
      : { text: alpha ?? fail('Missing value for ALPHA'), vector: beta ?? fail('Missing value for BETA') };
  return (subquery, _, score) => weights[subquery] * score;
}
