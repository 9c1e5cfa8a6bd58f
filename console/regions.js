// Replication from this node's region to the others. Hidden in a cluster with one region.

/** @import { RemoteRegion } from '../src/lib/remote-regions.ts' */
/** @import { Overview } from '../src/node/reporting/views.ts' */
import { byId, fill } from './dom.js';
import { bytes, count, counted, ifKnown, span } from './format.js';
import { bold, heading, second, state, table } from './widgets.js';

const COLUMNS = [
  { title: 'Region', isPlain: true },
  { title: 'State', isPlain: true },
  { title: 'Round trip', isNumber: true },
  { title: 'Lag', isNumber: true },
  { title: 'Hints', isNumber: true },
  { title: 'Tombstones', isNumber: true },
];

/** @param {Overview} overview */
export function showRegions({ cluster: { regions } }) {
  byId('regions').hidden = byId('regions-link').hidden = regions === undefined;
  if (regions === undefined) return fill('regions');
  const title = heading('Other regions', `what waits for them in ${regions.own}`);
  fill('regions', title, table('Other regions', COLUMNS, regions.others.map(rowOf)));
}

/** @param {RemoteRegion} region */
function rowOf(region) {
  const { name, members, roundTripMs, lagMs, hints, tombstones, tombstoneBytes } = region;
  return {
    cells: [
      [bold(name), second(counted(members, 'node'))],
      stateOf(region),
      ifKnown(roundTripMs, ms => `${count(ms)}\u00a0ms`),
      ifKnown(lagMs, span),
      count(hints),
      [count(tombstones), tombstones > 0 ? second(bytes(tombstoneBytes)) : undefined],
    ],
  };
}

/** @param {RemoteRegion} region */
function stateOf({ members, reachable }) {
  if (reachable === 0) return state('bad', 'away');
  return reachable < members ? state('warn', `${reachable} of ${members} reachable`) : state('ok', 'reachable');
}
