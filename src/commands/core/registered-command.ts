import { assert } from '../../lib/assert.ts';
import { FIRST_VERSION, SINCE } from '../../protocol/redis/log-version.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { isKeyEvent, type KeyEvent } from '../../types/dataset/key-events.ts';
import type { Server } from '../ports/server.ts';
import { arityOf } from '../syntax/argument-syntax.ts';
import { CommandNames } from '../syntax/command-names.ts';
import {
  type CommandFlag,
  type CommandSpec,
  countedKeyIndexes,
  type KeyPositions,
  keyIndexes,
} from '../syntax/description.ts';
import { NEEDS_FUNCTIONS, needsStrong } from '../syntax/errors.ts';
import type { Blocking } from './blocking.ts';
import { type Command, NO_KEYS } from './command.ts';
import type { CommandContext, ReplicaContext } from './context.ts';

const NO_INDEXES: readonly number[] = [];
const ONLY_FIRST: readonly number[] = [1];

/** As in Redis, these commands only inspect a key. So do those of the containers `OBJECT` and `MEMORY`. */
const INSPECTS = /^(?:type|exists|p?ttl|p?expiretime|watch|(?:object|memory|coterie)\|.*)$/;

/** A command in the table, with derived values. All instances share one object shape, which keeps dispatch fast. */
export class RegisteredCommand implements CommandSpec {
  readonly definition: Command;
  /** A small integer, unique in the table, for indexing per-command arrays. */
  readonly id: number;
  /** The name in errors and in `COMMAND`: `client|setname`. */
  readonly fullName: string;
  readonly arity: number;
  readonly keys: KeyPositions;
  /** False if the key positions hold channels. */
  readonly hasKeys: boolean;
  /** Whether the command runs on the replicas when the client has selected a strong keyspace. */
  readonly runsInStateMachine: boolean;
  /** Whether other keyspaces run it too, in a transaction on its CRDT collections instead of with `run`. */
  readonly isOnFields: boolean;
  /**
   * Whether other keyspaces can run it in a transaction on one slot, which takes only what has a form as CRDT records.
   * Scripts and some commands on strings run there `only` as one.
   */
  readonly inSlotTransaction: 'never' | 'also' | 'only';
  /** The reply of other keyspaces, if they do not offer the command. */
  readonly needsStrongError: string | undefined;
  /** Whether the replicas of a strong keyspace can run the command, at least in a script. */
  readonly isReplicable: boolean;
  /** Where the command runs in a transaction of a strong keyspace. */
  readonly inTransaction: 'replicas' | 'node' | 'both';
  /** Whether the command accesses the data of the selected keyspace. */
  readonly usesKeyspace: boolean;
  /** Whether the command needs a bootstrapped cluster. */
  readonly needsCluster: boolean;
  /**
   * Whether the command is a barrier on its connection: blocking, whole-keyspace and pub/sub commands are. A subscriber
   * therefore sees the writes that preceded a published message.
   */
  readonly isBarrier: boolean;
  readonly blocking: Blocking | undefined;
  readonly isWrite: boolean;
  /** Whether the command is refused above `maxmemory`. */
  readonly mayGrow: boolean;
  /** Whether the command runs, loads or lists scripts or functions. */
  readonly isOnScripts: boolean;
  readonly isOnIndexes: boolean;
  readonly isNoScript: boolean;
  /** Whether the command leaves the replica unchanged. Even a read-only script may be added to the cache. */
  readonly isPureRead: boolean;
  /** Whether the command can be part of a run in a strong keyspace. */
  readonly joinsRuns: boolean;
  /** Whether the first argument is the only key that the command accesses. */
  readonly hasOneKey: boolean;
  /** Whether the command resets the idle time of its keys. A script leaves that to the commands that it calls. */
  readonly touchesKeys: boolean;
  readonly isPublication: boolean;
  readonly isExec: boolean;
  readonly isAdmin: boolean;
  /** Whether operators use the command to inspect or repair a node. */
  readonly isOperational: boolean;
  readonly allowsUnauthenticated: boolean;
  /** Whether the command subscribes or unsubscribes. */
  readonly changesSubscriptions: boolean;
  /** Whether the command is allowed on a RESP2 connection in subscriber mode. */
  readonly allowsSubscriber: boolean;
  /** Only for a container. */
  readonly subcommands: CommandNames<RegisteredCommand> | undefined;
  /** The keyspace event for each modified key. */
  readonly event: KeyEvent | undefined;
  readonly #run: (context: CommandContext<Server>) => void;
  readonly #runOnReplica: (context: ReplicaContext) => void;
  readonly #keyCountAt: number | undefined;
  readonly #optionalKeyIndexes: Command['optionalKeyIndexes'];
  readonly #needsTransaction: Command['needsTransaction'];
  readonly #minArguments: number;
  readonly #maxArguments: number;

  constructor(definition: Command, nextId: () => number, container?: string) {
    const { name, usage = '', keys = NO_KEYS, flags, scope } = definition;
    const subcommands = scope === 'connection' ? definition.subcommands : undefined;
    this.definition = definition;
    this.id = nextId();
    this.fullName = container === undefined ? name : `${container}|${name}`;
    this.arity = definition.arity ?? arityOf(usage, container === undefined ? 1 : 2);
    this.keys = keys;
    this.#keyCountAt = definition.keyCountAt;
    this.#needsTransaction = definition.needsTransaction;
    this.#optionalKeyIndexes = definition.optionalKeyIndexes;
    const isElsewhere = this.#keyCountAt !== undefined || this.#optionalKeyIndexes !== undefined;
    this.hasKeys = (keys.first > 0 || isElsewhere) && !definition.keyFlags?.includes('not_key');
    this.isOnIndexes = scope === 'indexes';
    this.runsInStateMachine = ['keys', 'dataset', 'databases', 'scripts', 'indexes'].includes(scope);
    this.isOnFields = definition.crdt === true && (scope === 'dataset' || scope === 'databases');
    this.inSlotTransaction = placeInSlotTransaction(definition, this.fullName);
    this.needsStrongError = this.inSlotTransaction === 'never' ? needsStrongErrorOf(definition) : undefined;
    this.isReplicable = scope !== 'connection' || definition.runOnReplica !== undefined;
    const needsNode = scope === 'connection' || scope === 'channels';
    this.inTransaction = this.fullName === 'select' ? 'both' : needsNode ? 'node' : 'replicas';
    const isOnAllKeys = scope === 'keyspace' || scope === 'all-keyspaces' || scope === 'indexes';
    this.usesKeyspace = this.hasKeys || isOnAllKeys || scope === 'databases' || scope === 'scripts';
    this.needsCluster = this.usesKeyspace || scope === 'channels';
    this.blocking = scope === 'dataset' ? definition.blocking : undefined;
    this.isBarrier =
      definition.isBarrier === true || isOnAllKeys || flags.includes('pubsub') || this.blocking !== undefined;
    this.isWrite = this.has('write') || (scope === 'scripts' && definition.mayWrite);
    this.mayGrow = this.has('denyoom');
    this.isOnScripts = scope === 'scripts';
    this.isNoScript = this.has('noscript');
    this.isPureRead = !this.isWrite && !this.isOnScripts && this.has('readonly');
    this.joinsRuns = ['keys', 'dataset', 'scripts'].includes(scope) && this.hasKeys && !this.isBarrier;
    this.hasOneKey =
      this.hasKeys && keys.first === 1 && keys.last === 1 && !isElsewhere && definition.keyPatternIndex === undefined;
    this.touchesKeys = this.hasKeys && !this.isOnScripts && !INSPECTS.test(this.fullName);
    this.isPublication = scope === 'channels';
    this.isExec = this.fullName === 'exec';
    this.isAdmin = this.has('admin');
    this.isOperational = this.isAdmin || container === 'coterie';
    this.allowsUnauthenticated = flags.includes('no_auth');
    this.changesSubscriptions = name.endsWith('subscribe');
    this.allowsSubscriber = this.changesSubscriptions || ['ping', 'quit', 'reset'].includes(this.fullName);
    this.subcommands =
      subcommands && new CommandNames(subcommands.map(each => new RegisteredCommand(each, nextId, name)));
    this.event = definition.event === null ? undefined : (definition.event ?? eventNamed(this.fullName));
    this.#run = handlerOnNode(definition, this.needsStrongError);
    this.#runOnReplica = handlerOnReplica(definition);
    this.#minArguments = Math.abs(this.arity);
    this.#maxArguments = this.arity < 0 ? Number.POSITIVE_INFINITY : this.arity;
  }

  /** The name without the container's. */
  get name(): string {
    return this.definition.name;
  }

  has(flag: CommandFlag): boolean {
    return this.definition.flags.includes(flag);
  }

  /** Like `isReplicable`, for a script in a log entry of this version. */
  isReplicableIn(logVersion: number): boolean {
    const { definition } = this;
    return 'runOnReplica' in definition ? logVersion >= (definition.logVersion ?? FIRST_VERSION) : this.isReplicable;
  }

  /** @param argumentCount includes the command's name. */
  acceptsArgumentCount(argumentCount: number): boolean {
    return argumentCount >= this.#minArguments && argumentCount <= this.#maxArguments;
  }

  /** Whether the command table of replicas of this log version, 2 or later, has the command. */
  existsIn(logVersion: number): boolean {
    const { logVersion: since = FIRST_VERSION, formerly } = this.definition;
    return since <= Math.max(SINCE.genericCommands, logVersion) || formerly?.isLocal === true;
  }

  /** Like `acceptsArgumentCount`, for a call in a log entry of this version. */
  acceptsArgumentCountIn(logVersion: number, argumentCount: number): boolean {
    const arity = logVersion >= SINCE.redis72 ? undefined : this.definition.formerly?.arity;
    if (arity === undefined) return this.acceptsArgumentCount(argumentCount);
    return arity < 0 ? argumentCount >= -arity : argumentCount === arity;
  }

  /** Runs the command on the client's node. Not for one that `isOnFields`. */
  run(context: CommandContext<Server>): void {
    this.#run(context);
  }

  /** Runs the command on a replica of a strong keyspace. */
  runOnReplica(context: ReplicaContext): void {
    this.#runOnReplica(context);
  }

  /** Whether keyspaces other than strong ones run this call only as a transaction. */
  needsTransaction(args: readonly Buffer[]): boolean {
    return this.inSlotTransaction === 'only' || this.#needsTransaction?.(args) === true;
  }

  /** Whether other keyspaces reject this call because it must be atomic, and its keys have several slots. */
  isCrossSlot(args: readonly Buffer[]): boolean {
    if (this.inSlotTransaction !== 'only' || (!this.isOnScripts && this.destinationsOf(args).length <= 1)) return false;
    return new Set(this.keyIndexes(args).map(index => slotOf(args[index]!))).size > 1;
  }

  /** The keys in which this call stores data. */
  destinationsOf(args: readonly Buffer[]): readonly Buffer[] {
    const stores = (flag: string): boolean => flag === 'insert' || flag === 'update';
    return this.keyIndexes(args).flatMap((index, i) => (this.keyFlags(args, i).some(stores) ? args[index]! : []));
  }

  /** The Redis key flags of one key of this call. @param index 0 for the first key. */
  keyFlags(args: readonly Buffer[], index: number): readonly string[] {
    const { keyFlags = [], keyFlagsOf, optionalKeys, laterKeyFlags = optionalKeys?.[0]?.flags } = this.definition;
    return keyFlagsOf?.(args) ?? (index === 0 ? keyFlags : (laterKeyFlags ?? keyFlags));
  }

  /** The keys of this call that cause a `keymiss` event if they do not exist. */
  keysRead(args: readonly Buffer[]): readonly Buffer[] {
    const { keyMiss, keyFlags, laterKeyFlags = keyFlags } = this.definition;
    const declared = typeof keyMiss === 'function' ? keyMiss(args) : keyMiss;
    const isRead = (i: number) => declared ?? (i === 0 ? keyFlags : laterKeyFlags)?.includes('RO');
    return this.keyIndexes(args).flatMap((index, i) => (isRead(i) ? args[index]! : []));
  }

  /** The indexes of the key arguments. Do not modify the result: single-key calls share one array. */
  keyIndexes(args: readonly Buffer[]): readonly number[] {
    if (this.hasOneKey) return ONLY_FIRST;
    if (!this.hasKeys) return NO_INDEXES;
    if (this.#keyCountAt !== undefined) {
      const counted = countedKeyIndexes(args, this.#keyCountAt, this.definition.keyCountStep);
      return this.keys.first === 0 ? counted : [...keyIndexes(this.keys, args.length), ...counted];
    }
    if (this.#optionalKeyIndexes !== undefined)
      return [...keyIndexes(this.keys, args.length), ...this.#optionalKeyIndexes(args)];
    if (this.keys.first === 1 && (this.keys.last === 1 || args.length === 2)) return ONLY_FIRST;
    return keyIndexes(this.keys, args.length);
  }
}

function placeInSlotTransaction(
  { scope, group, crdt }: Command,
  fullName: string,
): RegisteredCommand['inSlotTransaction'] {
  if (scope === 'scripts') return fullName.startsWith('eval') || fullName.startsWith('script|') ? 'only' : 'never';
  if (scope === 'dataset' && ['string', 'bitmap', 'hyperloglog'].includes(group)) return 'only';
  // The hit counters are in the records, which a transaction does not see.
  return (scope === 'keys' || scope === 'none' || crdt === true) && fullName !== 'object|freq' ? 'also' : 'never';
}

function eventNamed(command: string): KeyEvent | undefined {
  const name = command.replace('|', '-');
  return isKeyEvent(name) ? name : undefined;
}

function handlerOnReplica(definition: Command): (context: ReplicaContext) => void {
  const { scope, name } = definition;
  if (scope !== 'connection' && scope !== 'all-keyspaces' && scope !== 'channels') return definition.run;
  return (
    definition.runOnReplica ?? (() => assert(false, `Cannot run ${name} on a replica: it needs the client's node`))
  );
}

/** For a command that no transaction on a slot can run: the error if the client's node cannot run it either. */
function needsStrongErrorOf(definition: Command): string | undefined {
  const { scope, group, name } = definition;
  if (scope === 'scripts' && group === 'scripting') return definition.runWithoutScripts ? undefined : NEEDS_FUNCTIONS;
  return ['dataset', 'databases', 'indexes', 'scripts'].includes(scope) ? needsStrong(name.toUpperCase()) : undefined;
}

function handlerOnNode(definition: Command, error: string | undefined): (context: CommandContext<Server>) => void {
  const { scope, name } = definition;
  if (error !== undefined) return ({ reply }) => reply.error(error);
  if (scope !== 'dataset' && scope !== 'databases' && scope !== 'indexes' && scope !== 'scripts') return definition.run;
  const run = scope === 'scripts' ? definition.runWithoutScripts : undefined;
  return run ?? (() => assert(false, `Cannot run ${name} on the client's node: it needs a replica`));
}
