// Accessors for the measurements in the nodes' reports.

/** @import { NodeView } from '../src/node/reporting/views.ts' */
/** @typedef {(node: NodeView) => number | undefined} Measure */

/** @type {Measure} */
export const busyShare = ({ health }) => health?.load?.busyShare;

/** @type {Measure} */
export const memoryShare = ({ health }) => shareOf(health?.memory);

/** @type {Measure} */
export const diskShare = ({ health }) => shareOf(health?.disk);

/** @param {{ usedBytes: number, totalBytes: number } | undefined} usage */
const shareOf = usage => (usage?.totalBytes ? usage.usedBytes / usage.totalBytes : undefined);

/** Whether the node's report is current. @param {NodeView} node */
export const isReporting = ({ contact }) => contact === 'reports';

/**
 * The items that have the measurement, in ascending order.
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
