// The keyspaces: how many more nodes each can lose, and its latency and load.

/** @import { KeyspaceView, Margin, Overview } from '../src/node/reporting/views.ts' */
import { fill, h } from './dom.js';
import { bytes, count, counted, ifKnown, latency, percent, rate, span, UNKNOWN } from './format.js';
import { bold, heading, second, state, table } from './widgets.js';

const MINUTES = 60;
/** Above this, replicas are counted but not drawn. */
const MAX_SQUARES = 7;

const COLUMNS = [
  { title: 'Database', isPlain: true },
  { title: 'Can still lose' },
  { title: 'Replicas' },
  { title: 'Median latency' },
  { title: 'p99, last hour' },
  { title: 'Commands/s', isNumber: true },
  { title: 'Keys', isNumber: true },
  { title: 'Total memory', isNumber: true },
];

/** @param {Overview} overview */
export function showKeyspaces({ cluster }) {
  fill(
    'keyspaces',
    heading('Keyspaces', hitRatioOf(cluster)),
    table('Keyspaces', COLUMNS, cluster.keyspaces.map(rowOf)),
  );
}

/** @param {Overview['cluster']} cluster */
function hitRatioOf({ nodes }) {
  const reads = nodes.flatMap(({ health }) => health?.load?.reads ?? []);
  const hits = reads.reduce((sum, each) => sum + each.hits, 0);
  const all = reads.reduce((sum, each) => sum + each.misses, hits);
  return all === 0 ? undefined : `hit ratio ${percent(hits / all)}`;
}

/** @param {KeyspaceView} keyspace */
function rowOf({ db, lastDb, name, policy, durability, margin, keys, p50Micros, p99Micros, ...figures }) {
  const kind = [...(name === policy ? [] : [policy]), durability === 'none' ? 'in memory' : `on disk, ${durability}`];
  return {
    cells: [
      [bold(`${lastDb > db ? `${db}–${lastDb}` : db} ${name}`), second(kind.join(', '))],
      spareOf(margin),
      copiesOf(margin),
      p50Micros === undefined ? UNKNOWN : [latency(p50Micros), second(`p99 ${ifKnown(p99Micros, latency)}`)],
      hourOf(figures.p99MicrosByMinute),
      rate(figures.commandsPerSecond),
      keys === undefined ? UNKNOWN : [count(keys.count), second(`${span(keys.ageMs)} ago`)],
      [
        bytes(figures.usedBytes),
        figures.evictedKeys === undefined ? undefined : second(`${count(figures.evictedKeys)} evicted`),
      ],
    ],
  };
}

/** @param {Margin} margin */
function spareOf({ usable, needed, failingShare, isReadable }) {
  if (usable > needed)
    return [bold(counted(usable - needed, 'node')), needed === 1 ? second('recent writes at risk') : undefined];
  if (usable === needed) return state('warn', bold('none'));
  const failure = state('bad', bold(isReadable ? 'rejects writes' : 'unavailable'));
  return [failure, failingShare < 1 ? second('for some keys') : undefined];
}

/** @param {Margin} margin */
function copiesOf({ copies, usable, needed }) {
  const squares = Array.from({ length: copies }, (_, i) => h('i', { class: i < usable ? undefined : 'gone' }));
  const picture = copies > MAX_SQUARES ? undefined : h('span', { class: 'copies', 'aria-hidden': 'true' }, squares);
  return [picture, second(`${usable} of ${copies}, ${needed} needed`)];
}

/** A bar for each minute. @param {readonly (number | null)[]} minutes */
function hourOf(minutes) {
  const top = Math.max(0, ...minutes.map(micros => micros ?? 0));
  if (top === 0) return UNKNOWN;
  const bars = minutes.map((micros, i) =>
    micros === null ? '' : `M${MINUTES - minutes.length + i},1h.8v-${Math.max(0.05, micros / top).toFixed(2)}h-.8z`,
  );
  const frame = { class: 'hour', viewBox: `0 0 ${MINUTES} 1`, preserveAspectRatio: 'none', 'aria-hidden': 'true' };
  return [h('svg', frame, h('path', { d: bars.join('') })), second(`up to ${latency(top)}`)];
}
