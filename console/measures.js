// What the nodes' reports measure.

/** @import { NodeView } from '../src/node/console/views.ts' */
/** @typedef {(node: NodeView) => number | undefined} Measure */

/** @type {Measure} */
export const busyShare = ({ health }) => health?.load?.busyShare;

/** @type {Measure} */
export const memoryShare = ({ health }) => shareOf(health?.memory);

/** @type {Measure} */
export const diskShare = ({ health }) => shareOf(health?.disk);

/** @param {{ usedBytes: number, totalBytes: number } | undefined} room */
const shareOf = room => (room?.totalBytes ? room.usedBytes / room.totalBytes : undefined);

/** Whether its report tells of the present. @param {NodeView} node */
export const isReporting = ({ contact }) => contact === 'reports';

/**
 * The items that have the figure, from the least to the most.
 *
 * @template T
 * @param {readonly T[]} items
 * @param {(item: T) => number | undefined} measure
 */
export function ranked(items, measure) {
  const measured = items.flatMap(item => {
    const value = measure(item);
    return value === undefined ? [] : [{ item, value }];
  });
  return measured.sort((a, b) => a.value - b.value);
}
