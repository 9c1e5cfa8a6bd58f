// Six headline figures that show which resource will run out first.

/** @import { Overview } from '../src/node/reporting/views.ts' */
/** @import { Measure } from './measures.js' */
import { fill, h } from './dom.js';
import { count, counted, ifKnown, latency, percent, rate } from './format.js';
import { busyShare, diskShare, isReporting, memoryShare, ranked } from './measures.js';

/** @param {Overview} overview */
export function showFigures({ cluster }) {
  const nodes = cluster.nodes.filter(isReporting);
  /** @param {Measure} measure */
  const total = measure => {
    const measured = ranked(nodes, measure);
    return measured.length === 0 ? undefined : measured.reduce((sum, { value }) => sum + value, 0);
  };
  /** @param {string} name @param {Measure} measure */
  const fullest = (name, measure) => {
    const most = ranked(nodes, measure).at(-1);
    return figure(name, ifKnown(most?.value, percent), most?.item.name);
  };
  const commands = total(({ health }) => health?.load?.commandsPerSecond);
  const clients = total(({ health }) => health?.clients);
  const slowest = ranked(cluster.keyspaces, ({ p99Micros }) => p99Micros).at(-1);
  fill(
    'figures',
    figure('Commands', ifKnown(commands, rate), 'per second'),
    figure('p99 latency', ifKnown(slowest?.value, latency), slowest && `db\u00a0${slowest.item.db}`),
    figure('Clients', ifKnown(clients, count), `on ${counted(nodes.length, 'node')}`),
    fullest('Busiest node', busyShare),
    fullest('Highest memory use', memoryShare),
    fullest('Highest disk use', diskShare),
  );
}

/** @param {string} name @param {string} value @param {string | undefined} note */
function figure(name, value, note) {
  return h('div', {}, h('dt', {}, name), h('dd', {}, value, ' ', h('small', {}, note)));
}
