import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { elements, textOf } from '../compatibility/replies.ts';
import { testMachine } from './test-machine.ts';

type Scores = ReadonlyMap<string, number>;

/** A replica, and how many event-loop iterations its last command took. */
class Replica {
  turns = 0;
  readonly #machine = testMachine();

  run(...args: readonly (string | number)[]): string {
    const commands = [args.map(argument => Buffer.from(String(argument)))];
    const requests = [{ protocol: 2, isRead: false, commands, watched: undefined }] as const;
    const batch = { version: NEWEST_VERSION, time: { ms: 1_000, offsetMs: 0 }, limitBytes: 0, requests };
    let replies = this.#machine.apply(batch, true);
    for (this.turns = 1; replies === undefined; this.turns++) replies = this.#machine.resume();
    return Buffer.concat(replies).toString('latin1');
  }

  list(...args: readonly (string | number)[]): readonly string[] {
    return elements(this.run(...args)).map(textOf);
  }
}

const random = new SeededRandom(1);

function randomScores(count: number, from: number): Scores {
  return new Map(Array.from({ length: count }, (_, i) => [`m${from + i}`, random.uint32() % 500]));
}

/** Members and scores in order. */
function ranking(scores: Scores): readonly string[] {
  const isBefore = ([a, x]: [string, number], [b, y]: [string, number]): number => x - y || (a < b ? -1 : 1);
  return [...scores].toSorted(isBefore).flatMap(([member, score]) => [member, `${score}`]);
}

function withBoth(a: Scores, b: Scores): Scores {
  const all = new Map(a);
  for (const [member, score] of b) all.set(member, (all.get(member) ?? 0) + score);
  return all;
}

describe('Sorted sets of several thousand members', () => {
  const a = randomScores(4_000, 0);
  const b = randomScores(3_500, 2_000);
  const replica = new Replica();
  for (const [key, scores] of Object.entries({ a, b }))
    expect(replica.run('ZADD', key, ...[...scores].flatMap(([member, score]) => [score, member]))).toBe(
      `:${scores.size}\r\n`,
    );

  it('are united, intersected and subtracted in time slices', () => {
    expect(replica.list('ZUNION', 2, 'a', 'b', 'WITHSCORES')).toEqual(ranking(withBoth(a, b)));
    expect(replica.turns).toBeGreaterThan(20);
    const common = new Map([...withBoth(a, b)].filter(([member]) => a.has(member) && b.has(member)));
    expect(replica.list('ZINTER', 2, 'a', 'b', 'WITHSCORES')).toEqual(ranking(common));
    expect(replica.run('ZINTERCARD', 2, 'a', 'b')).toBe(`:${common.size}\r\n`);
    expect(replica.run('ZINTERCARD', 2, 'a', 'b', 'LIMIT', 10)).toBe(':10\r\n');
    const rest = ranking(new Map([...a].filter(([member]) => !b.has(member))));
    expect(replica.list('ZDIFF', 2, 'a', 'b', 'WITHSCORES')).toEqual(rest);
    // This many small sets are read only once.
    const few = Array.from({ length: 50 }, () => 'few');
    replica.run('ZADD', 'few', 1, 'm0', 1, 'm1', 1, 'none');
    const others = ranking(new Map([...a].filter(([member]) => member !== 'm0' && member !== 'm1')));
    expect(replica.list('ZDIFF', 51, 'a', ...few, 'WITHSCORES')).toEqual(others);
  });

  it('are returned, stored and removed in time slices', () => {
    const ranked = ranking(a);
    const members = ranked.filter((_, i) => i % 2 === 0);
    expect(replica.list('ZRANGE', 'a', 0, -1, 'WITHSCORES')).toEqual(ranked);
    expect(replica.turns).toBe(4);
    expect(replica.list('ZREVRANGE', 'a', 10, -10)).toEqual(members.toReversed().slice(10, -9));
    expect(replica.run('ZRANGESTORE', 'copy', 'a', 100, 3_199)).toBe(':3100\r\n');
    expect(replica.list('ZPOPMAX', 'copy', 1_500)).toEqual(
      members
        .slice(1_700, 3_200)
        .toReversed()
        .flatMap(member => [member, `${a.get(member)}`]),
    );
    expect(replica.run('ZREMRANGEBYRANK', 'copy', 1, 1_400)).toBe(':1400\r\n');
    expect(replica.list('ZRANGE', 'copy', 0, -1)).toEqual([members[100], ...members.slice(1_501, 1_700)]);
    const zeros = [...a.values()].filter(score => score === 0).length;
    expect(replica.run('ZCOUNT', 'a', '-0', '-0')).toBe(`:${zeros}\r\n`);
    expect(new Set(replica.list('ZRANDMEMBER', 'a', 3_900)).size).toBe(3_900);
  });
});
