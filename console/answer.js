// The top of the page: whether the cluster is healthy, and what to do if not.

/** @import { Diagnosis, Level, Problem, Step } from '../src/node/reporting/views.ts' */
import { byId, fill, h } from './dom.js';
import { counted, span } from './format.js';
import { commandBlock, icon } from './widgets.js';

const TABS = {
  ok: { sign: '', colour: '1d7a4c' },
  warn: { sign: '▲ ', colour: 'd48806' },
  bad: { sign: '✕ ', colour: 'c4281c' },
};

/** @param {Omit<Diagnosis, 'ifSilent'>} diagnosis */
export function showAnswer({ level, headline, advice, problems }) {
  const more = problems.length > 1 ? ` ${counted(problems.length, 'problem')} below.` : '';
  fill('answer', h('h1', {}, icon(level), headline), h('p', {}, advice, more));
  fill('problems', problems.map(boxOf));
  showTab(level, headline);
}

/** @param {Level | undefined} level @param {string} headline */
export function showTab(level, headline) {
  const { sign, colour } = level === undefined ? { sign: '', colour: '0b6e72' } : TABS[level];
  const dot = `<circle cx='8' cy='8' r='7' fill='%23${colour}'/>`;
  document.title = `${sign}${headline} – Coterie`;
  byId('favicon').setAttribute(
    'href',
    `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'>${dot}</svg>`,
  );
}

/** @param {Problem} problem */
function boxOf({ level, title, noticedAgoMs, affected, steps }) {
  const since =
    noticedAgoMs === undefined ? undefined : h('span', { class: 'soft' }, `noticed ${span(noticedAgoMs)} ago`);
  const lines = [{ label: 'Affected', text: affected }, ...steps].map(lineOf);
  return h('article', { class: `problem ${level}-page` }, h('h2', {}, h('span', {}, title), since), h('dl', {}, lines));
}

/** @param {Step} step */
function lineOf({ label, text, command }) {
  return h('div', {}, h('dt', {}, label), h('dd', {}, h('p', {}, text), command && commandBlock(command)));
}
