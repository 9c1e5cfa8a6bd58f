import { describe, expect, it } from 'vitest';
import { CrdtNodes, plain } from './crdt/crdt-nodes.ts';

/** More than any of the commands reads the wall clock. */
const MAX_READINGS = 24;

/**
 * Runs a command on a key that expires at the first reading of the wall clock, then on one that expires at the second,
 * and so on.
 *
 * @returns each distinct outcome: the reply, then the key's value and whether it has a TTL.
 */
function outcomesOf(nodes: CrdtNodes, db: number, [create, command, read]: readonly string[]): readonly string[] {
  const client = nodes.at('n1', db);
  const outcomes = new Set<string>();
  for (let readings = 0; readings < MAX_READINGS; readings++) {
    const call = (line: string): string => plain(client.call(line.replace('KEY', `k${readings}`)));
    call(create!);
    nodes.advance(20);
    call('PEXPIRE KEY 1');
    let left = readings;
    nodes.onWallClock = () => {
      if (left-- === 0) nodes.nowMs++;
    };
    const reply = call(command!);
    nodes.onWallClock = undefined;
    nodes.advance(20);
    const ttl = Number(call('TTL KEY').slice(1));
    outcomes.add(ttl === -2 ? `${reply}, gone` : `${reply}, ${call(read!)} ${ttl < 0 ? 'for ever' : 'expiring'}`);
    call('DEL KEY');
  }
  return [...outcomes].sort();
}

describe.each([0, 1, 2])('A key of database %i that expires while a command runs', db => {
  it.for([
    { lines: ['INCRBY KEY 5', 'INCR KEY', 'GET KEY'], outcomes: [':1, 1 for ever', ':6, gone'] },
    { lines: ['SET KEY 5', 'INCR KEY', 'GET KEY'], outcomes: [':1, 1 for ever', ':6, gone'] },
    { lines: ['SET KEY 5', 'EXPIRE KEY 900', 'GET KEY'], outcomes: [':0, gone', ':1, 5 expiring'] },
    { lines: ['HSET KEY f 5', 'HINCRBY KEY f 1', 'HGET KEY f'], outcomes: [':1, 1 for ever', ':6, gone'] },
    { lines: ['HSET KEY f 5', 'EXPIRE KEY 900', 'HGET KEY f'], outcomes: [':0, gone', ':1, 5 expiring'] },
    { lines: ['HSET KEY f 5', 'PERSIST KEY', 'HGET KEY f'], outcomes: [':0, gone', ':1, 5 for ever'] },
  ])('expires either before or after $lines.1, following $lines.0', ({ lines, outcomes }) => {
    expect(outcomesOf(new CrdtNodes(db === 1 ? 3 : 1), db, lines)).toEqual(outcomes);
  });
});
