// One key on all its replicas.

/** @import { KeyView, Overview, ReplicaView } from '../src/node/reporting/views.ts' */
/** @import { Answer } from './api.js' */
import { ask } from './api.js';
import { fieldOf, fill, h } from './dom.js';
import { bytes, counted, span } from './format.js';
import { bold, commandBlock, icon, second, state, table, userText } from './widgets.js';

const COLUMNS = [
  { title: 'Node', isPlain: true },
  { title: 'Version', isPlain: true },
  { title: 'Holds' },
  { title: 'Written' },
  { title: 'Expires', isNumber: true },
];
const LEVELS = /** @type {const} */ ({ newest: 'ok', older: 'warn', differs: 'warn', 'no answer': 'bad' });

/** Responses to earlier requests are dropped. */
let requests = 0;

/** @param {Overview} overview */
export function showDatabases({ cluster }) {
  const options = cluster.keyspaces.flatMap(({ db, lastDb, name }) =>
    Array.from({ length: lastDb - db + 1 }, (_, i) => h('option', { value: db + i }, `${db + i} ${name}`)),
  );
  fill('look-db', options);
}

export async function lookAtKey() {
  const request = ++requests;
  const query = new URLSearchParams({ db: fieldOf('look-db').value, key: fieldOf('look-key').value });
  /** @type {Answer<KeyView>} */
  const answer = await ask(`console/key?${query}`);
  if (request !== requests) return;
  if (answer.kind !== 'data') return fill('found', h('p', { class: 'verdict' }, icon('bad'), answer.reason));
  const { key, slot, level, verdict, replicas, command } = answer.data;
  const time = new Date().toLocaleTimeString('en-GB');
  fill(
    'found',
    h('p', { class: 'key' }, userText(key), h('span', { class: 'soft' }, ` in slot ${slot}, at ${time}`)),
    h('p', { class: 'verdict' }, icon(level), verdict),
    table('Replicas', COLUMNS, replicas.map(rowOf)),
    commandBlock(command),
  );
}

/** @param {ReplicaView} replica */
function rowOf(replica) {
  const { node, standing, isRebuilding, hintedBy, dot, writtenAgoMs, expiresInMs, holds } = replica;
  const notes = [...(isRebuilding ? ['is rebuilding'] : []), ...hintedBy.map(name => `${name} has a hint for it`)];
  const written = writtenAgoMs === undefined ? dot : h('span', { title: dot }, `${span(writtenAgoMs)} ago`);
  const expiry = expiresInMs === undefined ? 'never' : `in ${span(expiresInMs)}`;
  return {
    cells: [
      bold(node),
      [state(LEVELS[standing], standing), notes.map(second)],
      contentOf(replica),
      written,
      holds === 'value' ? expiry : undefined,
    ],
  };
}

/** @param {ReplicaView} replica */
function contentOf({ holds, type = 'string', bytes: size, elements }) {
  if (holds !== 'value') return holds && { tombstone: 'a tombstone', absent: 'nothing' }[holds];
  return `${type}, ${elements === undefined ? bytes(size ?? 0) : counted(elements, 'element')}`;
}
