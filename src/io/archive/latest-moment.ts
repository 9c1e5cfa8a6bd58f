import { Failure } from '../process/failure.ts';
import { type Archive, formatRanges, isOlder } from './archive.ts';
import type { Chain } from './chain.ts';

/**
 * What `--until latest` means: the last moment that enough nodes have.
 *
 * @param archive opened with `takesLater`.
 * @param isPartial whether it is enough that every member with an archive has it.
 * @throws Failure
 */
export function latestMoment(archive: Archive, isPartial: boolean): number {
  const ranges = archive.ranges();
  const complete = archive.chains.filter(({ range }) => range !== undefined);
  // After the loss of its disks, a cluster is followed by an empty one.
  if (new Set(complete.map(({ firstHeader }) => firstHeader!.clusterId)).size > 1)
    throw new Failure(
      1,
      'the archive has more than one cluster, and the last may be empty: name a time instead of latest',
      `restorable: ${formatRanges(ranges)}`,
    );
  const chains = complete.filter(chain => !complete.some(other => supersedes(other, chain)));
  const endMs = endOf(chains);
  const moments = ranges.filter(({ fromMs }) => fromMs <= endMs).map(({ toMs }) => Math.min(toMs, endMs));
  if (isPartial && chains.length > 0) {
    const ends = archive.coverageAt(endMs).missing.map(name => endOf(chains.filter(({ node }) => node === name)));
    moments.push(Math.min(endMs, ...ends.filter(Number.isFinite)));
  }
  if (moments.length > 0) return Math.max(...moments);
  throw new Failure(
    1,
    ...archive.damage,
    'no moment is in the archives of enough nodes: add the others, or use --partial',
  );
}

/** The last moment of any of these chains; -Infinity if they have none. */
export function endOf(chains: readonly Chain[]): number {
  return Math.max(...chains.flatMap(({ range }) => range?.toMs ?? []));
}

/** A chain after a gap has a later state than all before it, even if the clock was set back. */
function supersedes(chain: Chain, other: Chain): boolean {
  return chain.node === other.node && chain.firstHeader!.followsGap && isOlder(other, chain);
}
