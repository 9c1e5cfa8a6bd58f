// Components shared by several sections of the page.

/** @import { Level, ShellCommand, EscapedBytes } from '../src/node/reporting/views.ts' */
/** @import { Content } from './dom.js' */
import { h } from './dom.js';

/** @param {Level | 'change'} name */
export const icon = name => h('svg', { class: `icon ${name}`, 'aria-hidden': 'true' }, h('use', { href: `#${name}` }));

/** @param {Level | 'change'} name @param {Content} text */
export const state = (name, text) => h('span', { class: 'state' }, icon(name), text);

/** @param {Content} text */
export const bold = text => h('b', {}, text);

/** The second line of a cell. @param {Content} text */
export const second = text => h('span', { class: 'second' }, text);

/** @param {string} title @param {Content} [note] */
export const heading = (title, note) => h('header', {}, h('h2', {}, title), h('span', { class: 'soft' }, note));

/** A user's key or command, with escapes highlighted. @param {EscapedBytes} parts */
export function userText(parts) {
  const spans = parts.map((part, i) => (i % 2 === 0 ? part : h('i', { class: 'escape' }, part)));
  return h('code', {}, spans);
}

/**
 * @typedef {object} Column
 * @property {string} title
 * @property {boolean} [isNumber]
 * @property {boolean} [isPlain] Whether its cells need no title on a phone.
 */

/** @typedef {{ readonly cells: readonly Content[], readonly isOld?: boolean }} Row */

/**
 * On a phone the rows become blocks. The roles keep them a table for screen readers there.
 *
 * @param {string} label
 * @param {readonly Column[]} columns
 * @param {readonly Row[]} rows
 */
export function table(label, columns, rows) {
  /** @param {Column} column */
  const classOf = ({ isNumber }) => (isNumber ? 'number' : undefined);
  const head = columns.map(column => h('th', { role: 'columnheader', class: classOf(column) }, column.title));
  const body = rows.map(({ cells, isOld }) => {
    const line = columns.map((column, i) =>
      h(
        'td',
        { role: 'cell', class: classOf(column), 'data-label': column.isPlain ? undefined : column.title },
        cells[i],
      ),
    );
    return h('tr', { role: 'row', class: isOld ? 'old' : undefined }, line);
  });
  return h(
    'table',
    { class: 'rows', role: 'table', 'aria-label': label },
    h('thead', { role: 'rowgroup' }, h('tr', { role: 'row' }, head)),
    h('tbody', { role: 'rowgroup' }, body),
  );
}

/** Lines wrap between words where possible, not after a hyphen. @param {ShellCommand} command */
export function commandBlock({ where, line }) {
  const words = line.split(/( +)/).map((word, i) => (i % 2 === 0 ? h('span', {}, word) : word));
  const copy = h('button', { type: 'button', class: 'copy' }, 'Copy');
  return h('div', { class: 'command' }, h('div', {}, h('span', {}, where), h('code', {}, words)), copy);
}

/** Copies the command of a block if the click was on its button. @param {Event} click */
export async function copyCommand({ target }) {
  const code = target instanceof Element && target.closest('.copy')?.parentElement?.querySelector('code');
  if (!code) return;
  getSelection()?.selectAllChildren(code);
  // The Clipboard API is available only over HTTPS and on localhost.
  if (isSecureContext) await navigator.clipboard.writeText(code.textContent);
  else document.execCommand('copy');
  target.textContent = 'Copied';
}
