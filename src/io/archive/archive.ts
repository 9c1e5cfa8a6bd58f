import { readdirSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { IDENTIFIER } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { Failure } from '../process/failure.ts';
import { Chain, chainPathsIn, isChainPath } from './chain.ts';
import { includes, rangesWhere, type TimeRange } from './time-range.ts';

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
  readonly #takesLater: boolean;

  /**
   * @param directories each an `archive-dir`, the directory of one node in it, or that of one chain.
   * @param takesLater whether a time that a node's clock has shown twice means the later moment. Otherwise it is refused.
   * @throws Failure, or the system error.
   */
  constructor(directories: readonly string[], takesLater = false) {
    this.chains = directories.flatMap(chainPathsUnder).map(path => new Chain(path));
    this.#takesLater = takesLater;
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
    const byNode = new Map<NodeName, Chain>();
    for (const [node, chains] of Map.groupBy(
      found.map(({ chain }) => chain),
      ({ node }) => node,
    )) {
      const rivals = this.#rivalsAmong(chains, ms);
      if (rivals.length === 1 || this.#takesLater) byNode.set(node, rivals.at(-1)!);
    }
    const missing = [...new Set(found.flatMap(({ members }) => members))].filter(name => !byNode.has(name));
    const maxMissing = found.some(({ hasSingleCopies }) => hasSingleCopies) ? 0 : 1;
    return {
      chains: [...byNode.values()],
      missing,
      isSufficient: missing.length <= maxMissing && byNode.size > missing.length,
    };
  }

  /** Of a node's chains, one for each moment that a time may mean, from old to new. */
  #rivalsAmong(ofNode: readonly Chain[], ms: number): readonly Chain[] {
    const chains = ofNode.filter(chain => chain.covers(ms));
    // If the node was running at that time by one chain, the clock was wrong when it restarted in the other.
    const witnesses = this.#takesLater ? [] : chains.filter(chain => chain.breakAt(ms) === undefined);
    const sorted = (witnesses.length > 0 ? witnesses : chains).toSorted(
      (a, b) => Number(isOlder(b, a)) - Number(isOlder(a, b)),
    );
    return sorted.filter((chain, i) => i === sorted.length - 1 || this.#hasGapBetween(chain, sorted[i + 1]!));
  }

  #hasGapBetween(older: Chain, newer: Chain): boolean {
    return this.chains.some(
      chain =>
        chain.node === older.node && chain.firstHeader?.followsGap && isOlder(older, chain) && !isOlder(newer, chain),
    );
  }

  /** Says why the nodes whose chains span this time cannot restore it. */
  gapsAt(ms: number): readonly string[] {
    return [...new Set(this.chains.map(({ node }) => node))].flatMap(node => this.gapOf(node, ms) ?? []);
  }

  gapOf(node: NodeName, ms: number): string | undefined {
    const spanning = this.chains.filter(chain => chain.node === node && chain.range && includes(chain.range, ms));
    const rivals = this.#rivalsAmong(spanning, ms).map(({ path }) => path);
    if (rivals.length > 1)
      return `the clock of ${node} showed this time more than once: name one of ${rivals.join(', ')}`;
    if (rivals.length === 1 || spanning.length === 0) return undefined;
    return `${node} did not know the time from ${formatRanges([spanning[0]!.breakAt(ms)!])}`;
  }

  /** The moments that can be restored. */
  ranges(): readonly TimeRange[] {
    return rangesWhere(boundsOf(this.chains), ms => this.coverageAt(ms).isSufficient);
  }

  rangesOf(node: NodeName): readonly TimeRange[] {
    const chains = this.chains.filter(chain => chain.node === node);
    return rangesWhere(boundsOf(chains), ms => this.#rivalsAmong(chains, ms).length === 1);
  }
}

/** Whether a chain of one node was begun before another. */
export function isOlder(chain: Chain, other: Chain): boolean {
  return basename(chain.path) < basename(other.path);
}

function boundsOf(chains: readonly Chain[]): readonly TimeRange[] {
  return chains.flatMap(({ range, breaks }) => (range === undefined ? [] : [range, ...breaks]));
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
  if (isChainPath(directory)) return [resolve(directory)];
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
