import type { CrdtKeys } from '../../commands/core/context.ts';
import {
  ANY_LENGTH,
  type KeyOperation,
  type SlotTransaction,
  transactionOf,
} from '../../commands/core/key-operation.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { replyValue } from '../../commands/core/replies.ts';
import { SLICE_SIZE } from '../../commands/core/time-slicing.ts';
import { type KeyedDatabase, NEEDS_PEERS, type TentativeReader } from '../../engine/database.ts';
import type { SessionState } from '../../engine-host/session-state.ts';
import { Fifo } from '../../lib/fifo.ts';
import { isLfu } from '../../protocol/redis/eviction-policy.ts';
import { SlotCounts } from '../../protocol/redis/slot-counts.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { writeReply } from '../../protocol/resp/encoded-reply.ts';
import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import { bytesOf } from '../../storage/operations/detached-value.ts';
import type { Mutation } from '../../storage/operations/mutation.ts';
import { errorOf, errorOfAll, isCollection, type Outcome, WRITTEN } from '../../storage/operations/outcome.ts';
import { NEVER } from '../../storage/records/record.ts';
import { WRONG_TYPE } from '../../storage/records/value-type.ts';
import type {
  LongRead,
  ReadMode,
  ReadReply,
  ReadsReply,
  WriteReply,
  WritesReply,
  Written,
} from '../../types/dataset/dataset-keys.ts';
import type { ReplyQueue } from '../connection/reply-queue.ts';
import type { SelectedKeyspace } from '../connection/selected-keyspace.ts';
import type { ClientAccount } from './client-account.ts';
import { firstReadMaxBytes, MultiKeyCommand, type MultiKeyHost } from './multi-key-command.ts';
import { OperationWindow } from './operation-window.ts';
import { ReadRuns } from './read-runs.ts';
import type { SessionEnvironment } from './session-environment.ts';
import { SetRun } from './set-run.ts';

/**
 * A connection's access to keys. If the local store can serve a command, it replies synchronously without allocating.
 * Otherwise the command reserves a position in the reply queue.
 */
export class SessionKeys implements CrdtKeys {
  readonly #account: ClientAccount;
  readonly #selected: SelectedKeyspace;
  readonly #replies: ReplyQueue;
  readonly #environment: SessionEnvironment;
  /** This connection's operations in flight, by slot. */
  readonly #inFlight = new SlotCounts();
  readonly #window: OperationWindow;
  readonly #readRuns: ReadRuns;
  /** The latest one of the current socket read. */
  #setRun: SetRun | undefined;
  /** Long commands that have yielded to other clients. */
  readonly #paused = new Fifo<() => void>();
  /** The latest multi-key command, until it completes. */
  #multiKey: MultiKeyCommand | undefined;
  /** Whether all later commands wait for one that takes several steps. */
  #isExclusive = false;
  readonly #onProgress: () => void;

  constructor(
    selected: SelectedKeyspace,
    replies: ReplyQueue,
    account: ClientAccount,
    environment: SessionEnvironment,
    onProgress: () => void,
  ) {
    this.#selected = selected;
    this.#replies = replies;
    this.#account = account;
    this.#environment = environment;
    this.#window = new OperationWindow(environment, selected, {
      isCongested: () => account.isCongested,
      wake: onProgress,
    });
    this.#onProgress = onProgress;
    this.#readRuns = new ReadRuns({
      selected,
      replies,
      window: this.#window,
      budget: environment.budget,
      inFlight: this.#inFlight,
      counters: environment.counters,
      readAgain: (database, operation, pending) => {
        const write = operation.kind === 'transaction' ? replyOf : this.#readReplyOf('value', replyValue);
        this.#runIn(database, undefined, operation, outcome => replies.fill(pending, write, outcome));
      },
      onProgress,
    });
  }

  get showsHits(): boolean {
    return isLfu(this.#selected.keyed!.policy.evictionPolicy);
  }

  /** Whether `mustWait` can be true for any key. */
  get hasInFlight(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Whether the next command must wait until some operations have completed. Commands start in order. */
  get isSaturated(): boolean {
    const hasUnstarted = this.#isExclusive || this.#multiKey?.hasUnstarted === true;
    return hasUnstarted || this.#window.isFull || this.#selected.keyed?.isThrottled === true;
  }

  /**
   * Whether a command on this key must wait for this connection's earlier operation on the same slot. Otherwise it
   * could miss an earlier write, change the result of an earlier read, or return an older version than an earlier read.
   *
   * @param mayFollow whether it is a single operation, which can follow the earlier ones if they are all in one open run.
   */
  mustWait(key: Buffer, mayFollow = false): boolean {
    const slot = this.#slotOf(key);
    const count = this.#inFlight.countOf(slot);
    return count > 0 && !(mayFollow && this.#window.runs.runOf(this.#selected.keyed, slot)?.countOn(slot) === count);
  }

  #isInOpenRun(slot: number): boolean {
    return this.#inFlight.has(slot) && this.#window.runs.runOf(this.#selected.keyed, slot) !== undefined;
  }

  /** The writes from now until `submitRuns` share a message if they have the same owner. */
  openRuns(): void {
    this.#window.runs.open();
  }

  /** @returns whether there was a run. */
  submitRuns(): boolean {
    this.#setRun = undefined;
    return this.#window.runs.submit();
  }

  #slotOf(key: Buffer): number {
    return this.#selected.keyed?.slotOf?.(key) ?? slotOf(key);
  }

  /** Suspends a long command until a later event-loop iteration. */
  pause(resume: () => void): void {
    this.#paused.put(resume);
    this.#onProgress();
  }

  /** Whether a command is paused. Later commands wait until it has run. */
  get hasPaused(): boolean {
    return !this.#paused.isEmpty;
  }

  /** Starts the operations that have waited, and resumes the first paused command. Call this in the event-loop iteration after `onProgress`. */
  resume(): void {
    this.#window.startQueued();
    const resume = this.#paused.peek();
    if (resume === undefined) return;
    this.#paused.drop();
    const hasOthers = !this.#paused.isEmpty;
    resume();
    if (hasOthers) this.#onProgress();
  }

  read(key: Buffer, wanted: ReadMode, project: ReadReply): void {
    const slot = this.#slotOf(key);
    const { keyed, sessionState, readNeed } = this.#selected;
    const { member, counters } = this.#environment;
    if (member.unavailableReason !== undefined || this.#isInOpenRun(slot))
      return this.#readFromPeers(slot, key, wanted, project);
    if (readNeed > 1 && project === replyValue && this.#tryReadTentatively(slot, key, this.#readRuns.ofGet)) return;
    const found = keyed!.findHere(slot, key, readNeed, sessionState);
    if (found === NEEDS_PEERS) return this.#readFromPeers(slot, key, wanted, project);
    counters.countRead(found);
    project(this.#replies.current, found);
  }

  #tryReadTentatively(slot: number, key: Buffer, reader: TentativeReader): boolean {
    const { keyed, readLevel, sessionState } = this.#selected;
    // `HOTKEYS` needs the size of each reply.
    if (sessionState !== undefined || this.#environment.hotKeys.isActive || this.#window.isFull) return false;
    return keyed!.tryReadTentatively?.(slot, key, readLevel, reader) === true;
  }

  #readFromPeers(slot: number, key: Buffer, wanted: ReadMode, project: ReadReply): void {
    const wantsValue = wanted === 'value' || wanted === 'object';
    const operation = readOf(this.#selected, slot, key, wantsValue ? ANY_LENGTH : 0);
    this.#runForReply(operation, this.#readReplyOf(wanted, project));
  }

  #readReplyOf(wanted: ReadMode, project: ReadReply): (reply: ReplyWriter, outcome: Outcome) => void {
    const needsString = wanted === 'value' || wanted === 'length';
    return (reply, outcome) => {
      if (outcome.status !== 'read') return reply.error(errorOf(outcome));
      this.#environment.counters.countRead(outcome.found);
      if (needsString && isCollection(outcome.found)) reply.error(WRONG_TYPE);
      else project(reply, outcome.found);
    };
  }

  /** As in `CommandContext`. */
  exists(key: Buffer, done: (result: boolean | string) => void): void {
    this.run(readOf(this.#selected, slotOf(key), key, 0), outcome =>
      done(outcome.status === 'read' ? outcome.found !== undefined : errorOf(outcome)),
    );
  }

  readInSlices(
    key: Buffer,
    begin: (value: Uint8Array | undefined) => LongRead,
    forCollection?: readonly Buffer[],
  ): void {
    const pending = this.#replies.defer();
    const { keyed, sessionState } = this.#selected;
    const call =
      forCollection && this.#transactionOf(this.#environment.table.lookupCall(forCollection)!, forCollection);
    const runFrom = (read: LongRead, from: number): void => {
      const to = Math.min(from + SLICE_SIZE, read.steps);
      if (read.run(from, to) || to === read.steps) pending.fill(reply => read.reply(reply));
      else this.pause(() => runFrom(read, to));
    };
    this.run(readOf(this.#selected, slotOf(key), key, ANY_LENGTH), outcome => {
      if (outcome.status !== 'read') return pending.fill(reply => reply.error(errorOf(outcome)));
      const { found } = outcome;
      this.#environment.counters.countRead(found);
      if (!isCollection(found)) runFrom(begin(found && bytesOf(found)), 0);
      else if (call === undefined) pending.fill(reply => reply.error(WRONG_TYPE));
      else this.#runIn(keyed!, sessionState, call, result => this.#replies.fill(pending, replyOf, result));
    });
  }

  readAll(keys: readonly Buffer[], wantsValue: boolean, project: ReadsReply): void {
    const maxValueBytes = wantsValue ? firstReadMaxBytes(keys.length) : 0;
    const settings = this.#settings();
    const operationOf = (i: number): KeyOperation => readOf(settings, slotOf(keys[i]!), keys[i]!, maxValueBytes);
    this.#runAll(slotsOf(keys), operationOf, (reply, outcomes) => {
      const found = outcomes.map(outcome => (outcome.status === 'read' ? outcome.found : undefined));
      for (const each of found) this.#environment.counters.countRead(each);
      project(reply, found);
    });
  }

  set(key: Buffer, value: Buffer): void {
    const database = this.#selected.keyed!;
    const { sessionState, writeNeed } = this.#selected;
    const slot = this.#slotOf(key);
    const { member, keyspaceEvents } = this.#environment;
    const mayBeLocal =
      member.unavailableReason === undefined && !keyspaceEvents.hasCommandEvents && !this.#isInOpenRun(slot);
    const isStored = mayBeLocal && database.trySetLocally?.(slot, key, value, writeNeed, sessionState) === true;
    const isAcknowledged = isStored && !database.durability.waitsForDisk;
    if (this.#setRun?.tryJoin() !== true) {
      if (isAcknowledged) return this.#replies.current.ok();
      this.#setRun = new SetRun(this.#replies, this.#environment.clock);
    }
    const complete = this.#setRun.add();
    if (isAcknowledged) complete(WRITTEN);
    else if (isStored) this.#replyWhenDurable(database, complete);
    else {
      const mutation = { kind: 'set', value, expiry: NEVER, condition: 'always', returnBefore: false } as const;
      this.run(writeOf(this.#selected, key, mutation, slot), complete);
    }
  }

  /** Later commands of this connection already see the value, so they need not wait. */
  #replyWhenDurable({ durability }: KeyedDatabase, reply: (outcome: Outcome) => void): void {
    const complete = (outcome: Outcome): void => {
      reply(outcome);
      this.#onProgress();
    };
    durability.complete(WRITTEN, { complete });
  }

  write(key: Buffer, mutation: Mutation, project: WriteReply): void {
    this.#runForReply(writeOf(this.#selected, key, mutation, this.#slotOf(key)), (reply, outcome) => {
      if (outcome.status !== 'written') return reply.error(errorOf(outcome));
      if (mutation.returnBefore && mutation.kind !== 'add') this.#environment.counters.countRead(outcome.before);
      project(reply, outcome);
    });
  }

  writeAll(keys: readonly Buffer[], mutationOf: (index: number) => Mutation, project: WritesReply): void {
    const settings = this.#settings();
    const slots = slotsOf(keys);
    const database = this.#selected.keyed!;
    const { admitted } = this.#environment.budget;
    const error = database.checkMemory?.(slots, mutationOf, admitted.reservedBytes(database.policy));
    if (error !== undefined) return this.#replies.defer().fill(reply => reply.error(error));
    admitted.add(settings.db, keys.length, mutationOf);
    const operationOf = (i: number): KeyOperation => writeOf(settings, keys[i]!, mutationOf(i));
    this.#runAll(slots, operationOf, (reply, outcomes) => project(reply, outcomes as readonly Written[]));
  }

  call(args: readonly Buffer[], command = this.#environment.table.lookupCall(args)!): void {
    const { keyed, readNeed, sessionState } = this.#selected;
    const { member, keyspaceEvents, counters } = this.#environment;
    const transaction = this.#transactionOf(command, args);
    const { slot, keys } = transaction;
    const mayBeLocal = !command.isWrite && member.unavailableReason === undefined && !keyspaceEvents.hasCommandEvents;
    if (mayBeLocal && readNeed > 1 && this.#tryReadTentatively(slot, keys[0]!, this.#readRuns.ofCall(transaction)))
      return;
    const outcome = mayBeLocal ? keyed!.executeHere?.(transaction, readNeed, sessionState) : undefined;
    if (outcome === undefined) return this.#runForReply(transaction, replyOf);
    counters.countReads(1, 0);
    replyOf(this.#replies.current, outcome);
  }

  #transactionOf(command: RegisteredCommand, args: readonly Buffer[]): SlotTransaction {
    const { db, readLevel: readNeed, writeLevel: need } = this.#selected;
    const key = args[command.keyIndexes(args)[0]!]!;
    return transactionOf({ command, args }, this.#replies.protocol, {
      db,
      slot: this.#slotOf(key),
      key,
      need,
      readNeed,
    });
  }

  /**
   * Runs a command that takes several steps. Later commands on its slots wait until it calls `end`, and the replies of
   * its steps count as held.
   *
   * @param isExclusive whether all later commands wait.
   */
  runSteps(slots: readonly number[], isExclusive: boolean, steps: (run: RunOperation, end: () => void) => void): void {
    const { keyed, sessionState } = this.#selected;
    let reportsProgress = false;
    let heldBytes = 0;
    if (isExclusive) this.#isExclusive = true;
    for (const slot of slots) this.#inFlight.add(slot);
    steps(
      (operation, done) => {
        const complete = (outcome: Outcome): void => {
          const bytes = outcome.status === 'replied' ? outcome.reply.length : 0;
          heldBytes += bytes;
          this.#window.hold(bytes);
          done(outcome);
        };
        this.#window.run(keyed!, operation, { complete }, sessionState);
      },
      () => {
        this.#window.hold(-heldBytes);
        if (isExclusive) this.#isExclusive = false;
        for (const slot of slots) this.#inFlight.remove(slot);
        if (reportsProgress) this.#onProgress();
      },
    );
    reportsProgress = true;
  }

  /** Captures the settings for operations created later, when the connection may have selected another keyspace. */
  #settings(): OperationSettings {
    const { db, readLevel, writeLevel } = this.#selected;
    return { db, readLevel, writeLevel };
  }

  /** Runs one operation. Later commands on its slot wait until it completes. */
  run(operation: KeyOperation, done: (outcome: Outcome) => void): void {
    this.#runIn(this.#selected.keyed!, this.#selected.sessionState, operation, done);
  }

  #runIn(
    database: KeyedDatabase,
    state: SessionState | undefined,
    operation: KeyOperation,
    done: (outcome: Outcome) => void,
  ): void {
    let reportsProgress = false;
    const complete = (outcome: Outcome): void => {
      this.#inFlight.remove(operation.slot);
      done(outcome);
      if (reportsProgress) this.#onProgress();
    };
    this.#inFlight.add(operation.slot);
    this.#window.run(database, operation, { complete }, state);
    reportsProgress = true;
  }

  #runForReply(operation: KeyOperation, write: (reply: ReplyWriter, outcome: Outcome) => void): void {
    const pending = this.#replies.defer();
    this.run(operation, outcome => this.#replies.fill(pending, write, outcome));
  }

  /** Runs several operations for one reply. If any fail, the reply is an error. */
  #runAll(
    slots: Uint16Array,
    operationOf: (index: number) => KeyOperation,
    project: (reply: ReplyWriter, outcomes: Outcome[]) => void,
  ): void {
    const pending = this.#replies.defer();
    const database = this.#selected.keyed!;
    const { sessionState } = this.#selected;
    const host: MultiKeyHost = {
      inFlight: this.#inFlight,
      account: this.#account,
      maxReplyBytes: this.#environment.maxReplyBytes,
      run: (operation, sink) => this.#window.run(database, operation, sink, sessionState),
      fieldCount: ({ slot, key }) => database.collections.fieldCount(slot, key),
      pause: command => this.pause(() => command.resume()),
      onProgress: this.#onProgress,
    };
    const command = new MultiKeyCommand(slots, operationOf, host, outcomes => {
      if (this.#multiKey === command) this.#multiKey = undefined;
      const error = errorOfAll(outcomes);
      pending.fill(reply => (error === undefined ? project(reply, outcomes) : reply.error(error)));
    });
    this.#multiKey = command;
    command.resume();
  }
}

export type RunOperation = (operation: KeyOperation, done: (outcome: Outcome) => void) => void;

/** The connection's settings that accompany each operation. */
type OperationSettings = Pick<SelectedKeyspace, 'db' | 'readLevel' | 'writeLevel'>;

function readOf({ db, readLevel }: OperationSettings, slot: number, key: Buffer, maxValueBytes: number): KeyOperation {
  return { kind: 'read', db, slot, key, need: readLevel, maxValueBytes };
}

function writeOf(
  { db, readLevel, writeLevel }: OperationSettings,
  key: Buffer,
  mutation: Mutation,
  slot = slotOf(key),
): KeyOperation {
  return { kind: 'write', db, slot, key, mutation, need: writeLevel, readNeed: readLevel, session: undefined };
}

/** A loop, because `Uint16Array.from` takes ten times as long. */
function slotsOf(keys: readonly Buffer[]): Uint16Array {
  const slots = new Uint16Array(keys.length);
  for (let i = 0; i < keys.length; i++) slots[i] = slotOf(keys[i]!);
  return slots;
}

export function replyOf(reply: ReplyWriter, outcome: Outcome): void {
  if (outcome.status === 'replied') writeReply(reply, outcome.reply);
  else reply.error(errorOf(outcome));
}
