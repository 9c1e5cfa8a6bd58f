import { knownCommand } from '../commands/execution/command-lookup.ts';
import { bytesOfName, type CensusQuery, MAX_CENSUS_BYTES } from '../commands/ports/census.ts';
import { keywordIn } from '../commands/syntax/arguments.ts';
import { MAX_PATTERN_BYTES } from '../commands/syntax/glob.ts';
import type { Libraries } from '../scripting/functions/libraries.ts';
import type { ScriptCache } from '../scripting/scripts/script-cache.ts';
import type { Request } from './strong-request.ts';

/** Most scripts ignore the reply to `PUBLISH`, or name the channel in their arguments. So they carry few other channels. */
const MAX_BYTES_FOR_PUBLISH = 2 << 10;

/** Above the arguments of any batch, except for a single large transaction. */
const MAX_QUERY_BYTES = 4 << 20;

/** A longer source is not searched. */
const MAX_SOURCE_BYTES = 4 << 20;
/** A source is searched in windows, which overlap by more than a quoted name. */
const WINDOW_BYTES = 64 << 10;
const OVERLAP_BYTES = 16;
const MAX_NAME_BYTES = 1 << 10;

/** What a script may call, by the size of the census that it needs. */
const NEITHER = 0;
const PUBLISH = 1;
const PUBSUB = 2;

const COMMAND_NAMES = ['publish', 'spublish', 'pubsub'] as const;

interface Sources {
  readonly scripts: ScriptCache;
  readonly libraries?: Libraries;
}

/** By the source in a replica. */
const uses = new WeakMap<Buffer, number>();

/**
 * Which subscribers the scripts of a batch may ask for; undefined if none does. A script counts as calling a command if
 * the name is a string in its source, or one of its arguments. Only the proposer decides this, so replicas cannot differ.
 */
export function censusQueryOf(
  requests: readonly Pick<Request, 'commands' | 'resolved'>[],
  member: { readonly machine: { readonly replica: Sources } },
): CensusQuery | undefined {
  let calls: (readonly Buffer[])[] | undefined;
  let most = NEITHER;
  for (let r = 0; r < requests.length; r++) {
    const { commands, resolved } = requests[r]!;
    for (let i = 0; i < commands.length; i++) {
      const command = resolved === undefined ? knownCommand(commands[i]!) : resolved[i];
      if (!command?.isOnScripts || !command.hasKeys) continue;
      const use = useOfCall(command.name, commands[i]!, member.machine.replica);
      if (use === NEITHER) continue;
      calls ??= [];
      calls.push(commands[i]!);
      most = Math.max(most, use);
    }
  }
  if (calls === undefined) return undefined;
  const maxBytes = most === PUBSUB ? MAX_CENSUS_BYTES : MAX_BYTES_FOR_PUBLISH;
  return { maxBytes, channels: channelsIn(calls), listsZeros: most === PUBSUB };
}

/** The same for a transaction on a slot. */
export function censusQueryOfScripts(commands: Request['commands'], scripts: ScriptCache): CensusQuery | undefined {
  return censusQueryOf([{ commands }], { machine: { replica: { scripts } } });
}

/** @param args of `EVAL`, `EVALSHA`, `FCALL`, or their read-only forms. */
function useOfCall(name: string, args: readonly Buffer[], sources: Sources): number {
  if (args.length < 3) return NEITHER;
  let use = name === 'eval' || name === 'eval_ro' ? useOfSource(args[1]!) : useOfStored(name, args[1]!, sources);
  for (let i = 3; i < args.length; i++) {
    const { length } = args[i]!;
    const named = length >= 6 && length <= 8 ? keywordIn(args[i]!, COMMAND_NAMES) : undefined;
    if (named !== undefined) use = Math.max(use, named === 'pubsub' ? PUBSUB : PUBLISH);
  }
  return use;
}

/** A script that this replica lacks may be loaded by an entry that it has not applied yet. */
function useOfStored(command: string, name: Buffer, { scripts, libraries }: Sources): number {
  const text = name.toString('latin1', 0, MAX_NAME_BYTES).toLowerCase();
  const source = command.startsWith('fcall') ? libraries?.findFunction(text)?.library.code : scripts.get(text)?.source;
  return source === undefined ? PUBSUB : uses.getOrInsertComputed(source, () => useOfSource(source));
}

function useOfSource(source: Buffer): number {
  if (source.length > MAX_SOURCE_BYTES) return PUBSUB;
  let use = NEITHER;
  for (let at = 0; at < source.length; at += WINDOW_BYTES) {
    const text = source.toString('latin1', at, at + WINDOW_BYTES + OVERLAP_BYTES);
    if (/["'[]pubsub["'\]]/i.test(text)) return PUBSUB;
    if (/["'[]s?publish["'\]]/i.test(text)) use = PUBLISH;
  }
  return use;
}

/** The arguments that may be channels. Each call has its own limit, since its client cannot choose the others. */
function channelsIn(calls: readonly (readonly Buffer[])[]): string[] {
  const channels = new Set<string>();
  let totalBytes = 0;
  for (const args of calls)
    for (let i = 3, bytes = 0; i < args.length && bytes < MAX_CENSUS_BYTES && totalBytes < MAX_QUERY_BYTES; i++) {
      const argument = args[i]!;
      if (argument.length > MAX_PATTERN_BYTES) continue;
      bytes += bytesOfName(argument);
      totalBytes += bytesOfName(argument);
      channels.add(argument.toString('latin1'));
    }
  return [...channels];
}
