import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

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
  '1 SET s# v': 472,
  '1 GET s#': 449,
};

it('A short command makes as many function calls as recorded here, within 5 %', () => {
  const script = join(import.meta.dirname, 'count-calls.ts');
  const counts = String(execFileSync(process.execPath, [script, ...Object.keys(CALLS)])).split('\n');
  const measured = Object.entries(CALLS).map(([pipeline, recorded], i) => {
    const calls = Number(counts[i]);
    return [pipeline, Math.abs(calls - recorded) <= 0.05 * recorded ? recorded : calls];
  });
  expect(Object.fromEntries(measured)).toEqual(CALLS);
});
