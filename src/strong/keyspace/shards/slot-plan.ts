import { sum } from '../../../lib/sum.ts';
import { countSlots, SLOT_COUNT } from '../../../protocol/redis/slots.ts';
import { runsOf, type ShardId, type ShardMap, type Transfer } from '../../machine/shards/shard-map.ts';

/** How many slots each shard has beyond an equal share. Negative if it lacks some. */
function surpluses(map: ShardMap): readonly { readonly id: ShardId; readonly slots: number }[] {
  const { wanted } = map;
  return map.shards.map(({ id }, i) => {
    const share = i < wanted ? Math.floor(SLOT_COUNT / wanted) + Number(i < SLOT_COUNT % wanted) : 0;
    return { id, slots: countSlots(runsOf(map, id)) - share };
  });
}

export function slotsToMove(map: ShardMap): number {
  return sum(surpluses(map).map(({ slots }) => Math.max(0, slots)));
}

/** The slots that could move next. No slot moves twice. Taking the first each time makes consecutive moves form one run. */
export function* possibleMoves(map: ShardMap): Generator<Transfer, undefined> {
  const all = surpluses(map);
  for (const from of all.filter(({ slots }) => slots > 0)) {
    const { first, last } = runsOf(map, from.id)[0]!;
    for (const to of all.filter(({ slots }) => slots < 0))
      yield { first, last: Math.min(last, first + Math.min(from.slots, -to.slots) - 1), from: from.id, to: to.id };
  }
}
