import { type Archive, isOlder } from './archive.ts';
import type { Chain } from './chain.ts';
import { isAhead, type Position } from './positions.ts';

/**
 * The chains whose last state has more of some shard's log than the nodes have at a moment. A node that is down, or has
 * since lost its disk, may have acknowledged writes that the others lack.
 *
 * @param current the chains that have the moment.
 * @param untilMs no chain may end later.
 */
export function endsAhead(archive: Archive, current: readonly Chain[], ms: number, untilMs: number): readonly Chain[] {
  const best = new Map<string, { readonly position: Position; readonly chain: Chain | undefined }>();
  const offer = (chain: Chain, atMs: number, isEnd: boolean): void => {
    for (const [shard, position] of Object.entries(chain.positionsAt(atMs)))
      if (isAhead(position, best.get(shard)?.position)) best.set(shard, { position, chain: isEnd ? chain : undefined });
  };
  for (const chain of current) offer(chain, ms, false);

  const headers = current.flatMap(chain => chain.headerAt(ms) ?? []);
  // After a clock was set back, a chain may end at an earlier time than the chains before it.
  const hasEnded = (chain: Chain): boolean =>
    archive.chains.every(
      other => other.node !== chain.node || isOlder(chain, other) || (other.range?.toMs ?? 0) <= untilMs,
    );
  for (const chain of archive.chains) {
    const { node, range, firstHeader } = chain;
    const isOfMember = headers.some(
      ({ clusterId, members }) => clusterId === firstHeader?.clusterId && members.includes(node),
    );
    if (range !== undefined && isOfMember && hasEnded(chain)) offer(chain, range.toMs, true);
  }
  return [...new Set(best.values().flatMap(({ chain }) => (chain === undefined ? [] : [chain])))];
}
