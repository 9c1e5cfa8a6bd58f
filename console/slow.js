// The latest slow commands of all nodes.

/** @import { Overview, SlowView } from '../src/node/reporting/views.ts' */
import { fill, h } from './dom.js';
import { latency, span } from './format.js';
import { heading, userText } from './widgets.js';

/** @param {Overview} overview */
export function showSlow({ slow, slowerThanMicros }) {
  const title = heading('Slow commands', slowerThanMicros < 0 ? 'disabled' : `${latency(slowerThanMicros)} or more`);
  if (slow?.length) return fill('slow', title, h('ol', {}, slow.map(itemOf)));
  fill(
    'slow',
    title,
    h(
      'p',
      { class: 'rule soft' },
      slow === undefined ? 'This user may not run SLOWLOG GET in all databases.' : 'None.',
    ),
  );
}

/** @param {SlowView} command */
function itemOf({ agoMs, micros, call, clientName, address, node }) {
  const client = clientName === '' ? address : `${clientName}, ${address}`;
  const origin = h('span', { class: 'soft' }, `${span(agoMs)} ago from ${client}, via ${node}`);
  return h('li', {}, h('b', { class: 'number' }, latency(micros)), userText(call), origin);
}
