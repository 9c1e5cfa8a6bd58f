// The ring: each node's share, or the change in progress.

/** @import { Overview, RingView } from '../src/node/reporting/views.ts' */
import { fill, h } from './dom.js';
import { count, counted, percent, span } from './format.js';
import { ranked } from './measures.js';
import { bold, heading, state } from './widgets.js';

const PHASES = { transfer: 'Copy keys', cutover: 'Move reads', handover: 'Clean up' };

/** @param {Overview} overview */
export function showRing({ cluster: { ring, nodes, groups } }) {
  if (ring === undefined) return fill('ring', heading('Ring', 'none'));
  const isStuck = groups.some(({ db, hasMajority }) => db === undefined && !hasMajority);
  const note = isStuck
    ? state('warn', 'cannot change without a majority')
    : ring.phase === 'settled'
      ? 'settled'
      : 'changing';
  const owners = nodes.filter(({ primaryShare }) => primaryShare > 0);
  const shares = ranked(owners, ({ primaryShare }) => primaryShare).map(
    ({ item, value }) => `${item.name} is the first owner of ${(value * 100).toFixed(1)}\u00a0% of the slots`,
  );
  const facts = {
    Members: `${owners.length}, at epoch ${ring.epoch}`,
    ...(shares.length > 1 && { Largest: shares.at(-1), Smallest: shares.at(0) }),
  };
  const list = Object.entries(facts).map(([name, text]) => [h('dt', {}, name), h('dd', {}, text)]);
  fill('ring', heading('Ring', note), h('dl', { class: 'facts rule' }, list), changeOf(ring));
}

/** @param {RingView} ring */
function changeOf({ phase, moves }) {
  if (phase === 'settled') return undefined;
  const steps = Object.entries(PHASES).map(([name, title], i) =>
    h('li', { 'aria-current': name === phase ? 'step' : undefined }, `${i + 1}. ${title}`),
  );
  return [h('ol', { class: 'steps' }, steps), moves.map(progressOf)];
}

/** @param {RingView['moves'][number]} move */
function progressOf({ node, slotsToMerge, slotsOfAll, slotsToHandOver, secondsLeft }) {
  if (slotsToMerge === 0) return h('p', {}, bold(node), ` hands off ${counted(slotsToHandOver, 'slot')}`);
  const done = Math.max(0, 1 - slotsToMerge / slotsOfAll);
  const left = secondsLeft === undefined ? '' : `, about ${span(secondsLeft * 1000)} left`;
  return [
    h('p', {}, bold(node), ` has copied ${percent(done)} of ${count(slotsOfAll)} slots${left}`),
    h('progress', { value: done, 'aria-hidden': 'true' }),
  ];
}
