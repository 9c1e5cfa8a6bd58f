import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';

const SCRIPT = `EVAL return{redis.call('incr',KEYS[1]),redis.call('pttl',KEYS[1])} 1 n#`;

/** Function calls per command, for pipelines as `count-calls.ts` takes them. The counts do not depend on the machine. */
const CALLS = {
  '16 SET s# v': 272,
  '16 GET s#': 263,
  '16 INCR n#': 290,
  '16 HSET h# f v': 363,
  '16 HGET h# f': 275,
  '16 LPUSH l# a b c': 535,
  '16 RPOP l#': 448,
  '16 ZADD z# 1 m': 312,
  '8 GET s#;SET s# v': 287,
  [`16 ${SCRIPT}`]: 781,
  '1 SET s# v': 448,
  '1 GET s#': 449,
};

it.for([
  { nodes: 1, clients: 50, calls: CALLS },
  { nodes: 1, clients: 1, calls: { '1 SET s# v': 1040, [`1 ${SCRIPT}`]: 1563 } },
  { nodes: 3, clients: 1, calls: { '1 SET s# v': 2466 } },
])(
  'A command makes the recorded function calls, within 5 %: $nodes nodes, $clients clients',
  SLOW,
  ({ nodes, clients, calls }) => {
    const args = [join(import.meta.dirname, 'count-calls.ts'), String(nodes), String(clients), ...Object.keys(calls)];
    const counts = String(execFileSync(process.execPath, args)).split('\n');
    const measured = Object.entries(calls).map(([pipeline, recorded], i) => {
      const count = Number(counts[i]);
      return [pipeline, Math.abs(count - recorded) <= 0.05 * recorded ? recorded : count];
    });
    expect(Object.fromEntries(measured)).toEqual(calls);
  },
);
