import type { RegisteredCommand } from '../../../commands/core/registered-command.ts';
import { commandsOf, knownCommand } from '../../../commands/execution/command-lookup.ts';
import { keyPatternsOf } from '../../../commands/keys/sort-options.ts';
import { CROSS_SLOT } from '../../../commands/syntax/errors.ts';
import { isRun, isTransaction, type Request } from '../../../engine-host/strong-request.ts';
import { MAX_KEY_BYTES, RESTORE_PREFIX } from '../../../protocol/redis/key-limits.ts';
import { slotOf } from '../../../protocol/redis/slots.ts';
import { DEFINE_INDEX, DELETE_DOCUMENTS, READ_INDEX } from '../../../search/shard-operations.ts';
import { slotAt } from '../../../storage/operations/key-page.ts';
import { HAS_ELEMENTS, RESOLVE } from '../blocked-clients/readiness.ts';
import { UNDO_POP, UNDOABLE_POP } from '../blocked-clients/undoable-pops.ts';
import { COUNT_ALL } from '../requests/internal-request.ts';
import { LIST_KEYS } from '../requests/key-listing.ts';
import { CACHE_SCRIPT, CHECK_STREAM, DELIVER_EVENTS, IN_SLOTS, parseRanges } from './shard-commands.ts';
import type { SlotRange } from './shard-map.ts';

/** What a request touches, and so where it runs in a sharded keyspace. */
export type Scope =
  | { readonly kind: 'keyless' }
  | { readonly kind: 'slot'; readonly slot: number }
  /** One command whose keys are independent of each other. Each key takes `step` arguments. */
  | { readonly kind: 'keys'; readonly step: number }
  /** One command on whole slots: on all, unless it is wrapped in `IN_SLOTS`. */
  | { readonly kind: 'slots'; readonly ranges?: readonly SlotRange[] }
  /** A change of scripts, functions, search indexes or change feeds, which all shards need. */
  | { readonly kind: 'scripts' }
  /** A run, with the slot of each command; undefined for one that does not have exactly one. */
  | { readonly kind: 'run'; readonly slots: readonly (number | undefined)[] }
  | Refusal;

export interface Refusal {
  readonly kind: 'refused';
  /** The name under which it is counted. */
  readonly command: string;
  readonly error: string;
}

const KEYLESS: Scope = { kind: 'keyless' };

/** The commands that take any keys, and the arguments per key. */
const STEPS: ReadonlyMap<string, number> = new Map(
  Object.entries({ mget: 1, mset: 2, del: 1, unlink: 1, exists: 1, touch: 1 }),
);

type Calls = Pick<Request, 'commands' | 'resolved' | 'watched'>;

export function scopeOf(request: Calls): Scope {
  const { commands, watched } = request;
  const resolved = commandsOf(request);
  if (isRun(request)) {
    const scopes = scopesInRun(request);
    return { kind: 'run', slots: scopes.map(scope => (scope.kind === 'slot' ? scope.slot : undefined)) };
  }
  if (watched === undefined) return scopeOfCommand(commands[0]!, resolved[0]);
  const slots = watched.map(({ key }) => slotOf(key));
  for (let i = 0; i < commands.length; i++) {
    const scope = nestedScopeOf(resolved[i]!, commands[i]!);
    if (scope.kind === 'refused') return scope;
    if (scope.kind === 'slot') slots.push(scope.slot);
  }
  const slot = slots[0];
  if (slots.some(other => other !== slot)) return { kind: 'refused', command: 'exec', error: CROSS_SLOT };
  return slot === undefined ? KEYLESS : { kind: 'slot', slot };
}

function scopesInRun(run: Calls): readonly Scope[] {
  const resolved = commandsOf(run);
  return run.commands.map((args, i) => scopeOfCommand(args, resolved[i]));
}

/** Stands for a request whose commands each have one key at most. Compare it by identity. */
export const NO_REFUSALS: readonly Refusal[] = [];

/** What a sharded keyspace would refuse. It hashes no key of most commands. */
export function refusalsOf(request: Calls): readonly Refusal[] {
  const { commands, watched } = request;
  const isSafe = (command: RegisteredCommand | undefined, i: number): boolean =>
    command === undefined || command.hasOneKey || commands[i]!.length <= 2;
  if (watched === undefined && commandsOf(request).every(isSafe)) return NO_REFUSALS;
  const scopes = isRun(request) ? scopesInRun(request) : [scopeOf(request)];
  return scopes.filter(scope => scope.kind === 'refused').filter(scope => !isFenced(request, scope));
}

/** Whether the request has an `MSET` that a sharded keyspace would run slot by slot. */
export function hasSplitMset(request: Calls): boolean {
  if (isTransaction(request)) return false;
  return commandsOf(request).some(
    (command, i) => command?.fullName === 'mset' && nestedScopeOf(command, request.commands[i]!).kind === 'refused',
  );
}

/** Whether the request comes from an import or a restore, and so says nothing about the application. */
function isFenced({ commands, watched }: Calls, { command }: Refusal): boolean {
  const key = command === 'watch' ? commands[0]!.at(-1) : watched?.at(-1)?.key;
  return key?.toString('latin1', 0, RESTORE_PREFIX.length) === RESTORE_PREFIX;
}

export function scopeOfCommand(args: readonly Buffer[], command = knownCommand(args)): Scope {
  if (command === undefined) return scopeOfInternal(args);
  if (command.hasOneKey) return { kind: 'slot', slot: slotOf(args[1]!) };
  const step = STEPS.get(command.fullName);
  if (step !== undefined && args.length > 1 + step)
    // With a missing value, the handler replies with an error before it touches a key.
    return (args.length - 1) % step === 0 ? { kind: 'keys', step } : KEYLESS;
  if (isOnAllKeys(command)) return { kind: 'slots' };
  return changesScripts(command) ? { kind: 'scripts' } : nestedScopeOf(command, args);
}

function scopeOfInternal(args: readonly Buffer[]): Scope {
  switch (args[0]!.toString('latin1')) {
    case UNDOABLE_POP:
      return scopeOfCommand(args.slice(2));
    case HAS_ELEMENTS:
    case RESOLVE:
      return scopeOfCommand(args.slice(1));
    case UNDO_POP:
    case CHECK_STREAM:
    case DELIVER_EVENTS:
      return { kind: 'slot', slot: slotOf(args[1]!) };
    case LIST_KEYS:
      return { kind: 'slot', slot: slotAt(Number(args[1])) };
    case COUNT_ALL:
    case READ_INDEX:
    case DELETE_DOCUMENTS:
      return { kind: 'slots' };
    case IN_SLOTS:
      return { kind: 'slots', ranges: parseRanges(args[1]!) };
    case CACHE_SCRIPT:
    case DEFINE_INDEX:
      return { kind: 'scripts' };
    default:
      return KEYLESS;
  }
}

/** The scope of a command that must run in one shard, as in a transaction or script. The errors are Redis Cluster's. */
export function nestedScopeOf(command: RegisteredCommand, args: readonly Buffer[]): Scope {
  if (command.hasOneKey) return { kind: 'slot', slot: slotOf(args[1]!) };
  if (command.fullName === 'swapdb') return refusal(command, 'ERR SWAPDB is not allowed in cluster mode');
  if (isOnAllKeys(command) || changesScripts(command))
    return refusal(
      command,
      `CROSSSLOT '${command.fullName}' needs all shards: send it outside of transactions and scripts`,
    );
  const indexes = command.keyIndexes(args);
  if (indexes.length === 0) return KEYLESS;
  const slot = slotOf(args[indexes[0]!]!);
  for (let i = 1; i < indexes.length; i++) if (slotOf(args[indexes[i]!]!) !== slot) return refusal(command, CROSS_SLOT);
  const stray = hasPatterns(command) ? keyPatternsOf(args).find(({ prefix }) => !fixesSlot(prefix, slot)) : undefined;
  if (stray === undefined) return { kind: 'slot', slot };
  return refusal(
    command,
    `ERR ${stray.option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots.`,
  );
}

function refusal({ fullName }: RegisteredCommand, error: string): Refusal {
  return { kind: 'refused', command: fullName, error };
}

/** Whether all keys with this prefix are in the slot, because it has their hash tag. */
function fixesSlot(prefix: Buffer, slot: number): boolean {
  return /^[^{]*\{[^}]+\}/.test(prefix.toString('latin1', 0, MAX_KEY_BYTES)) && slotOf(prefix) === slot;
}

function hasPatterns({ definition }: RegisteredCommand): boolean {
  return definition.keyPatternIndex !== undefined;
}

function isOnAllKeys({ definition: { scope } }: RegisteredCommand): boolean {
  return scope === 'keyspace' || scope === 'all-keyspaces' || scope === 'indexes';
}

function changesScripts({ definition, isWrite, hasKeys }: RegisteredCommand): boolean {
  return definition.scope === 'scripts' && isWrite && !hasKeys;
}
