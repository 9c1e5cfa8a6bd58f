import type { Archive } from './archive.ts';
import type { Chain } from './chain.ts';
import { byAge, type NodeHistory } from './node-history.ts';
import { isAhead, type Position } from './positions.ts';

/** The last state of a node before a gap, or before it stopped for good. */
export interface End {
  readonly chain: Chain;
  /** Those in which it is ahead, named as in `Positions`. */
  readonly shards: readonly string[];
}

/** A node has come back with less of a shard's log than it had, as from a snapshot of its disk or after a salvage. */
interface Rollback {
  readonly shard: string;
  readonly before: Chain;
  readonly after: Chain;
}

/**
 * The chains whose last state has more of some shard's log than the nodes have at a moment. A node that is down, or has
 * since lost its disk, may have acknowledged writes that the others lack.
 *
 * No end from before a rollback counts for that shard. Either the cluster has abandoned its writes, or another node has
 * kept them, and has them later too.
 *
 * @param current the chains that have the moment.
 * @param untilMs no chain may end later.
 * @returns also the chains that show a rollback, if the end of a node that has not returned needs that.
 */
export function endsAhead(
  archive: Archive,
  current: readonly Chain[],
  ms: number,
  untilMs: number,
): { readonly ends: readonly End[]; readonly evidence: readonly Chain[] } {
  const best = new Map<string, { readonly position: Position; readonly end?: Chain }>();
  for (const chain of current)
    for (const [shard, position] of Object.entries(chain.positionsAt(ms)))
      if (isAhead(position, best.get(shard)?.position)) best.set(shard, { position });

  const headers = current.flatMap(chain => chain.headerAt(ms) ?? []);
  const isOfMember = ({ node, firstHeader }: Chain): boolean =>
    headers.some(({ clusterId, members }) => clusterId === firstHeader!.clusterId && members.includes(node));
  const rollbacks = archive.histories
    .flatMap(rollbacksOf)
    .filter(({ after }) => isOfMember(after) && after.firstHeader!.firstMs! <= ms);
  const evidence = new Set<Chain>();
  for (const history of archive.histories) {
    const own = current.find(({ node }) => node === history.node);
    for (const end of endsOf(history, untilMs).filter(isOfMember)) {
      if (own !== undefined && untilMs === ms && byAge(end, own) >= 0) continue;
      for (const [shard, position] of Object.entries(end.positionsAt(end.range!.toMs))) {
        if (!isAhead(position, best.get(shard)?.position)) continue;
        const undoing = rollbacks.filter(rollback => rollback.shard === shard && precedes(end, rollback.after));
        if (undoing.length === 0) best.set(shard, { position, end });
        else if (undoing.every(({ after }) => after.node !== end.node))
          evidence.add(undoing[0]!.before).add(undoing[0]!.after);
      }
    }
  }
  const ends = [...Map.groupBy(best.keys(), shard => best.get(shard)!.end)];
  return { ends: ends.flatMap(([chain, shards]) => (chain ? { chain, shards } : [])), evidence: [...evidence] };
}

/** After a clock was set back, a run may end at an earlier time than those before it. */
function endsOf({ runs }: NodeHistory, untilMs: number): readonly Chain[] {
  const ends = runs.flatMap(run => lastOf(run) ?? []);
  const later = ends.findIndex(({ range }) => range!.toMs > untilMs);
  if (later < 0) return ends;
  // Damage may have cut the run in two.
  const begun = runs.find(run => run.includes(ends[later]!))!.filter(({ range }) => range && range.fromMs <= untilMs);
  return [...ends.slice(0, later), lastOf(begun) ?? []].flat().filter(({ range }) => range!.toMs <= untilMs);
}

function lastOf(run: readonly Chain[]): Chain | undefined {
  return run
    .filter(({ range }) => range !== undefined)
    .sort((a, b) => a.range!.toMs - b.range!.toMs)
    .at(-1);
}

function rollbacksOf({ runs }: NodeHistory): readonly Rollback[] {
  const whole = runs.filter(run => lastOf(run) !== undefined);
  return whole.slice(1).flatMap((run, i) => {
    const [before, after] = [lastOf(whole[i]!)!, run.find(({ range }) => range !== undefined)!];
    const had = before.positionsAt(before.range!.toMs);
    return Object.entries(after.firstHeader!.positions ?? {})
      .filter(([shard, { generation, applied }]) => {
        const old = had[shard];
        return applied > 0 && old?.generation === generation && old.applied > applied;
      })
      .map(([shard]) => ({ shard, before, after }));
  });
}

function precedes(end: Chain, chain: Chain): boolean {
  return end.node === chain.node ? byAge(end, chain) < 0 : end.range!.toMs <= chain.firstHeader!.firstMs!;
}
