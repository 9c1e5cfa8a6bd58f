import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type LogVersion, NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { absolute } from '../../src/storage/records/deadline.ts';
import { REMOVE_EXPIRED_FIELDS } from '../../src/strong/machine/requests/internal-request.ts';
import { SnapshotInstaller } from '../../src/strong/member/snapshot/install-snapshot.ts';
import { SnapshotEncoder } from '../../src/strong/member/snapshot/snapshot.ts';
import { expiryOf, unixMsOf } from '../../src/types/dataset/deadline-times.ts';
import { applyOn, requestOf, testMachine } from './test-machine.ts';

const START_MS = 1_800_000_000_000;
const HOUR_MS = 3_600_000;
const AT_MS = START_MS + HOUR_MS;

/** A replica whose log time and wall clock move independently. */
class Replica {
  machine = testMachine();
  nowMs = START_MS;
  offsetMs = 0;
  readonly #version: LogVersion;

  constructor(version: LogVersion = NEWEST_VERSION) {
    this.#version = version;
  }

  /** Applies one entry. @returns the last reply, with spaces for its line breaks. */
  run(...lines: readonly (string | readonly string[])[]): string {
    const { nowMs, offsetMs } = this;
    const replies = applyOn(this.machine, lines.map(requestOf), { nowMs, offsetMs, version: this.#version });
    expect(replies.filter(reply => reply.startsWith('-'))).toEqual([]);
    return replies.at(-1)!.trim().replaceAll('\r\n', ' ');
  }

  /** Continues on a replica that has installed a snapshot of this one. */
  replace(): void {
    const snapshot = new SnapshotEncoder(1, this.machine.replica);
    this.machine = testMachine();
    const installer = new SnapshotInstaller(this.machine.replica, () => {});
    for (let offset = 0, isLast = false; !isLast;) {
      const chunk = snapshot.read(offset, 1 << 20)!;
      installer.add(chunk.data);
      offset += chunk.data.length;
      isLast = chunk.isLast;
    }
    while (!this.machine.open());
  }
}

/** Commands that give the key `k` a deadline in an hour: first as a Unix time, then as a TTL. */
const KEY_COMMANDS = [
  [`SET k v PXAT ${AT_MS}`, 'SET k v EX 3600'],
  [`SET k v;SET k w IFEQ v EXAT ${AT_MS / 1000}`, 'SET k v;SET k w IFEQ v EX 3600'],
  [`SET k v;GETEX k PXAT ${AT_MS}`, 'SET k v;GETEX k EX 3600'],
  [`RPUSH k v;PEXPIREAT k ${AT_MS}`, 'RPUSH k v;EXPIRE k 3600'],
  [`MSETEX 1 k v PXAT ${AT_MS}`, 'MSETEX 1 k v EX 3600'],
  [`INCREX k PXAT ${AT_MS}`, 'INCREX k EX 3600'],
  ...['SET k w KEEPTTL', 'APPEND k w', 'RENAME k j;RENAME j k', 'COPY k j;COPY j k REPLACE'].map(then => [
    `SET k v PXAT ${AT_MS};${then}`,
    `SET k v EX 3600;${then}`,
  ]),
  ...['SADD k w', 'RENAME k j;RENAME j k', 'COPY k j;COPY j k REPLACE'].map(then => [
    `SADD k v;PEXPIREAT k ${AT_MS};${then}`,
    `SADD k v;EXPIRE k 3600;${then}`,
  ]),
];

const FIELD_COMMANDS = [
  [`HSET k f 1;HPEXPIREAT k ${AT_MS} FIELDS 1 f`, 'HSET k f 1;HEXPIRE k 3600 FIELDS 1 f'],
  [`HSET k f 1;HGETEX k PXAT ${AT_MS} FIELDS 1 f`, 'HSET k f 1;HGETEX k EX 3600 FIELDS 1 f'],
  ...['HSETEX k KEEPTTL FIELDS 1 f 2', 'HINCRBY k f 1', 'COPY k j;COPY j k REPLACE'].map(then => [
    `HSETEX k PXAT ${AT_MS} FIELDS 1 f 1;${then}`,
    `HSETEX k EX 3600 FIELDS 1 f 1;${then}`,
  ]),
];

describe.each([
  { commands: KEY_COMMANDS, ask: 'PEXPIRETIME k', reply: (ms: number) => `:${ms}` },
  { commands: FIELD_COMMANDS, ask: 'HPEXPIRETIME k FIELDS 1 f', reply: (ms: number) => `*1 :${ms}` },
])('When the wall clocks step, by $ask', ({ commands, ask, reply }) => {
  it.each(commands.map(([lines]) => lines!))('%s keeps its Unix time', lines => {
    const replica = new Replica();
    replica.run(...lines.split(';'));
    for (const offsetMs of [-HOUR_MS, HOUR_MS - 1]) {
      replica.offsetMs = offsetMs;
      expect(replica.run(ask)).toBe(reply(AT_MS));
    }
    replica.offsetMs = HOUR_MS;
    expect(replica.run(ask)).toBe(reply(-2));
  });

  it.each(commands.map(([, lines]) => lines!))('%s keeps its TTL', lines => {
    const replica = new Replica();
    replica.run(...lines.split(';'));
    replica.offsetMs = 8 * HOUR_MS;
    expect(replica.run(ask)).toBe(reply(AT_MS + 8 * HOUR_MS));
  });
});

describe('An absolute deadline', () => {
  it.each(['v', '1'])('of RESTORE ABSTTL keeps its Unix time, for the value %s', value => {
    const replica = new Replica();
    replica.run(value === 'v' ? 'SET j v' : 'SADD j 1');
    const [dump] = applyOn(replica.machine, [requestOf('DUMP j')], { nowMs: START_MS });
    const payload = Buffer.from(dump!.slice(dump!.indexOf('\n') + 1, -2), 'latin1');
    const restore = [...['RESTORE', 'k', `${AT_MS}`].map(word => Buffer.from(word)), payload, Buffer.from('ABSTTL')];
    applyOn(replica.machine, [{ ...requestOf('RESTORE'), commands: [restore] }], { nowMs: START_MS });
    replica.offsetMs = HOUR_MS / 2;
    expect(replica.run('PEXPIRETIME k')).toBe(`:${AT_MS}`);
  });

  it('that has passed stays so when the clocks are set back, also after a snapshot', () => {
    const replica = new Replica();
    replica.run(`SET k v PXAT ${AT_MS}`);
    replica.offsetMs = 2 * HOUR_MS;
    expect(replica.run('EXISTS k')).toBe(':0');
    replica.offsetMs = 0;
    expect(replica.run('EXISTS k')).toBe(':0');
    replica.replace();
    expect(replica.run('EXISTS k')).toBe(':0');
  });

  it('that has passed is not in the future for a backup or a moving slot when the clocks are set back', () => {
    const time = { ms: START_MS, offsetMs: 0, highestUnixMs: AT_MS };
    expect(unixMsOf(absolute(AT_MS), time)).toBe(START_MS);
    expect(expiryOf(absolute(AT_MS), time)).toBe(absolute(START_MS));
    expect(unixMsOf(absolute(AT_MS + 1), time)).toBe(AT_MS + 1);
  });

  it('is still in the future if only a wrong clock has reached it', () => {
    const replica = new Replica();
    replica.offsetMs = 2 * HOUR_MS;
    replica.run('SET j v');
    replica.offsetMs = 0;
    expect(replica.run(`SET k v PXAT ${AT_MS}`, 'PEXPIRETIME k')).toBe(`:${AT_MS}`);
    replica.nowMs = AT_MS;
    expect(replica.run('EXISTS k')).toBe(':0');
  });

  it.each([2 ** 52 - 1, 2 ** 52, Number.MAX_SAFE_INTEGER])('can be %i', atMs => {
    expect(new Replica().run(`SET k v PXAT ${atMs}`, 'PEXPIRETIME k')).toBe(`:${atMs}`);
  });

  it.each([-1_000, 1_000])('can be the largest safe integer when the clocks step by %i ms', offsetMs => {
    const replica = new Replica();
    replica.offsetMs = -offsetMs;
    replica.run(`SET k v PXAT ${Number.MAX_SAFE_INTEGER}`);
    replica.offsetMs = offsetMs;
    replica.replace();
    expect(Number(replica.run('PEXPIRETIME k').slice(1))).toBeGreaterThan(Number.MAX_SAFE_INTEGER - 3_000);
  });

  it('is a TTL in the entries of 0.7.0', () => {
    const replica = new Replica(6);
    replica.run(`SET k v PXAT ${AT_MS}`);
    replica.offsetMs = 2 * HOUR_MS;
    expect(replica.run('PEXPIRETIME k')).toBe(`:${AT_MS + 2 * HOUR_MS}`);
  });
});

const step = fc.oneof(
  fc.record({ field: fc.nat(11), inMs: fc.integer({ min: 1, max: 60 }), isAbsolute: fc.boolean() }),
  fc.record({ elapsedMs: fc.nat(15), stepMs: fc.nat(15) }),
  fc.constantFrom('remove', 'snapshot'),
);

it.each([1, 5_000])('Fields of %i bytes with both kinds of deadline expire as in a model', async bytes => {
  const property = fc.property(fc.array(step, { maxLength: 40, size: 'max' }), steps => {
    const replica = new Replica();
    const model = new Map<string, () => boolean>([['kept', () => true]]);
    replica.run(`HSET k kept ${'x'.repeat(bytes)}`);
    for (const each of steps) {
      if (each === 'snapshot') replica.replace();
      else if (each === 'remove') replica.run([REMOVE_EXPIRED_FIELDS, 'k']);
      else if ('field' in each) {
        const clock = (): number => replica.nowMs + (each.isAbsolute ? replica.offsetMs : 0);
        const endMs = clock() + each.inMs;
        replica.run(`HSETEX k ${each.isAbsolute ? `PXAT ${endMs}` : `PX ${each.inMs}`} FIELDS 1 f${each.field} v`);
        model.set(`f${each.field}`, () => clock() < endMs);
      } else {
        replica.nowMs += each.elapsedMs;
        replica.offsetMs += each.stepMs;
      }
      const live = [...model].filter(([, isLive]) => isLive()).map(([field]) => field);
      const fieldsOf = (line: string) =>
        replica
          .run(line)
          .match(/kept|f\d+/g)!
          .sort();
      expect([fieldsOf('HKEYS k'), fieldsOf('HRANDFIELD k 100')]).toEqual([live.sort(), live]);
      expect(replica.run('HLEN k')).toBe(`:${live.length}`);
    }
  });
  await fc.assert(property, { numRuns: 30 });
});
