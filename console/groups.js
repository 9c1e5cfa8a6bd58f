// The Raft groups. A leader's name alone is misleading, so each voter's state is shown too.

/** @import { GroupView, Overview, VoterView } from '../src/node/reporting/views.ts' */
import { fill, h } from './dom.js';
import { count } from './format.js';
import { bold, heading, second, state, table } from './widgets.js';

/** Reports are taken at different times, so under load a voter always appears to lag a little. */
const FAR_BEHIND = 1_000;

const COLUMNS = [{ title: 'Group', isPlain: true }, { title: 'Leader' }, { title: 'Voters' }];
const TROUBLES = { down: 'is down', lost: 'has no log', refusing: 'cannot write', failed: 'has halted' };

/** @param {Overview} overview */
export function showGroups({ cluster }) {
  fill('groups', heading('Raft groups'), table('Raft groups', COLUMNS, cluster.groups.map(rowOf)));
}

/** @param {GroupView} group */
function rowOf({ db, shard, term, leader, voters }) {
  return {
    cells: [
      [
        bold(db === undefined ? 'Ring' : `Database\u00a0${db}`),
        second(shard === undefined ? `term ${term}` : `shard ${shard}, term ${term}`),
      ],
      leader ?? state('bad', 'none'),
      h('div', { class: 'voters' }, voters.map(voterOf)),
    ],
  };
}

/** @param {VoterView} voter */
function voterOf({ node, state: condition, behind }) {
  if (condition !== 'votes') return state('bad', `${node} ${TROUBLES[condition]}`);
  if (behind === undefined) return state('change', `${node} does not report`);
  return behind < FAR_BEHIND ? state('ok', node) : state('warn', `${node} is ${count(behind)} entries behind`);
}
