import { randomElement } from '../../../../src/lib/random.ts';
import type { SeededRandom } from '../../../../src/lib/seeded-random.ts';

export const FAULTS = ['crashes', 'full', 'errors', 'descriptors', 'damage'] as const;
export type Fault = (typeof FAULTS)[number];

/** The steps of a simulation: how frequent each is, and the fault that it belongs to. */
const ACTIONS = {
  write: [500],
  scan: [60],
  backUp: [10],
  wait: [40],
  restart: [20],
  cutPower: [30, 'crashes'],
  kill: [10, 'crashes'],
  fill: [20, 'full'],
  takeSpace: [20, 'full'],
  drainSpace: [5, 'full'],
  giveSpace: [10, 'full'],
  failCall: [20, 'errors'],
  limitDescriptors: [20, 'descriptors'],
  keepCopies: [20, 'damage'],
  damageFile: [15, 'damage'],
} as const satisfies Record<string, readonly [weight: number, needs?: Fault]>;

export type Action = keyof typeof ACTIONS;

/** The seed chooses whatever is left out. */
export interface Scenario {
  readonly faults: readonly Fault[];
  readonly weights?: Readonly<Partial<Record<Action, number>>>;
  /** Crashes and errors strike at such system calls, or soon after. */
  readonly calls?: RegExp;
  /** Whether a crash strikes at one of `calls` itself, never soon after. */
  readonly isExact?: boolean;
  /** Part of the names of the files that are damaged. */
  readonly files?: string;
}

/** Weights differ by seed, because some states need an action to be rare: a scan applies the WAL, for example. */
export function weightedActions({ faults, weights }: Scenario, random: SeededRandom): readonly Action[] {
  return (Object.keys(ACTIONS) as Action[]).flatMap(action => {
    const [usual, needs]: readonly [number, Fault?] = ACTIONS[action];
    if (needs !== undefined && !faults.includes(needs)) return [];
    const factor = action === 'write' ? 1 : randomElement(random, [0.1, 1, 1, 3])!;
    return Array<Action>(weights?.[action] ?? Math.ceil(factor * usual)).fill(action);
  });
}
