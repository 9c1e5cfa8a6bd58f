import type { Caller } from '../../commands/core/caller.ts';
import type { SlotTransaction, Transaction } from '../../commands/core/key-operation.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { Census, CensusQuery } from '../../commands/ports/census.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import { CROSS_SLOT, needsStrong } from '../../commands/syntax/errors.ts';
import { bytesOf } from '../../engine-host/strong-request.ts';
import { LEADERLESS_BYTE_COPIES, MULTI_KEY_COPIES } from '../../lib/copy-factors.ts';
import { totalLength } from '../../lib/sum.ts';
import { keyName } from '../../protocol/redis/key-limits.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { errorReply, isErrorReply } from '../../protocol/resp/encoded-reply.ts';
import { memoryErrorOf } from '../../protocol/resp/request-cost.ts';
import { MAX_KEYS_OF_TRANSACTION, tooLittleMemory } from '../../records/crdt/limits.ts';
import { TOO_LARGE_TO_BE_ATOMIC, TOO_MANY_DECLARED_KEYS } from '../../records/transactions/limit-errors.ts';
import type { Transactions } from '../../records/transactions/transactions.ts';
import { errorOf, type Outcome } from '../../storage/operations/outcome.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { ReplyQueue } from '../connection/reply-queue.ts';
import type { ClientAccount } from './client-account.ts';
import type { CommandRecorder } from './command-recorder.ts';
import { CrossSlotCommand, type CrossSlotHost } from './cross-slot-command.ts';
import { planMulti } from './multi-plan.ts';
import { stepsOf } from './multi-steps.ts';
import { QueuedCommands, type Step } from './queued-commands.ts';
import type { SessionEnvironment } from './session-environment.ts';
import { type RunOperation, replyOf, type SessionKeys } from './session-keys.ts';

type Commands = readonly (readonly Buffer[])[];
type Done = (outcome: Outcome) => void;

/** A connection may select another keyspace while a command takes its steps. */
interface Settings extends Pick<SlotTransaction, 'db' | 'need' | 'readNeed'> {
  readonly transactions: Transactions;
}

const SOURCE_COMMANDS: Readonly<Record<string, Buffer>> = {
  evalsha: Buffer.from('eval'),
  evalsha_ro: Buffer.from('eval_ro'),
};

const NO_CHANNELS: CensusQuery = { maxBytes: 0, channels: [], listsZeros: false };

export interface SessionParts {
  readonly connection: ClientConnection;
  readonly replies: ReplyQueue;
  readonly keys: SessionKeys;
  readonly account: ClientAccount;
  readonly recorder: CommandRecorder;
  /** Called when the steps of a `QueuedCommands` have become known. */
  continueExec(): void;
  /** Calls `start`, unless one of these queued commands would have to wait. @returns whether it has. */
  tryStart(commands: Commands, start: () => void): boolean;
}

/**
 * A connection's transactions in an eventual, quorum or mirror keyspace. Scripts, some commands on strings and
 * those on several collections exist only as a transaction. A `MULTI` is one for each of its slots.
 * `MSET` or `DEL` is one if it can be. Otherwise it runs key by key: across slots, and beyond a transaction's limits.
 */
export class SlotTransactions {
  readonly #environment: SessionEnvironment;
  readonly #parts: SessionParts;
  #isPublishing = false;
  /** `ObservedVersions.writes` at the last census. */
  #countedWrites = 0;

  constructor(environment: SessionEnvironment, parts: SessionParts) {
    this.#environment = environment;
    this.#parts = parts;
  }

  /** Undefined if the selected keyspace has no transactions. */
  get #transactions(): Transactions | undefined {
    return this.#parts.connection.selected.keyed?.transactions;
  }

  /** Whether a script that may publish is in flight. */
  get isPublishing(): boolean {
    return this.#isPublishing;
  }

  /** Whether this is a script that may publish. It must wait for the replies to all earlier commands. */
  mayPublish(command: RegisteredCommand, args: readonly Buffer[]): boolean {
    return command.isOnScripts && this.#transactions?.censusQueryOf([args]) !== undefined;
  }

  /**
   * Whether a script or `EXEC` in a strong keyspace must wait, because its messages could overtake the connection's
   * writes to other keyspaces. It begins the census that ends the wait.
   */
  awaitsSubscribers(command: RegisteredCommand): boolean {
    const { connection, keys } = this.#parts;
    const { strong, origin } = connection.selected;
    if (strong === undefined || origin === undefined || origin.writes === this.#countedWrites) return false;
    if (!command.isOnScripts && !command.isExec) return false;
    if (!keys.hasInFlight) keys.runSteps([0], true, (_, end) => this.#takeCensus(NO_CHANNELS, end));
    return keys.hasInFlight;
  }

  /** Runs a command that exists only as a transaction. */
  run(command: RegisteredCommand, args: readonly Buffer[]): void {
    const { replies } = this.#parts;
    const keys = this.#keysOf([args]);
    if (this.#transactions === undefined) return replies.current.error(needsStrong('this command'));
    const hasOneSlot = haveOneSlot(keys);
    if (!hasOneSlot && command.isCrossSlot(args)) return replies.current.error(CROSS_SLOT);
    if (keys.length > MAX_KEYS_OF_TRANSACTION) return replies.current.error(TOO_MANY_DECLARED_KEYS);
    const pending = replies.defer();
    const done = (outcome: Outcome): void => replies.fill(pending, replyOf, outcome);
    if (!hasOneSlot) this.#runAcrossSlots(command, args, keys, done);
    else if (command.isOnScripts && command.isWrite && !command.hasKeys) this.#changeScripts(command, args, done);
    else this.#submit([args], keys, false, done);
  }

  #runAcrossSlots(command: RegisteredCommand, args: readonly Buffer[], keys: readonly Buffer[], done: Done): void {
    const { connection, replies } = this.#parts;
    const { limits } = this.#environment.workingMemory;
    const settings = this.#settings();
    const { protocol } = replies;
    // The writes of later commands must not become visible before the follow-ups.
    const isExclusive = command.isWrite && connection.selected.keyed!.isCausal === true;
    const slots = keys.map(key => slotOf(key));
    this.#parts.keys.runSteps(slots, isExclusive, (run, end) => {
      const host: CrossSlotHost = {
        hasFollowUps: settings.transactions.hasFollowUps,
        run: (given, complete) => {
          const start = (): void => this.#start({ ...given, protocol, caller: undefined }, settings, run, complete);
          if (given.keys.length > 0) start();
          else settings.transactions.pacer.whenFree(start);
        },
        refusalToHold: bytes =>
          MULTI_KEY_COPIES * bytes > limits.totalBytes
            ? tooLittleMemory(MULTI_KEY_COPIES * bytes, limits.totalBytes)
            : undefined,
        refusalToSend: bytes => (settings.transactions.hasFollowUps ? this.#sizeErrorOf(bytes) : CROSS_SLOT),
      };
      new CrossSlotCommand(host, command, args, outcome => {
        done(outcome);
        end();
      }).start(keys);
    });
  }

  /** Runs `SCRIPT LOAD` or `SCRIPT FLUSH` here, and then on the other nodes. */
  #changeScripts({ name }: RegisteredCommand, args: readonly Buffer[], done: Done): void {
    const { hasFollowUps } = this.#transactions!;
    this.#submit([args], [], false, outcome => {
      if (!hasFollowUps || outcome.status !== 'replied' || isErrorReply(outcome.reply)) return done(outcome);
      const query = { about: 'scripts', load: name === 'load' ? args[2] : undefined } as const;
      // Any slot in flight makes the connection's next `SCRIPT` command wait.
      this.#parts.keys.runSteps([0], false, (_, end) => {
        const answered = (error?: string): void => {
          done(error === undefined ? outcome : { status: 'refused', error });
          end();
        };
        this.#environment.server.queryAllNodes(query, () => {}, answered);
      });
    });
  }

  /**
   * Starts `MSET` or `DEL` as a transaction. They need no read, so where any owner coordinates, they
   * keep their speed instead.
   *
   * @returns what the session must run for its reply; undefined if the command is no transaction.
   */
  tryWrite(command: RegisteredCommand, args: readonly Buffer[]): QueuedCommands | undefined {
    const { selected, isLoader } = this.#parts.connection;
    const database = selected.keyed;
    if (database === undefined || isLoader || database.policy.coordinator !== 'first') return undefined;
    const { length } = command.keyIndexes(args);
    if (length < 2 || length > MAX_KEYS_OF_TRANSACTION) return undefined;
    const keys = this.#keysOf([args]);
    if (!haveOneSlot(keys) || this.#sizeErrorOf(totalLength(args)) !== undefined) return undefined;
    // A fallback replica takes only writes that need no read.
    if (database.policy.sloppy && !database.replicasOf(slotOf(keys[0]!)).every(peer => peer.isResponsive))
      return undefined;
    const queued = new QueuedCommands();
    this.#submit([args], keys, false, outcome => {
      if (outcome.status === 'replied') queued.start([outcome.reply]);
      else queued.start([errorOf(outcome) === TOO_LARGE_TO_BE_ATOMIC ? args : errorReply(errorOf(outcome))]);
      this.#parts.continueExec();
    });
    return queued;
  }

  /** What the session must run for `EXEC`. */
  stepsOfMulti(commands: Commands): Iterable<Step, void> {
    const { account, connection, tryStart } = this.#parts;
    if (this.#transactions === undefined || connection.isLoader) return commands;
    const { permissions } = connection.user.rules;
    const plan = planMulti(commands, {
      maxBytes: this.#environment.workingMemory.limits.totalBytes / LEADERLESS_BYTE_COPIES / 2,
      isCausal: connection.selected.keyed!.isCausal === true,
      mayPublish: (command, args) => this.mayPublish(command, args),
      // The user may have lost a permission since the command was queued.
      isDenied: (command, args) =>
        !permissions.isUnrestricted && permissions.denialOf(command, args, connection.db) !== undefined,
    });
    return stepsOf(commands, plan, {
      account,
      tryStart: (part, done) =>
        tryStart(part, () =>
          this.#startPart(part, outcome => {
            done(outcome);
            // Not left to `Session.resume`, so that the transactions of this node's clients publish in commit order.
            if (plan.hasOneSlot) this.#parts.continueExec();
          }),
        ),
    });
  }

  #startPart(commands: Commands, done: Done): void {
    const { recorder } = this.#parts;
    const keys = this.#keysOf(commands);
    const error =
      keys.length > MAX_KEYS_OF_TRANSACTION
        ? TOO_MANY_DECLARED_KEYS
        : this.#sizeErrorOf(bytesOf({ commands, watched: undefined }));
    if (error !== undefined) return done({ status: 'refused', error });
    for (const args of commands) recorder.ranInTransaction(this.#commandOf(args), args);
    try {
      this.#submit(commands, keys, true, outcome => {
        // The transaction's own writes have ended the subscriptions of the reads that follow them.
        for (const args of commands) recorder.track(this.#commandOf(args), args);
        done(outcome);
      });
    } catch (thrown) {
      done({ status: 'refused', error: recorder.failed(commands[0]!, thrown) });
    }
  }

  /** The error if this is too much for one request to another node. */
  #sizeErrorOf(bytes: number): string | undefined {
    const { server, workingMemory } = this.#environment;
    if (server.membership.cluster?.size === 1) return undefined;
    return memoryErrorOf(bytes, 0, workingMemory.limits, LEADERLESS_BYTE_COPIES);
  }

  #submit(given: Commands, keys: readonly Buffer[], isMulti: boolean, done: Done): void {
    const settings = this.#settings();
    const { transactions } = settings;
    const { protocol } = this.#parts.replies;
    const hasScripts = given.some(args => this.#commandOf(args).isOnScripts);
    const commands = hasScripts ? given.map(args => withSource(transactions, this.#commandOf(args), args)) : given;
    const transaction = { commands, protocol, isMulti, keys, caller: hasScripts ? this.#caller() : undefined };
    const query = hasScripts ? transactions.censusQueryOf(given) : undefined;
    if (query === undefined) this.#start(transaction, settings, this.#runOperation, done);
    else this.#startPublishing(transaction, settings, query, done);
  }

  /** Counts the subscribers for a transaction's scripts, and then starts it. */
  #startPublishing(transaction: Transaction, settings: Settings, query: CensusQuery, done: Done): void {
    const [key] = transaction.keys;
    const { origin } = this.#parts.connection.selected;
    this.#isPublishing = true;
    // A script that declares no key may access any slot.
    this.#parts.keys.runSteps([key === undefined ? 0 : slotOf(key)], key === undefined, (run, end) =>
      this.#takeCensus(query, census =>
        this.#start({ ...transaction, census }, settings, run, outcome => {
          this.#isPublishing = false;
          // The census has counted this write before it was made.
          if (origin !== undefined) origin.writes++;
          done(outcome);
          end();
        }),
      ),
    );
  }

  /** The subscribers' nodes respond once they have the connection's writes, so its script's messages need not name those. */
  #takeCensus(query: CensusQuery, done: (census: Census) => void): void {
    const { origin } = this.#parts.connection.selected;
    this.#countedWrites = origin?.writes ?? 0;
    this.#environment.pubsub.takeCensus(query, done, origin);
  }

  #start(
    transaction: Transaction,
    { transactions, db, need, readNeed }: Settings,
    run: RunOperation,
    done: Done,
  ): void {
    const { commands, keys, copies } = transaction;
    const key = keys[0] ?? transactions.runWithoutKeys(transaction, { complete: done });
    if (key === undefined) return;
    const isWrite = commands.some(args => this.#commandOf(args).isWrite);
    const operation: SlotTransaction = {
      ...transaction,
      kind: 'transaction',
      db,
      slot: slotOf(key),
      key,
      keys: keys.length === 0 ? [key] : keys,
      isWrite,
      // Another owner may have fetched one record of a script's changes ahead of the rest, which a reader must not see.
      needsFirstOwner:
        !isWrite || copies !== undefined || commands.some(args => needsOrder(this.#commandOf(args), args)),
      need,
      readNeed,
    };
    run(operation, done);
  }

  readonly #runOperation: RunOperation = (operation, done) => this.#parts.keys.run(operation, done);

  #settings(): Settings {
    const { db, readLevel, writeLevel } = this.#parts.connection.selected;
    return { transactions: this.#transactions!, db, need: writeLevel, readNeed: readLevel };
  }

  #caller(): Caller | undefined {
    const { id: clientId, db, user } = this.#parts.connection;
    const renames = this.#environment.server.renames?.text;
    if (renames === undefined && user.rules.permissions.isUnrestricted) return undefined;
    return { clientId, db, user: user.name, permissions: user.rules.permissionsText, renames };
  }

  /** The distinct keys that the commands declare. It stops at one more than a transaction may have. */
  #keysOf(commands: Commands): readonly Buffer[] {
    const keys = new Map<string, Buffer>();
    for (const args of commands) {
      const command = this.#commandOf(args);
      for (const index of command.keyIndexes(args))
        if (keys.set(keyName(args[index]!), args[index]!).size > MAX_KEYS_OF_TRANSACTION) return [...keys.values()];
    }
    return [...keys.values()];
  }

  #commandOf(args: readonly Buffer[]): RegisteredCommand {
    return this.#environment.table.lookupCall(args)!;
  }
}

/** Whether a write goes to the first owner even where any owner coordinates the others. */
function needsOrder(command: RegisteredCommand, args: readonly Buffer[]): boolean {
  const { name } = command;
  return (
    command.needsTransaction(args) ||
    name === 'setnx' ||
    (name === 'set' && args.slice(3).some(option => isKeyword(option, 'nx')))
  );
}

function haveOneSlot(keys: readonly Buffer[]): boolean {
  return new Set(keys.map(key => slotOf(key))).size <= 1;
}

/** Each node has its own script cache, so the client's node keeps the scripts, and sends the source with each call. */
function withSource(
  transactions: Transactions,
  { name }: RegisteredCommand,
  args: readonly Buffer[],
): readonly Buffer[] {
  if (name === 'eval' || name === 'eval_ro') transactions.cacheScript(args[1]!);
  const evaluation = SOURCE_COMMANDS[name];
  if (evaluation === undefined) return args;
  const source = transactions.scriptOf(args[1]!);
  if (source !== undefined) return [evaluation, source, ...args.slice(2)];
  // A blank hash gets `NOSCRIPT` even from an owner that has cached the script for another client.
  return args.with(1, Buffer.alloc(args[1]!.length));
}
