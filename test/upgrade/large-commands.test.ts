import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { LUA_MODULE } from '../../src/io/package/lua-module.ts';
import type { StateMachine } from '../../src/strong/machine/state-machine.ts';
import { times } from '../commands/modules/module-replica.ts';
import { requestOf, testMachine } from '../strong/test-machine.ts';
import { extractRelease } from './old-program.ts';

const OLD_PROGRAM = extractRelease('0.6.0');

/** More than one block of a `CompactList`. */
const COUNT = 1_100;

const DOCUMENT = JSON.stringify(
  times(COUNT, i => ({ n: i % 2 ? i : i / 8, s: `${i}`, b: i % 3 === 0, a: times(i % 3, n => ({ n })) })),
);
const PATHS = ['$[*]', '$..*', '$[::-1].*', '$[*,*]..n', '..a', '$[?(@.n>9)].a', '$[2].a[?($[-3:].s==$[*].n)]'];
const JSON_COMMANDS = [
  ...['GET', 'RESP', 'TYPE', 'OBJKEYS', 'DEL', 'CLEAR', 'TOGGLE', 'ARRPOP'].map(name => `${name} k PATH`),
  'SET k PATH [0]',
  'MSET k $[0] 1 k PATH 2',
  'MERGE k PATH {"n":null,"a":{"x":1},"y":2}',
  'NUMMULTBY k PATH -3',
  'STRAPPEND k PATH "x"',
  'ARRINSERT k PATH 0 1 2',
  'ARRTRIM k PATH 1 1',
];

const OTHER_COMMANDS = [
  ...['y', 'z'].map((key, offset) => `ZADD ${key} ${times(COUNT, i => `${i % 7} ${i + 500 * offset}`).join(' ')}`),
  'ZUNION 2 y z WITHSCORES',
  'ZUNIONSTORE to 3 y z y',
  'ZDIFF 6 y z none none none none',
  `ZPOPMAX to ${COUNT}`,
  `RPUSH list${' x'.repeat(COUNT)}`,
  'LPOS list x COUNT 0',
  ...times(COUNT, i => [`XADD s ${i + 1} f v`, `XGROUP CREATE s ${i} 0`, `XREADGROUP GROUP 0 ${i} STREAMS s >`]).flat(),
  'XPENDING s 0',
  `XPENDING s 0 - + ${COUNT}`,
  `XAUTOCLAIM s 0 c 0 0 COUNT ${COUNT}`,
  'XREADGROUP GROUP 0 d CLAIM 0 STREAMS s >',
  'XDELEX s DELREF IDS 2 1 2',
  'XINFO STREAM s FULL COUNT 0',
  'DUMP s',
  ['EVAL', "local t = {} for i = 1, 30000 do t[i] = {a = i, b = {'x', {}}} end return cjson.encode(t)", '0'],
];

/** The reply to an entry of version 5, and all that a script's steps and the end of an entry depend on. */
function outcomeOf(machine: StateMachine, line: string | readonly string[], protocol: 2 | 3): object {
  const { shared } = machine.databases;
  const requests = [{ ...requestOf(line), protocol }];
  let replies = machine.apply({ version: 5, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0, requests }, true);
  while (replies === undefined) replies = machine.resume();
  return {
    reply: replies[0]!.toString('latin1'),
    // In 0.6.0, the keys are the executor.
    slices: (machine.executor ?? machine.keysAt(0)).slices,
    visited: shared.work.visited,
    digest: shared.digest,
  };
}

describe('commands on many elements', () => {
  it('have the results and the costs of 0.6.0 in its entries', async () => {
    const old = await import(join(dirname(OLD_PROGRAM), 'keyspaces/strong/state-machine.ts'));
    const [former, current] = [
      new old.StateMachine(new Actors(), [1, 2], { firstDb: 0, lua: LUA_MODULE }),
      testMachine(),
    ];
    const json = PATHS.flatMap(path =>
      JSON_COMMANDS.flatMap(command => [`JSON.SET k $ ${DOCUMENT}`, `JSON.${command.replace('PATH', () => path)}`]),
    );
    for (const [i, line] of [...json, ...OTHER_COMMANDS].entries()) {
      const protocol = i % 4 < 2 ? 2 : 3;
      expect(outcomeOf(current, line, protocol), String(line).slice(0, 80)).toEqual(outcomeOf(former, line, protocol));
    }
  });
});
