import { basename } from 'node:path';
import { Failure } from '../process/failure.ts';
import { type Archive, type ChainChoice, formatRanges } from './archive.ts';
import { archivedAfterMs } from './await-moment.ts';
import type { Chain } from './chain.ts';
import { byAge } from './node-history.ts';

/** What a time means since each node's clock was last set back. */
export const RECENT: ChainChoice = ({ recent }, ms) => recent.findLast(chain => chain.covers(ms));
const LAST: ChainChoice = ({ chains }, ms) => chains.findLast(chain => chain.covers(ms));

export interface LatestMoment {
  readonly ms: number;
  /** Chooses the chains that are meant. */
  readonly archive: Archive;
}

/**
 * What `--until latest` means: the last moment that enough nodes have.
 *
 * @param isPartial whether it is enough that every member with an archive has it, and damage may hide later ones.
 * @throws Failure
 */
export function latestMoment(whole: Archive, isPartial: boolean): LatestMoment {
  requireOneCluster(whole);
  for (const archive of [RECENT, LAST].map(choice => whole.choosing(choice))) {
    const ms = Math.max(archive.ranges().at(-1)?.toMs ?? 0, isPartial ? partialEndOf(archive) : 0);
    if (ms === 0) continue;
    if (!isPartial) refuseHiddenMoments(archive, ms);
    return { archive, ms };
  }
  throw new Failure(
    1,
    ...whole.damage,
    'no moment is in the archives of enough nodes: add the others, or use --partial',
  );
}

/** The last moment of any of these chains; 0 if they have none. */
export function endOf(chains: readonly Chain[]): number {
  return Math.max(0, ...chains.flatMap(({ range }) => range?.toMs ?? []));
}

/** After the loss of its disks, a cluster is followed by an empty one. One that was replaced on purpose is not. */
function requireOneCluster(archive: Archive): void {
  const chains = archive.histories.flatMap(({ chains }) => chains).filter(({ range }) => range !== undefined);
  const clusters = new Map(chains.map(({ path, firstHeader }) => [basename(path), firstHeader!.clusterId]));
  const current = new Set(clusters.values());
  for (const { clusterId, previous } of chains.map(({ firstHeader }) => firstHeader!)) {
    const replaced = previous && clusters.get(previous.name);
    if (replaced !== undefined && replaced !== clusterId) current.delete(replaced);
  }
  if (current.size <= 1) return;
  throw new Failure(
    1,
    'the archive has more than one cluster, and the last may be empty: name a time instead of latest',
    `restorable: ${formatRanges(archive.ranges())}`,
  );
}

function partialEndOf(archive: Archive): number {
  const ends = new Map(archive.histories.map(({ node, recent }) => [node, endOf(recent)]));
  const endMs = Math.max(0, ...ends.values());
  return Math.min(endMs, ...archive.coverageAt(endMs).missing.flatMap(node => ends.get(node) || []));
}

/** @throws Failure if the moment is the last only because a file is missing or damaged. */
function refuseHiddenMoments(archive: Archive, ms: number): void {
  const cut = archive.histories.flatMap(({ chains }) => {
    const copies = chains.filter(chain => byAge(chain, chains.at(-1)!) === 0);
    const wholeMs = endOf(copies);
    return copies.filter(({ writtenMs }) => writtenMs > wholeMs && (wholeMs === 0 || writtenMs > ms));
  });
  if (cut.length === 0) return;
  const others = archive.choosing((history, atMs) =>
    cut.some(({ node }) => node === history.node) ? undefined : LAST(history, atMs),
  );
  const limitMs = ms + archivedAfterMs(archive);
  if (others.coverageAt(ms).isSufficient && cut.every(({ writtenMs }) => writtenMs <= limitMs)) return;
  throw new Failure(
    1,
    ...archive.damage,
    'the latest moment is lost, and later files show that: name a time, or use --partial to restore the last whole one',
    `restorable: ${formatRanges(archive.ranges())}`,
  );
}
