// Polls the overview and renders it, or the login form.

/** @import { Overview } from '../src/node/reporting/views.ts' */
/** @import { Answer } from './api.js' */
import { showAnswer, showTab } from './answer.js';
import { ask, hasLogin, useLogin } from './api.js';
import { byId, fieldOf, fill } from './dom.js';
import { showFigures } from './figures.js';
import { span } from './format.js';
import { showGroups } from './groups.js';
import { lookAtKey, showDatabases } from './key.js';
import { showKeyspaces } from './keyspaces.js';
import { showNodes, toggleAllNodes } from './nodes.js';
import { showRegions } from './regions.js';
import { showRing } from './ring.js';
import { showSlow } from './slow.js';
import { copyCommand } from './widgets.js';

const INTERVAL_MS = 2_000;
/** A hidden tab shows only its title and icon. */
const HIDDEN_INTERVAL_MS = 30_000;

/** @type {{ overview: Overview, atMs: number } | undefined} */
let last;
let timer = 0;
/** Responses to earlier requests are dropped. */
let requests = 0;

async function refresh() {
  clearTimeout(timer);
  const request = ++requests;
  /** @type {Answer<Overview>} */
  const answer = await ask('console/overview');
  if (request !== requests) return;
  setLoginShown(answer.kind === 'refused');
  if (answer.kind === 'refused') return askForLogin(answer.reason);
  timer = setTimeout(refresh, document.hidden ? HIDDEN_INTERVAL_MS : INTERVAL_MS);
  if (answer.kind === 'data') show(answer.data);
  else showSilence(answer.reason);
}

/** @param {boolean} isShown */
function setLoginShown(isShown) {
  byId('login').hidden = !isShown;
  byId('overview').hidden = byId('menu').hidden = isShown;
  byId('logout').hidden = isShown || !hasLogin();
}

/** @param {string} reason */
function askForLogin(reason) {
  // The next user may not have permission to see this key.
  if (last !== undefined) fill('found');
  last = undefined;
  showAge();
  showTab(undefined, 'Log in');
  fill('refusal', reason);
  byId('password').focus();
}

/** @param {Overview} overview */
function show(overview) {
  last = { overview, atMs: Date.now() };
  showAnswer(overview.diagnosis);
  for (const part of [
    showFigures,
    showRegions,
    showNodes,
    showKeyspaces,
    showRing,
    showGroups,
    showSlow,
    showDatabases,
  ])
    part(overview);
  byId('details').hidden = false;
  byId('details').classList.remove('stale');
  showAge();
}

/** @param {string} reason */
function showSilence(reason) {
  byId('details').hidden = last === undefined;
  byId('details').classList.add('stale');
  if (last === undefined)
    return showAnswer({ level: 'warn', headline: reason, advice: 'This page keeps retrying.', problems: [] });
  const { ifSilent } = last.overview.diagnosis;
  const advice = `Below is its last response, from ${new Date(last.atMs).toLocaleTimeString('en-GB')}.`;
  showAnswer({ ...ifSilent, advice, problems: [ifSilent] });
}

function showAge() {
  fill('age', last && `View from ${last.overview.cluster.self}, ${span(Date.now() - last.atMs)} ago`);
}

byId('login').addEventListener('submit', event => {
  event.preventDefault();
  useLogin(fieldOf('user').value, fieldOf('password').value);
  fieldOf('password').value = '';
  refresh();
});
byId('logout').addEventListener('click', () => location.reload());
byId('look').addEventListener('submit', event => {
  event.preventDefault();
  lookAtKey();
});
byId('nodes').addEventListener('click', ({ target }) => {
  if (target instanceof HTMLButtonElement && last !== undefined) toggleAllNodes(last.overview);
});
document.addEventListener('click', copyCommand);
document.addEventListener('visibilitychange', () => {
  if (!document.hidden && byId('login').hidden) refresh();
});
setInterval(showAge, 1_000);
refresh();
