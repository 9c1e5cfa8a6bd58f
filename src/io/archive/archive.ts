import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { IDENTIFIER } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { Failure } from '../process/failure.ts';
import { Chain, chainPathsIn, type TimeRange } from './chain.ts';

/** What an archive has of one moment. */
export interface Coverage {
  /** One for each node that has the moment. */
  readonly chains: readonly Chain[];
  /** The other members. An earlier state of theirs is of no use: it may have keys whose tombstones are gone. */
  readonly missing: readonly NodeName[];
  /** Whether at most one of three or more members is missing, and its keys have other replicas. */
  readonly isSufficient: boolean;
}

export function formatTime(ms: number): string {
  return new Date(ms).toISOString();
}

export function formatRanges(ranges: readonly TimeRange[], none = 'nothing'): string {
  return ranges.map(({ fromMs, toMs }) => `${formatTime(fromMs)} to ${formatTime(toMs)}`).join(', ') || none;
}

/** The chains of a cluster's nodes, opened for reading. */
export class Archive {
  readonly chains: readonly Chain[];

  /** @param directories each an `archive-dir`, or the directory of one node in it. @throws Failure, or the system error. */
  constructor(directories: readonly string[]) {
    this.chains = directories.flatMap(chainPathsUnder).map(path => new Chain(path));
  }

  /** Names each missing or damaged file that has been found so far. */
  get damage(): readonly string[] {
    return this.chains.flatMap(({ damage, range }) =>
      damage === undefined
        ? []
        : `${damage}: ${range ? `its chain is whole until ${formatTime(range.toMs)}` : 'no moment of its chain is whole'}`,
    );
  }

  /** @throws Failure if two clusters have the moment. */
  coverageAt(ms: number): Coverage {
    const found = this.chains.flatMap(chain => {
      const header = chain.headerAt(ms);
      return header === undefined ? [] : { chain, ...header };
    });
    const other = found.find(({ clusterId }) => clusterId !== found[0]!.clusterId);
    if (other !== undefined)
      throw new Failure(
        1,
        `${found[0]!.chain.path} and ${other.chain.path} are from different clusters: name the directories of the nodes of one`,
      );
    const byNode = new Map(found.map(({ chain }) => [chain.node, chain]));
    const missing = [...new Set(found.flatMap(({ members }) => members))].filter(name => !byNode.has(name));
    const maxMissing = found.some(({ hasSingleCopies }) => hasSingleCopies) ? 0 : 1;
    return {
      chains: [...byNode.values()],
      missing,
      isSufficient: missing.length <= maxMissing && byNode.size > missing.length,
    };
  }

  /** The moments that can be restored. */
  ranges(): readonly TimeRange[] {
    const ends = this.chains.flatMap(({ range }) => (range ? [range.fromMs, range.toMs + 1] : []));
    const sorted = [...new Set(ends)].sort((a, b) => a - b);
    const parts = sorted.slice(1).map((end, i) => ({ fromMs: sorted[i]!, toMs: end - 1 }));
    return unionOf(parts.filter(({ toMs }) => this.coverageAt(toMs).isSufficient));
  }

  rangesOf(node: NodeName): readonly TimeRange[] {
    return unionOf(this.chains.flatMap(chain => (chain.node === node && chain.range) || []));
  }
}

/** Runs a subcommand that reads an archive, and reports an error of the system as its failure. */
export async function explainingErrors(action: () => Promise<void>): Promise<void> {
  try {
    await action();
  } catch (error) {
    throw error instanceof Error && 'syscall' in error ? new Failure(1, error.message) : error;
  }
}

function chainPathsUnder(directory: string): readonly string[] {
  const isDirectory = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  if (!isDirectory(directory)) throw new Failure(1, `${directory} is not an archive: no such directory`);
  const own = chainPathsIn(directory);
  if (own.length > 0) return own;
  // Only root may read the `lost+found` of a volume.
  const nodes = readdirSync(directory)
    .filter(name => IDENTIFIER.test(name))
    .sort();
  const paths = nodes
    .map(name => join(directory, name))
    .filter(isDirectory)
    .flatMap(chainPathsIn);
  if (paths.length === 0)
    throw new Failure(1, `${directory} is not an archive: no node has written to it as its archive-dir`);
  return paths;
}

function unionOf(ranges: readonly TimeRange[]): readonly TimeRange[] {
  const union: TimeRange[] = [];
  for (const range of ranges.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = union.at(-1);
    if (last === undefined || range.fromMs > last.toMs + 1) union.push(range);
    else union[union.length - 1] = { fromMs: last.fromMs, toMs: Math.max(last.toMs, range.toMs) };
  }
  return union;
}
