import type { Peer } from '../../cluster/peers/peer.ts';
import { type ScanPosition, slotAt } from '../../storage/operations/key-page.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { ListedKeys } from '../wire/key-messages.ts';

type List = Pick<ListedKeys, 'keys' | 'positions' | 'counts'>;

/** A key at the current merge position. */
interface MergedKey {
  readonly key: Buffer;
  /** Owners that list it and count towards R. */
  listed: number;
}

export interface MergedKeyLists {
  /** Keys that exist. */
  readonly certain: Buffer[];
  /** Keys that may be new, or deleted. */
  readonly uncertain: Buffer[];
}

type Rules = Pick<Keyspace, 'readNeed' | 'quorumsOverlap'> & {
  readonly placement: { replicasOf(slot: number): readonly Peer[] };
};

/** Merges the members' key lists up to, but not including, the position `end`. */
export function mergeKeyLists(rules: Rules, lists: ReadonlyMap<Peer, List>, end: ScanPosition): MergedKeyLists {
  const compared: MergedKeyLists = { certain: [], uncertain: [] };
  const cursors = [...lists.values()].map(list => ({ list, at: 0 }));
  let owners: readonly Peer[] | undefined;
  let counting = 0;
  for (;;) {
    let position = end;
    for (const { list, at } of cursors) position = Math.min(position, list.positions[at] ?? end);
    if (position >= end) return compared;
    const ownersHere = rules.placement.replicasOf(slotAt(position));
    if (ownersHere !== owners) {
      owners = ownersHere;
      counting = owners.filter(peer => lists.get(peer)?.counts === true).length;
    }
    for (const { key, listed } of takeAt(position, cursors)) {
      const verdict = decide(rules, listed, counting - listed);
      if (verdict !== 'absent') compared[verdict].push(key);
    }
  }
}

/** Takes the keys at this position from all lists. There are several only if their hashes collide. */
function takeAt(position: ScanPosition, cursors: readonly { readonly list: List; at: number }[]): readonly MergedKey[] {
  const found: MergedKey[] = [];
  for (const cursor of cursors) {
    const { keys, positions, counts } = cursor.list;
    for (; positions[cursor.at] === position; cursor.at++) {
      const key = keys[cursor.at]!;
      const known = found.find(other => other.key.equals(key));
      if (known === undefined) found.push({ key, listed: counts ? 1 : 0 });
      else if (counts) known.listed++;
    }
  }
  return found;
}

/**
 * Decides whether a key exists from the owners that count. With R+W > N, any R owners include every acknowledged write:
 * if R agree, they are right, unless R others agree on the opposite.
 */
function decide({ readNeed, quorumsOverlap }: Rules, listed: number, absent: number): keyof MergedKeyLists | 'absent' {
  if (listed > 0 && absent === 0) return 'certain';
  const [mayExist, mayBeAbsent] = [listed >= readNeed, absent >= readNeed];
  if (!quorumsOverlap || mayExist === mayBeAbsent) return 'uncertain';
  return mayExist ? 'certain' : 'absent';
}
