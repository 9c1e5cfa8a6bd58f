// The nodes, unhealthy ones first.

/** @import { NodeView, Overview, Problem } from '../src/node/reporting/views.ts' */
/** @import { Measure } from './measures.js' */
/** @import { Row } from './widgets.js' */
import { fill, h } from './dom.js';
import { bytes, count, ifKnown, percent, rate, span, UNKNOWN } from './format.js';
import { busyShare, diskShare, isReporting, memoryShare, ranked } from './measures.js';
import { bold, heading, second, state, table } from './widgets.js';

/** In a larger cluster the healthy nodes share one row, until the user expands it. */
const MANY = 12;

const COLUMNS = [
  { title: 'Node', isPlain: true },
  { title: 'State', isPlain: true },
  { title: 'Load' },
  { title: 'Memory' },
  { title: 'Disk' },
  { title: 'Clock', isNumber: true },
  { title: 'Version', isNumber: true },
  { title: 'Up for', isNumber: true },
];

let listsAll = false;

/** @param {Overview} overview */
export function toggleAllNodes(overview) {
  listsAll = !listsAll;
  showNodes(overview);
}

/** @param {Overview} overview */
export function showNodes({ cluster, diagnosis }) {
  const nodes = cluster.nodes.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  /** @param {NodeView} node */
  const problemOf = ({ name }) => diagnosis.problems.find(problem => problem.nodes.includes(name));
  const healthy = nodes.filter(node => problemOf(node) === undefined && changeOf(node) === undefined);
  const others = nodes.filter(node => !healthy.includes(node));
  /** @param {NodeView} node */
  const regionOf = ({ region = 'default' }) => (cluster.regions === undefined ? undefined : region);
  /** @param {NodeView} node */
  const row = node => rowOf(node, problemOf(node), node.name === cluster.self, regionOf(node));
  const title = heading('Nodes', `${healthy.length} of ${nodes.length} healthy`);
  const isMany = nodes.length > MANY;
  const rows =
    isMany && !listsAll && healthy.length > 0
      ? [...others.map(row), summaryOf(healthy)]
      : [...others, ...healthy].map(row);
  const toggle = h('button', { type: 'button' }, listsAll ? 'List fewer' : `List all ${nodes.length} nodes`);
  fill('nodes', title, table('Nodes', COLUMNS, rows), isMany ? [mapOf(nodes, others, regionOf), toggle] : undefined);
}

/** A change in progress that needs no action. @param {NodeView} node */
function changeOf({ ring, isRebuilding, contact }) {
  if (ring !== 'member') return ring;
  if (isRebuilding) return 'rebuilding';
  return contact === 'reports' ? undefined : 'no report';
}

/**
 * A node that does not report keeps its last memory and disk usage, which may explain a crash.
 *
 * @param {NodeView} node
 * @param {Problem | undefined} problem
 * @param {boolean} isSelf
 * @param {string | undefined} region Undefined in a cluster with one region.
 * @returns {Row}
 */
function rowOf(node, problem, isSelf, region) {
  const { name, client, zone, version, health, reportAgeMs } = node;
  const change = changeOf(node);
  const condition =
    problem === undefined
      ? state(change === undefined ? 'ok' : 'change', change ?? 'healthy')
      : state(node.contact === 'down' ? 'bad' : problem.level, problem.badge);
  const isOld = !isReporting(node);
  const age = isOld && reportAgeMs !== undefined ? second(`last report ${span(reportAgeMs)} ago`) : undefined;
  const now = isOld ? undefined : health;
  return {
    isOld,
    cells: [
      [
        h('b', { title: `zone ${zone}` }, name),
        isSelf ? h('span', { class: 'soft' }, ' this page') : undefined,
        second(`${client.host}:${client.port}`),
        region === undefined ? undefined : second(`region ${region}`),
      ],
      [condition, age, now?.archive && second(`archive lag ${span(now.archive.lagMs)}`)],
      now?.load === undefined ? UNKNOWN : gauge(busyShare(node), `${rate(now.load.commandsPerSecond)}/s`),
      gauge(memoryShare(node), health && usage(health.memory)),
      gauge(diskShare(node), health?.disk && usage(health.disk)),
      ifKnown(now?.clockOffsetMs, offset),
      version ?? UNKNOWN,
      ifKnown(now?.upForMs, span),
    ],
  };
}

/** @param {number | undefined} share @param {string | undefined} note */
function gauge(share, note) {
  if (share === undefined) return UNKNOWN;
  const bar = h('progress', { value: share, 'aria-hidden': 'true' });
  return [h('span', { class: 'gauge' }, bar, bold(percent(share))), second(note)];
}

/** @param {{ usedBytes: number, totalBytes: number }} usage */
const usage = ({ usedBytes, totalBytes }) => `${bytes(usedBytes)} of ${bytes(totalBytes)}`;

/** @param {number} ms */
const offset = ms => `${ms >= 0.5 ? '+' : ms <= -0.5 ? '−' : ''}${count(Math.abs(ms))}\u00a0ms`;

/** @param {readonly NodeView[]} nodes @returns {Row} */
function summaryOf(nodes) {
  /** @param {Measure} measure @param {(value: number) => string} format */
  const range = (measure, format) => {
    const measured = ranked(nodes, measure);
    const [least, most] = [measured.at(0), measured.at(-1)];
    if (least === undefined || most === undefined) return UNKNOWN;
    const [from, to] = [format(least.value), format(most.value)];
    return from === to ? to : [`${from} to ${to}`, second(`max: ${most.item.name}`)];
  };
  return {
    cells: [
      bold(`${nodes.length} nodes`),
      state('ok', 'healthy'),
      ...[busyShare, memoryShare, diskShare].map(measure => range(measure, percent)),
      range(({ health }) => health?.clockOffsetMs, offset),
      [...new Set(nodes.map(({ version }) => version ?? UNKNOWN))].join(', '),
      range(({ health }) => health?.upForMs, span),
    ],
  };
}

/**
 * Decorative: the table has the same data.
 *
 * @param {readonly NodeView[]} nodes
 * @param {readonly NodeView[]} marked
 * @param {(node: NodeView) => string | undefined} regionOf
 */
function mapOf(nodes, marked, regionOf) {
  /** @param {NodeView} node */
  const tile = node => {
    const heat = isReporting(node) ? Math.round((busyShare(node) ?? 0) * 3) : 0;
    return h('li', { 'data-heat': heat, class: marked.includes(node) ? 'trouble' : undefined }, node.name);
  };
  /** @param {NodeView} node */
  const labelOf = node => [regionOf(node), `zone ${node.zone}`].filter(Boolean).join(', ');
  const zones = [...Map.groupBy(nodes, labelOf)].map(([label, members]) => [
    h('p', { class: 'soft' }, label),
    h('ul', {}, members.map(tile)),
  ]);
  const legend = h('p', { class: 'soft' }, 'The stronger the colour, the busier the node.');
  return h('div', { class: 'map', 'aria-hidden': 'true' }, zones, h('span'), legend);
}
