/**
 * Each process has its own total, so each restart would add one to a counter. A process therefore *folds* the totals of
 * its node's earlier processes when it updates a generation: the newest takes the others' increments, and is flagged.
 *
 *     before   n1.a: 5   n1.b: 7   n1.c: 2            n2.a: 4   n1.d: 1
 *     after                        n1.c: 14, folded   n2.a: 4   n1.d: 1
 *
 * The merge prefers a folded total to its other versions, and discards the node's older totals (`joinTotals`). So a
 * fold is idempotent, a later one replaces it, and an old record adds nothing to it. Different nodes fold different
 * totals. A reset of `n1.c` resets all 14, whether or not it has seen the fold.
 *
 * That is exact if the folding process has the final sums, and if each reset that it has not seen covers all of them
 * or none. `records/earlier-processes.ts` waits until both hold.
 */
import type { Actors } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { compareDots, type Dot } from '../../cluster/clocks/vector-clock.ts';
import { type ActorTotal, isPending, isPredecessor } from './counter-crdt.ts';

/**
 * Folds the predecessors of the total that this write has just updated.
 *
 * @param upTo only totals up to this timestamp are final.
 */
export function folded(actors: Actors, totals: readonly ActorTotal[], write: Dot, upTo: Stamp): readonly ActorTotal[] {
  let count = 0;
  for (const { actor, stamp } of totals)
    if (stamp <= upTo && actor !== write.actor && actors.isSameNode(actor, write.actor)) count++;
  if (count < 2) return totals;
  const own = totals.find(({ actor, stamp }) => actor === write.actor && stamp === write.stamp)!;
  const ended = totals.filter(total => total.stamp <= upTo && isPredecessor(actors, total, own));
  const newest = ended.sort((a, b) => compareDots(actors, a, b)).pop();
  // A reset would not show in a total that is reset already. The next process folds them all into this one's.
  if (newest === undefined || ended.length === 0 || (!isPending(newest) && ended.some(isPending))) return totals;
  const sum = ended.reduce((units, total) => units + total.sum - total.replaced, newest.sum);
  const absorbed = new Set(ended);
  return totals
    .filter(total => !absorbed.has(total))
    .map(total => (total === newest ? { ...total, sum, isFolded: true } : total));
}
