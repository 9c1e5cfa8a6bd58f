import { Actors } from '../../src/cluster/clocks/actors.ts';
import { RETHROW } from '../../src/commands/dispatch/command-failures.ts';
import type { Request } from '../../src/engine-host/strong-request.ts';
import { LUA_MODULE } from '../../src/io/package/lua-module.ts';
import { snowballStem } from '../../src/io/package/stemmer.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import type { WorkingLimits } from '../../src/lib/working-memory.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import { type LogVersion, NEWEST_VERSION } from '../../src/protocol/redis/log-version.ts';
import { StateMachine, type StateMachinePorts } from '../../src/strong/machine/state-machine.ts';

/** A replica without keys, whose log and publications go nowhere. */
export function testMachine(outlets: Partial<StateMachinePorts> = {}, actors = new Actors()): StateMachine {
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  return new StateMachine(actors, [1, 2], {
    firstDb: 0,
    log,
    lua: LUA_MODULE,
    stemmer: snowballStem,
    random: new SeededRandom(1),
    monotonicMs: () => 0,
    mayBuildIndex: () => true,
    canEvict: () => false,
    publish: () => {},
    workingMemory: new WorkingMemory(),
    commandFailed: RETHROW,
    ...outlets,
  });
}

/** A command: its arguments, or a line with spaces between them. */
type Line = string | readonly (string | Buffer)[];

function argumentsOf(line: Line): readonly Buffer[] {
  return (typeof line === 'string' ? line.split(' ') : line).map(argument => Buffer.from(argument));
}

export function requestOf(line: Line): Request {
  return { protocol: 2, isRead: false, commands: [argumentsOf(line)], watched: undefined };
}

export function transactionOf(...lines: readonly Line[]): Request {
  return { protocol: 2, isRead: false, commands: lines.map(argumentsOf), watched: [] };
}

export interface EntryOptions {
  readonly nowMs?: number;
  readonly offsetMs?: number;
  readonly version?: LogVersion | undefined;
  readonly limitBytes?: number;
  readonly workingLimits?: WorkingLimits | undefined;
  readonly wantsReplies?: boolean;
}

/** Applies an entry, to its end. @returns the replies. */
export function applyOn(
  machine: StateMachine,
  requests: readonly Request[],
  {
    version = NEWEST_VERSION,
    nowMs = 1_000,
    offsetMs = 0,
    limitBytes = 0,
    workingLimits,
    wantsReplies = true,
  }: EntryOptions = {},
): readonly string[] {
  let replies = machine.apply(
    { version, time: { ms: nowMs, offsetMs }, limitBytes, workingLimits, requests },
    wantsReplies,
  );
  while (replies === undefined) replies = machine.resume();
  return replies.map(reply => reply.toString('latin1'));
}

/** Applies an entry with one command. @returns the reply. */
export function runOn(machine: StateMachine, args: readonly string[], version = NEWEST_VERSION): string {
  return applyOn(machine, [requestOf(args)], { version })[0]!;
}
