import { readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { IDENTIFIER } from '../../lib/identifier.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { Failure } from '../process/failure.ts';
import type { FileHeader, Membership } from './archive-file.ts';
import { Chain, chainPathsIn, isChainPath } from './chain.ts';
import { NodeHistory } from './node-history.ts';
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

/** The chain that has the moment which a time means for one node. */
export type ChainChoice = (history: NodeHistory, ms: number) => Chain | undefined;

const UNAMBIGUOUS: ChainChoice = (history, ms) => history.chainAt(ms);

/** The chains of a cluster's nodes, opened for reading. */
export class Archive {
  readonly chains: readonly Chain[];
  readonly histories: readonly NodeHistory[];
  readonly #choice: ChainChoice;

  /**
   * @param sources directories: each an `archive-dir`, that of one node in it, or that of one chain. Or open chains.
   * @throws Failure, or the system error.
   */
  constructor(sources: readonly (string | Chain)[], choice = UNAMBIGUOUS) {
    this.chains = sources.flatMap(source =>
      source instanceof Chain ? source : chainPathsUnder(source).map(path => new Chain(path)),
    );
    const byNode = Map.groupBy(this.chains, ({ node }) => node);
    this.histories = Array.from(byNode, ([node, chains]) => new NodeHistory(node, chains));
    this.#choice = choice;
  }

  choosing(choice: ChainChoice): Archive {
    return new Archive(this.chains, choice);
  }

  /** Names the chains that are left out. */
  get intrusions(): readonly string[] {
    return this.histories.flatMap(({ node, foreign }) =>
      foreign.map(({ path }) => `${path} is ignored: a second node named ${node} wrote it while the first was running`),
    );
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
    const found = this.histories.flatMap(history => {
      const chosen = this.#choose(history, ms);
      return chosen === undefined ? [] : { chain: chosen.chain, ...chosen.header };
    });
    const other = found.find(({ clusterId }) => clusterId !== found[0]!.clusterId);
    if (other !== undefined)
      throw new Failure(
        1,
        `${found[0]!.chain.path} and ${other.chain.path} are from different clusters: name the directories of the nodes of one`,
      );
    const lacks = (name: NodeName): boolean => !found.some(({ chain }) => chain.node === name);
    const maxMissing = Math.min(found.some(({ hasSingleCopies }) => hasSingleCopies) ? 0 : 1, found.length - 1);
    // The nodes learn of a ring change at different times, so each one's view is judged by itself.
    const isEnough = ({ members, owners = members }: Membership): boolean => owners.filter(lacks).length <= maxMissing;
    return {
      chains: found.map(({ chain }) => chain),
      missing: [...new Set(found.flatMap(({ members }) => members))].filter(lacks),
      isSufficient: found.length > 0 && found.every(isEnough),
    };
  }

  /** A header that turns out to be damaged ends its chain, which changes the choice. */
  #choose(history: NodeHistory, ms: number): { readonly chain: Chain; readonly header: FileHeader } | undefined {
    const chain = this.#choice(history, ms);
    if (chain === undefined) return undefined;
    const header = chain.headerAt(ms);
    return header === undefined ? this.#choose(history, ms) : { chain, header };
  }

  /** Says why the nodes whose chains span this time cannot restore it. */
  gapsAt(ms: number): readonly string[] {
    return this.histories.flatMap(history => gapOf(history, ms) ?? []);
  }

  /** The moments that can be restored. */
  ranges(): readonly TimeRange[] {
    const changes = this.chains.flatMap(({ ringChanges }) => ringChanges);
    const bounds = [...changes, ...this.histories.flatMap(({ bounds }) => bounds)];
    return rangesWhere(bounds, ms => this.coverageAt(ms).isSufficient);
  }
}

export function gapOf(history: NodeHistory, ms: number): string | undefined {
  if (history.chainAt(ms) !== undefined) return undefined;
  const { node, chains } = history;
  const paths = history.claimsAt(ms).map(({ path }) => path);
  if (paths.length > 1) return `the clock of ${node} showed this time more than once: name one of ${paths.join(', ')}`;
  if (paths.length === 1) return `the clock of ${node} was set back from this time: name ${paths[0]} if it was right`;
  const unknown = chains.find(({ range }) => range && includes(range, ms))?.breakAt(ms);
  return unknown && `${node} did not know the time from ${formatRanges([unknown])}`;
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
