/** Records the logs that `test/keyspaces/strong/log-replay.test.ts` replays: `node test/upgrade/record-logs.ts`. */
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { TABLE } from '../../src/data/command-lookup.ts';
import { splitInlineArguments } from '../../src/resp/inline-arguments.ts';
import { RandomCommands } from '../compatibility/random-commands.ts';
import { GEO_GROUPS } from '../keyspaces/strong/geo-lines.ts';
import { HASH_AND_SET_GROUPS } from '../keyspaces/strong/hash-and-set-lines.ts';
import { LIST_GROUPS } from '../keyspaces/strong/list-lines.ts';
import { ORDERED_GROUPS } from '../keyspaces/strong/redis-lines.ts';
import { SCRIPT_GROUPS } from '../keyspaces/strong/script-lines.ts';
import { SORTED_SET_GROUPS } from '../keyspaces/strong/sorted-set-lines.ts';
import { STREAM_GROUPS } from '../keyspaces/strong/stream-lines.ts';
import { STRING_GROUPS } from '../keyspaces/strong/string-lines.ts';
import { applyAndObserve, RECORDINGS, type RecordedEntry } from './log-recording.ts';
import { extractRelease } from './old-program.ts';

const source = dirname(extractRelease('0.3.0'));
const old = (path: string) => import(join(source, path));
const { Actors } = await old('clock/actors.ts');
const { encodeBatch } = await old('keyspaces/strong/batch.ts');
const { replicatedCommand } = await old('keyspaces/strong/commands.ts');
const { ScriptRunner } = await old('keyspaces/strong/scripts/script-runner.ts');
const { StateMachine } = await old('keyspaces/strong/state-machine.ts');
const { LUA_MODULE } = await old('package/lua-module.ts');

/** Scripts whose steps depend on how much of a large collection a command visits. */
const LARGE_COLLECTIONS = [
  `EVAL "for i = 1, 3000 do redis.call('rpush', 'l', i % 700) end" 0`,
  `EVAL "return {redis.call('lrem', 'l', 9, 3), redis.call('lpos', 'l', 5), redis.call('lrem', 'l', -1, 9)}" 0`,
  `EVAL "return {redis.call('linsert', 'l', 'after', 20, 'x'), redis.call('lrem', 'l', 0, 21)}" 0`,
  `EVAL "for i = 1, 900 do redis.call('hincrby', 'h', i % 600, -i) redis.call('incrby', 'n', i * 1e11) end" 0`,
  `EVAL "for i = 1, 500 do redis.call('xadd', 's', 'maxlen', '~', 150, '*', 'f', ('x'):rep(i * 10)) end" 0`,
];

const inScript = (line: string): string => `EVAL "return redis.pcall(unpack(ARGV))" 0 ${line}`;

/** A script's steps decide where an entry ends, so every command must cost what it did. */
const SCRIPTED = [
  GEO_GROUPS,
  HASH_AND_SET_GROUPS,
  LIST_GROUPS,
  ORDERED_GROUPS,
  SORTED_SET_GROUPS,
  STREAM_GROUPS,
  STRING_GROUPS,
]
  .flatMap(Object.values<readonly string[]>)
  .flatMap(group => ['FLUSHDB', ...group.map(inScript)]);

/** Every command of this version with up to four arguments: a script also sees the errors of those that it may not call. */
const ARITIES = TABLE.all
  .flatMap(command => command.subcommands?.all ?? [command])
  .map(
    ({ fullName }) =>
      `EVAL "local errors = {} for i = 1, 5 do errors[i] = redis.pcall(unpack(ARGV)) table.insert(ARGV, 1) end return errors" 0 ${fullName.replace('|', ' ')}`,
  );

const lines = [
  LARGE_COLLECTIONS,
  SCRIPTED,
  ARITIES,
  ...[SCRIPT_GROUPS, LIST_GROUPS, STREAM_GROUPS].flatMap(Object.values<readonly string[]>),
];
const sequences = [
  ...lines.map(group => group.map(line => splitInlineArguments(Buffer.from(line))!)),
  ...Array.from({ length: 30 }, (_, seed) =>
    new RandomCommands(seed, 3, true).sequence().map(words => words.map(word => Buffer.from(word, 'latin1'))),
  ),
];
writeFileSync(RECORDINGS[2], gzipSync(JSON.stringify(sequences.map(record))));

function record(commands: readonly (readonly Buffer[])[]): readonly RecordedEntry[] {
  const log = { info: () => {}, warn: () => {}, error: () => {} };
  const machine = new StateMachine(new Actors(), [1, 2], { log, lua: LUA_MODULE, publish: () => {} });
  return commands.flatMap((args, i) => {
    const command = replicatedCommand(args);
    if (!command?.acceptsArgumentCount(args.length)) return [];
    const requests = [{ protocol: 2 + (i % 2), isRead: !command.isWrite, commands: [args], watched: undefined }];
    const batch = { version: 2, time: { ms: 1_000_000 + 7 * i, offsetMs: 5 }, limitBytes: 0, requests };
    const outcome = { ...applyAndObserve(machine, batch, ScriptRunner.prototype), digest: machine.keys.digest };
    return [{ entry: encodeBatch(batch).toString('base64'), outcome }];
  });
}
