import { basename } from 'node:path';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Break } from './archive-file.ts';
import type { Chain } from './chain.ts';
import { includes, lengthOf, type TimeRange } from './time-range.ts';

/** A downtime may seem to end this much in the future, because the reader has a clock of its own. */
const MAX_SKEW_MS = 5_000;

/** Chains that continue each other without a gap, so that they have one store and one clock. */
type Run = readonly Chain[];

/** The times that a clock has had to show again, because it was set back before a run. */
interface SetBack extends TimeRange {
  readonly run: number;
}

/**
 * The chains of one node, in the order in which they were begun. That order is its history. Times are only an index
 * into it, and this class decides what they mean if the clock was wrong.
 */
export class NodeHistory {
  readonly node: NodeName;
  /** Those with a timestamp, from old to new. */
  readonly chains: readonly Chain[];
  /** The chains of other writers with the node's name, which are no part of its history. */
  readonly foreign: readonly Chain[];
  readonly runs: readonly Run[];
  readonly #runOf = new Map<Chain, number>();
  readonly #setBacks: SetBack[] = [];

  constructor(node: NodeName, chains: readonly Chain[]) {
    const sorted = chains.filter(({ writtenMs }) => writtenMs > 0).sort(byAge);
    this.node = node;
    this.foreign = foreignAmong(sorted);
    this.chains = sorted.filter(chain => !this.foreign.includes(chain));
    this.runs = runsOf(this.chains);
    let toMs = 0;
    for (const [run, members] of this.runs.entries()) {
      for (const chain of members) this.#runOf.set(chain, run);
      const fromMs = Math.min(...members.flatMap(({ firstHeader }) => firstHeader?.firstMs ?? []));
      if (!Number.isFinite(fromMs)) continue;
      if (fromMs <= toMs) this.#setBacks.push({ run, fromMs, toMs });
      toMs = Math.max(...members.map(({ writtenMs }) => writtenMs));
    }
  }

  /** The chains since the clock was last set back. */
  get recent(): readonly Chain[] {
    return this.runs.slice(this.#setBacks.at(-1)?.run).flat();
  }

  /** `chainAt` can change only at the ends of these. */
  get bounds(): readonly TimeRange[] {
    return [...this.#setBacks, ...this.chains.flatMap(({ range, breaks }) => (range ? [range, ...breaks] : []))];
  }

  /** Undefined unless the time means one moment, and a chain has that. */
  chainAt(ms: number): Chain | undefined {
    const [chain, ...rivals] = this.claimsAt(ms);
    return chain === undefined || rivals.length > 0 || this.#mayBeFast(chain, ms) ? undefined : chain;
  }

  /** One chain for each moment that a time may mean, from old to new. */
  claimsAt(ms: number): readonly Chain[] {
    const chains = this.chains.filter(chain => chain.covers(ms) && !this.#isDoubtful(chain, chain.breakAt(ms)));
    return [...new Map(chains.map(chain => [this.#runOf.get(chain), chain])).values()];
  }

  /** A clock that is wrong at a boot, or right again at the next, adds its error to the downtime. */
  #isDoubtful(chain: Chain, downtime: Break | undefined): boolean {
    if (downtime === undefined) return false;
    if (downtime.toMs > Date.now() + MAX_SKEW_MS) return true;
    return this.#setBacks.some(
      setBack =>
        lengthOf(downtime) >= lengthOf(setBack) &&
        (this.#runOf.get(chain)! < setBack.run || downtime.fromMs <= setBack.toMs + 1),
    );
  }

  /** Whether the clock had jumped ahead to this time, was set back, and has not confirmed it by stepping over it again. */
  #mayBeFast(chain: Chain, ms: number): boolean {
    return this.#setBacks.some(setBack => {
      if (this.#runOf.get(chain)! >= setBack.run || !includes(setBack, ms)) return false;
      const [before, after] = [breaksOf(this.runs.slice(0, setBack.run)), breaksOf(this.runs.slice(setBack.run))];
      return (
        before.some(jump => jump.toMs < ms && lengthOf(jump) >= lengthOf(setBack)) &&
        !after.some(jump => jump.cause === 'clock' && includes(jump, ms))
      );
    });
  }
}

/** Compares chains of one node by the order in which they were begun. */
export function byAge(a: Chain, b: Chain): number {
  const [first, second] = [basename(a.path), basename(b.path)];
  return Number(first > second) - Number(first < second);
}

/**
 * Whether a chain was begun in place of another one whose writer then went on, as when a drill starts from a copy of
 * the data directory.
 */
export function intrudesOn(chain: Chain, other: Chain): boolean {
  const { previous, firstMs = 0 } = chain.firstHeader ?? {};
  if (previous?.name !== basename(other.path) || previous.files === undefined || other.hasTwoWriters) return false;
  // A copy of the archive may also have files that the node had lost.
  return other.writtenFiles > previous.files && other.writtenMs > firstMs;
}

function foreignAmong(chains: readonly Chain[]): readonly Chain[] {
  const names = new Set<string | undefined>();
  for (const chain of chains)
    if (names.has(chain.firstHeader?.previous?.name) || chains.some(other => intrudesOn(chain, other)))
      names.add(basename(chain.path));
  return chains.filter(({ path }) => names.has(basename(path)));
}

/** Copies of a chain stay together. If a chain or its first files are gone, it may have followed a gap. */
function runsOf(chains: readonly Chain[]): readonly Run[] {
  const runs: Chain[][] = [];
  for (const copies of Map.groupBy(chains, ({ path }) => basename(path)).values()) {
    const last = basename(runs.at(-1)?.at(-1)?.path ?? '');
    const continues = copies.some(
      ({ firstHeader: header }) => header?.followsGap === false && (header.previous?.name ?? last) === last,
    );
    runs.push([...((continues && runs.pop()) || []), ...copies]);
  }
  return runs;
}

function breaksOf(runs: readonly Run[]): readonly Break[] {
  return runs.flat().flatMap(({ breaks }) => breaks);
}
