// @module-tag heavy
import { describe, expect, it } from 'vitest';
import type { RegisteredCommand } from '../../src/commands/core/registered-command.ts';
import { randomElement } from '../../src/lib/random.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { MAX_KEY_BYTES } from '../../src/protocol/redis/key-limits.ts';
import type { StrongKeyspace } from '../../src/strong/keyspace/strong-keyspace.ts';
import { EVENTUAL, MIRROR, QUORUM } from '../dynamo/test-network.ts';
import { executeAlone } from '../node/execute-alone.ts';
import { type Client, LinkedNodes } from '../node/linked-nodes.ts';
import { seedRange } from '../sim/seed-range.ts';
import { STRONG } from '../strong/strong-nodes.ts';
import { isLong, SLOW } from '../support/long.ts';
import { plant } from '../support/plant.ts';
import { type Call, COMMANDS, callOf, describeCall, ENDLESS, ExtremeCalls, LIBRARY, SET_UP } from './extreme-calls.ts';

/**
 * V8 throws at a string of 512 MiB, and takes seconds for one that is nearly as long. Such arguments would make this
 * test slow, so it reports any code that converts a whole argument of this size, which no key or name can have.
 */
const HUGE_BYTES = MAX_KEY_BYTES + 1_024;

/** Lets `SETRANGE` at a large offset fail, instead of allocating. */
const MAX_MEMORY_BYTES = 64 << 20;

const IN_SCRIPT = callOf(['EVAL', 'return redis.pcall(unpack(ARGV))', '0']);

/** The strings and errors of scripts, which the memory of Lua limits. */
const FROM_LUA = /^src\/scripting\/lua\/|\/encoded-reply\.ts/;
/** With shards, this reply is also decoded outside `src/scripting/lua`. It quotes the invalid token, within Lua's memory limit. */
const COMPILE_ERROR = '-ERR Error compiling ';
/** Search takes commands and documents of up to 16 MiB. `test/search/queries.test.ts` checks these limits. */
const FROM_SEARCH = /^src\/search\//;
/** Their callers are reported instead. */
const HELPERS = /\/(?:key-limits|counter-crdt|errors|arguments)\.ts/;

/** Makes a node show commands, keys and channels to others, and check them against a user's patterns. */
const OBSERVERS = [
  'CONFIG SET notify-keyspace-events KEA slowlog-log-slower-than 0',
  'ACL SETUSER limited on nopass ~?* &?* +@all',
];
const CONNECTIONS = [[], [], ['AUTH limited x'], ['HELLO 3', 'CLIENT TRACKING ON']];

/** Beyond `busy-reply-threshold`. */
const TIMEOUT_MS = 6_000;

/** Three nodes with all kinds of keyspace, and what calls have done to them. */
class Trial {
  /** The first call that has caused each fault. */
  readonly faults = new Map<string, string>();
  readonly #nodes: LinkedNodes;
  readonly #monitor: Client;
  readonly #random: SeededRandom;
  readonly #calls: ExtremeCalls;
  #call: Call = [];

  /** With an even seed, the strong keyspace has shards. */
  constructor(seed: number) {
    const keyspaces = [EVENTUAL, QUORUM, MIRROR, { ...STRONG, lastDb: STRONG.db + 1, shards: 2 - (seed % 2) }];
    this.#nodes = new LinkedNodes({
      keyspaces: keyspaces.map(each => ({ ...each, maxMemoryBytes: MAX_MEMORY_BYTES })),
    });
    for (const name of this.#nodes.nodes.keys()) this.#nodes.client(name, ...OBSERVERS);
    this.#monitor = this.#nodes.client('n1', 'MONITOR');
    this.#random = new SeededRandom(seed);
    this.#calls = new ExtremeCalls(this.#random, HUGE_BYTES);
    this.#watchConversions();
  }

  #watchConversions(): void {
    const convert = Buffer.prototype.toString;
    const report = (fault: string): void => this.#report(fault);
    function watched(this: Buffer, encoding?: BufferEncoding, start = 0, end = this.length): string {
      // An end beyond the buffer is a fixed limit.
      const isWhole = end - start > MAX_KEY_BYTES && end <= this.length;
      const callers = isWhole && !this.includes(COMPILE_ERROR) ? callersOf(new Error()) : [];
      if (callers.length > 0 && !callers.some(caller => FROM_LUA.test(caller) || FROM_SEARCH.test(caller)))
        report(`${callers.find(caller => !HELPERS.test(caller))} converts a whole argument to a string`);
      return convert.call(this, encoding, start, end);
    }
    plant(Buffer.prototype, 'toString', { value: watched, writable: true });
  }

  #report(fault: string): void {
    if (!this.faults.has(fault)) this.faults.set(fault, describeCall(this.#call));
  }

  /** Sends each call to the strong keyspace, alone, in a transaction or in a script, and to one of the others. */
  run(command: RegisteredCommand, count: number): void {
    const other = this.#pick([EVENTUAL, QUORUM, MIRROR]).db;
    const hasOther = command.usesKeyspace && (command.isOnFields || command.definition.scope !== 'dataset');
    const [multi, exec] = [callOf(['MULTI']), callOf(['EXEC'])];
    if (command.usesKeyspace) for (const db of [STRONG.db, other]) this.#send(db, SET_UP);
    if (command.definition.scope === 'scripts')
      this.#send(STRONG.db, [callOf(['FUNCTION', 'LOAD', 'REPLACE', LIBRARY])]);
    for (const call of this.#calls.of(command, count)) {
      this.#call = call;
      const mayNest = command.isReplicable && !command.isNoScript;
      const ways = [[call], ...(mayNest ? [[multi, call, exec], [[...IN_SCRIPT, ...call]]] : [])];
      this.#send(STRONG.db, this.#pick(ways));
      if (hasOther) this.#send(other, [call]);
    }
  }

  #send(db: number, calls: readonly Call[]): void {
    const name = this.#pick([...this.#nodes.nodes.keys()]);
    const client = this.#nodes.client(name, `SELECT ${db}`, ...this.#pick(CONNECTIONS));
    // Otherwise no time passes while a script runs.
    this.#nodes.areSlow = calls[0]!.includes(ENDLESS);
    for (const call of calls) {
      if (this.#completes(client, call)) continue;
      this.#nodes.client(name, `SELECT ${db}`, 'SCRIPT KILL');
      if (!this.#completes(client)) this.#report(`${call[0]} hangs, even after SCRIPT KILL`);
      this.#nodes.areSlow = false;
      this.#completes(client);
    }
    for (const { session } of [client, this.#monitor]) {
      session.sendMessages(Number.POSITIVE_INFINITY);
      session.output.takeSegments();
      session.output.recycle();
    }
    this.#nodes.nodes.get(name)!.clients.close(client.id);
  }

  /** Starts the call, if any. @returns whether the client gets its replies in time, or blocks. */
  #completes({ session }: Client, call?: Call): boolean {
    let hasBegun = call === undefined;
    for (let ms = 0; ms < TIMEOUT_MS; ms += 20) {
      hasBegun ||= executeAlone(session, call!);
      this.#nodes.settle();
      session.resume();
      const mayWait = session.connection.blocked !== undefined || session.connection.lastCommand.startsWith('wait');
      if (hasBegun && (!session.isWaiting || mayWait)) return true;
      this.#nodes.advance(20);
    }
    return false;
  }

  expectEqualReplicas(): void {
    const nodes = this.#nodes;
    nodes.areSlow = false;
    nodes.advance(2_000);
    for (const { db } of [EVENTUAL, QUORUM, MIRROR])
      expect(nodes.client('n1').call(`COTERIE CONVERGED ${db}`)).toBe(':0');
    const digests = [...nodes.nodes.values()].map(({ cluster }) => {
      const { shards } = cluster!.databases.get(STRONG.db) as StrongKeyspace;
      return shards.all.map(({ group }) => group.machine.replica.header.digest).join();
    });
    expect(new Set(digests).size).toBe(1);
    expect(nodes.client('n1', `SELECT ${STRONG.db}`).call('SET alive yes')).toBe('+OK');
  }

  #pick<T>(items: readonly T[]): T {
    return randomElement(this.#random, items)!;
  }
}

/** The project's frames of the stack, as `src/file.ts:line`. Empty if the test itself is the caller. */
function callersOf({ stack }: Error): readonly string[] {
  const frames = stack!
    .split('\n')
    .slice(2)
    .filter(frame => frame.includes('file:') || frame.includes('/test/'));
  return frames[0]?.includes('/test/') ? [] : frames.flatMap(frame => /\/(src\/[\w/.-]+:\d+)/.exec(frame)?.[1] ?? []);
}

/** An exception in a node fails the test by itself. */
function expectNoFault(commands: readonly RegisteredCommand[], seed: number): void {
  const trial = new Trial(seed);
  for (const command of commands) trial.run(command, isLong ? 30 : 2);
  expect(Array.from(trial.faults, ([fault, call]) => `${fault}: ${call}`)).toEqual([]);
  trial.expectEqualReplicas();
}

describe('Extreme arguments cause no exception, hang or divergence', () => {
  it('in ZADD', () =>
    expectNoFault(
      COMMANDS.filter(({ fullName }) => fullName === 'zadd'),
      1,
    ));

  it.each(seedRange(10, 1))('in any command: seed %i', SLOW, seed => expectNoFault(COMMANDS, seed));
});
