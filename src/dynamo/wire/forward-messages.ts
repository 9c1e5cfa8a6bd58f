import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Call, KeyCopy, KeyOperation, SlotTransaction, Transaction } from '../../commands/core/key-operation.ts';
import { ANY_LENGTH, transactionOf } from '../../commands/core/key-operation.ts';
import { knownCommand } from '../../commands/execution/command-lookup.ts';
import { Census } from '../../commands/ports/census.ts';
import { naturalOf, readNatural, readStamp, readWord } from '../../engine-host/wire/checked-reads.ts';
import {
  BODY_THRESHOLD_BYTES,
  type Encoded,
  endMessage,
  LONG_MESSAGE_BYTES,
  MessageType,
} from '../../engine-host/wire/message-type.ts';
import type { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { assert } from '../../lib/assert.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import type { ReplicaCount } from '../../lib/replica-count.ts';
import { parseUnits } from '../../protocol/redis/decimals.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { bytesOf, DetachedValue } from '../../storage/operations/detached-value.ts';
import type { ExpireCondition, Mutation } from '../../storage/operations/mutation.ts';
import { exceedsReplyLimit, type LiveValue, type Outcome } from '../../storage/operations/outcome.ts';
import { MAX_NUMBER_BYTES } from '../../storage/records/counter-crdt.ts';
import { NO_ENTRIES, type SlotVector } from '../../storage/records/slot-vector.ts';
import { CRDT_TYPES, type CrdtType } from '../../storage/records/value-type.ts';
import { readRequirement, readVersion, writeRequirement, writeVersion } from './former-sessions.ts';
import { readVector, writeVector } from './session-messages.ts';

/** Requests that a replica coordinate an operation, or a `Run` of them in one keyspace, for a client of the sender. */
export interface Forward {
  /** A sequence number per `actor`: the two together identify duplicates. */
  readonly id: number;
  readonly actor: ActorIndex;
  readonly epoch: number;
  readonly operations: readonly KeyOperation[];
  /** The sender's wall clock, by which it has turned TTLs into times. A message without it has a single operation. */
  readonly sentAtMs?: number | undefined;
  /** Set if the clients have sessions. Their writes get higher timestamps, and so supersede all that they have seen. */
  readonly afterStamp?: Stamp | undefined;
  /** Whether the message was long enough for shorter ones to overtake it on the link. */
  readonly isLong: boolean;
}

export interface ForwardReply {
  readonly id: number;
  /** One for each operation, or a single `Declined`. */
  readonly outcomes: readonly (Outcome | Declined)[];
}

/**
 * The receiver has run nothing. `declined`: it cannot coordinate now, for example because its clock is skewed. `moved`:
 * according to its ring it is not a replica of the key.
 */
export type Declined =
  { readonly status: 'declined'; readonly reason: string } | { readonly status: 'moved'; readonly reason: string };

export function isDeclined(outcome: Outcome | Declined): outcome is Declined {
  return outcome.status === 'declined' || outcome.status === 'moved';
}

/** The maximum length of a value in the reply. */
export function maxReplyBytesOf(operation: KeyOperation): number {
  if (operation.kind === 'read') return operation.maxValueBytes;
  return operation.kind !== 'write' || operation.mutation.returnBefore === true ? ANY_LENGTH : 0;
}

/** The message's type, which the decoder has read before. */
const TYPE_BYTES = 1;

/** The levels that have the three highest codes. */
const HIGH_LEVELS = ['local-quorum', 'local-one', 'all'] as const;
const FIRST_HIGH_LEVEL = 253;

/** Encodes R or W in one byte. */
function countCode(count: ReplicaCount): number {
  if (typeof count === 'number') return count;
  return count === 'quorum' ? 0 : count === 'one' ? 1 : FIRST_HIGH_LEVEL + HIGH_LEVELS.indexOf(count);
}

function countOf(code: number): ReplicaCount {
  return code === 0 ? 'quorum' : code < FIRST_HIGH_LEVEL ? code : HIGH_LEVELS[code - FIRST_HIGH_LEVEL]!;
}

/** The codes of operations. */
const [READ, SET, DELETE, EXPIRE, ADD] = [0, 1, 2, 3, 4];
/** The short form of a transaction that has a `call`. */
const CALL = 5;
const TRANSACTION = 6;
/** Precedes a write's deadline (f64) and its own code. */
const DEADLINE = 7;
/** Precedes the sender's clock, `afterStamp` or 0, and the number of operations (u8). Each begins with a vector. */
const RUN = 8;
/** In a run, precedes an operation's `maxReplyBytes` (u32) and its deadline or code. */
const REPLY_LIMIT = 9;

/** The flags of a transaction. Only release 0.8.0 sends a version for each key. */
const [IS_WRITE, IS_MULTI, NEEDS_FIRST_OWNER, HAS_CALLER, HAS_VERSIONS, HAS_COPIES, HAS_CENSUS, HAS_OBSERVED] = [
  1, 2, 4, 8, 16, 32, 64, 128,
];

/** The code of a result: nothing, a string, or `COLLECTION` plus an index in `CRDT_TYPES`. */
const [NOTHING, STRING, COLLECTION] = [0, 1, 2];

const SET_CONDITIONS = ['always', 'absent', 'present'] as const;
const EXPIRE_CONDITIONS = ['always', 'not-expiring', 'expiring', 'later', 'sooner', 'expiring-sooner'] as const;
const KEEP_EXPIRY = -1;

/** The flags of a mutation. Only a run has `ABSOLUTE`. */
const [RETURN_BEFORE, ADMITTED, ABSOLUTE] = [1, 2, 4];

const OUTCOMES = ['read', 'written', 'unavailable', 'refused', 'declined', 'moved', 'replied', 'transacted'] as const;
/** Precedes the number of outcomes (u8) in the reply to a `RUN`. Each begins with a vector. */
const OUTCOMES_OF_RUN = OUTCOMES.length;
/** Precedes the length of a reply that exceeds the `REPLY_LIMIT`. */
const TOO_LONG = OUTCOMES_OF_RUN + 1;

/**
 * Encodes and decodes forwarded operations and their outcomes. Decoders start after the type byte. The value of the last
 * operation or outcome is the rest of the message, and those of the others have a length.
 */
export class ForwardMessages {
  readonly #records: RecordCodec;
  readonly #out = new ByteWriter();

  constructor(records: RecordCodec) {
    this.#records = records;
  }

  /** @param vectorOf gives what is sent as an operation's `session`. */
  encodeForward(
    { id, actor, epoch, operations, sentAtMs, afterStamp }: Omit<Forward, 'isLong'>,
    vectorOf = ({ session }: KeyOperation): SlotVector => session ?? NO_ENTRIES,
  ): Encoded {
    const [out, records, first] = [this.#out, this.#records, operations[0]!];
    out.reset();
    if (sentAtMs === undefined && afterStamp !== undefined) {
      out.u8(MessageType.sessionForward);
      writeRequirement(out, records, afterStamp, vectorOf(first));
    }
    this.#begin(MessageType.forward, id);
    const name = records.actors.encode(actor);
    out.u16(name.length);
    out.raw(name);
    out.u32(epoch);
    out.u8(first.db);
    out.bytes(first.key);
    out.u8(countCode(first.need));
    if (sentAtMs === undefined) return endMessage(out, this.#writeOperation(first, false));
    out.u8(RUN);
    out.natural(sentAtMs);
    out.natural(afterStamp ?? 0);
    out.u8(operations.length);
    let value: Uint8Array | undefined;
    for (let i = 0; i < operations.length; i++) {
      const operation = operations[i]!;
      if (value !== undefined) out.bytes(value);
      if (i > 0) {
        out.bytes(operation.key);
        out.u8(countCode(operation.need));
      }
      writeVector(out, records, afterStamp === undefined ? NO_ENTRIES : vectorOf(operation));
      value = this.#writeOperation(operation, true);
    }
    return endMessage(out, value);
  }

  /** Writes what follows the key and the level. @returns the value that must follow, if it has one. */
  #writeOperation(operation: KeyOperation, isInRun: boolean): Uint8Array | undefined {
    const out = this.#out;
    if (operation.kind === 'read') {
      out.u8(READ);
      return void out.u32(operation.maxValueBytes);
    }
    if (isInRun && operation.maxReplyBytes !== undefined) {
      out.u8(REPLY_LIMIT);
      out.u32(operation.maxReplyBytes);
    }
    if (operation.deadlineMs !== undefined) {
      out.u8(DEADLINE);
      out.f64(operation.deadlineMs);
    }
    out.u8(operation.kind === 'write' ? mutationCode(operation.mutation) : operation.call ? CALL : TRANSACTION);
    out.u8(countCode(operation.readNeed));
    if (operation.kind === 'write') return writeMutation(out, operation.mutation, isInRun);
    return void (operation.call ? writeCall(out, operation, operation.call) : this.#writeTransaction(operation));
  }

  /** Decodes a message that begins with a session in the form of release 0.8.0. */
  decodeSessionForward(input: ByteReader): Forward {
    const length = TYPE_BYTES + input.remaining;
    const [afterStamp, session] = readRequirement(input, this.#records);
    // Skips the type byte of the enclosed message.
    input.u8();
    return { ...this.decodeForward(input, session, length), afterStamp };
  }

  decodeForward(input: ByteReader, session = NO_ENTRIES, length = TYPE_BYTES + input.remaining): Forward {
    const id = readNatural(input, 'an operation number');
    const actor = this.#records.actors.read(input, input.u16());
    const epoch = input.u32();
    const db = input.u8();
    let key = input.bytes();
    let need = countOf(input.u8());
    const code = input.u8();
    const isLong = length > LONG_MESSAGE_BYTES;
    if (code !== RUN)
      return { id, actor, epoch, operations: [this.#readOperation(input, db, key, need, session, code, true)], isLong };
    const sentAtMs = readNatural(input, 'a time');
    const afterStamp = readStamp(input) || undefined;
    const operations: KeyOperation[] = [];
    for (let left = Math.max(1, input.u8()); left > 0; left--) {
      if (operations.length > 0) {
        key = input.bytes();
        need = countOf(input.u8());
      }
      const vector = readVector(input, this.#records);
      operations.push(this.#readOperation(input, db, key, need, vector, input.u8(), left === 1));
    }
    return { id, actor, epoch, operations, sentAtMs, afterStamp, isLong };
  }

  #readOperation(
    input: ByteReader,
    db: number,
    key: Buffer,
    need: ReplicaCount,
    vector: SlotVector,
    code: number,
    isLast: boolean,
  ): KeyOperation {
    if (code === REPLY_LIMIT || code === DEADLINE) {
      const limit = code === DEADLINE ? { deadlineMs: input.f64() } : { maxReplyBytes: input.u32() };
      const next = input.u8();
      if (next >= code) throw new MalformedMessageError('Cannot read an operation: its limits are out of order');
      return { ...this.#readOperation(input, db, key, need, vector, next, isLast), ...limit };
    }
    const slot = slotOf(key);
    const session = vector.length === 0 ? undefined : vector;
    if (code === READ) return { kind: 'read', db, slot, key, need, maxValueBytes: input.u32(), session };
    const readNeed = countOf(input.u8());
    if (code === CALL) return transactionOf(...readCall(input), { db, slot, key, need, readNeed, session });
    if (code !== TRANSACTION)
      return { kind: 'write', db, slot, key, mutation: readMutation(code, input, isLast), need, readNeed, session };
    const transaction = this.#readTransaction(input, db, vector);
    if (transaction.keys.some(each => slotOf(each) !== slot))
      throw new MalformedMessageError('Cannot read a transaction: its keys have different slots');
    return { kind: 'transaction', db, slot, key, need, readNeed, ...transaction };
  }

  /**
   * @param maxValueBytes for the last outcome. A longer value is left out; its length and expiry are sent.
   * @param seen what is sent as each outcome's `seen`.
   * @param isToRun whether the request had the form `RUN`.
   */
  encodeReply(
    { id, outcomes }: ForwardReply,
    maxValueBytes: number,
    seen: readonly (SlotVector | undefined)[] = [],
    isToRun = false,
  ): Encoded {
    const [out, records] = [this.#out, this.#records];
    out.reset();
    if (!isToRun) {
      if (seen[0] !== undefined) {
        out.u8(MessageType.sessionForwardReply);
        writeVersion(out, records, seen[0]);
      }
      this.#begin(MessageType.forwardReply, id);
      return endMessage(out, this.#writeOutcome(outcomes[0]!, maxValueBytes, seen[0]));
    }
    this.#begin(MessageType.forwardReply, id);
    out.u8(OUTCOMES_OF_RUN);
    out.u8(outcomes.length);
    let value: Uint8Array | undefined;
    for (let i = 0; i < outcomes.length; i++) {
      if (value !== undefined) out.bytes(value);
      writeVector(out, records, seen[i] ?? NO_ENTRIES);
      value = this.#writeOutcome(outcomes[i]!, i === outcomes.length - 1 ? maxValueBytes : MAX_NUMBER_BYTES);
    }
    return endMessage(out, value);
  }

  /**
   * @param seenOfKeys for a session of release 0.8.0, which needs a version for each key of a transaction.
   * @returns the value that must follow, if it has one.
   */
  #writeOutcome(outcome: Outcome | Declined, maxValueBytes: number, seenOfKeys?: SlotVector): Uint8Array | undefined {
    const out = this.#out;
    if (outcome.status === 'refused' && outcome.replyBytes !== undefined) {
      out.u8(TOO_LONG);
      return void out.natural(outcome.replyBytes);
    }
    const otherKeys = outcome.status === 'replied' && seenOfKeys !== undefined ? outcome.otherKeys : undefined;
    out.u8(OUTCOMES.indexOf(otherKeys === undefined ? outcome.status : 'transacted'));
    if (otherKeys !== undefined) out.u32(otherKeys.length);
    for (const key of otherKeys ?? []) {
      out.bytes(key);
      writeVersion(out, this.#records, seenOfKeys!);
    }
    switch (outcome.status) {
      case 'read':
        return writeLiveValue(out, outcome.found, maxValueBytes);
      case 'written':
        out.u8(outcome.applied ? 1 : 0);
        return writeLiveValue(out, outcome.before, maxValueBytes);
      case 'replied':
        out.natural(outcome.expiryAtMs);
        return outcome.reply;
      default:
        return void out.text(outcome.status === 'refused' ? outcome.error : outcome.reason);
    }
  }

  /** Decodes a reply that begins with a version in the form of release 0.8.0. */
  decodeSessionReply(input: ByteReader): ForwardReply {
    const seen = readVersion(input, this.#records);
    input.u8();
    return this.decodeReply(input, seen);
  }

  decodeReply(input: ByteReader, seen = NO_ENTRIES): ForwardReply {
    const id = readNatural(input, 'an operation number');
    const code = input.u8();
    if (code !== OUTCOMES_OF_RUN) return { id, outcomes: [this.#readOutcome(input, code, seen, true)] };
    const outcomes: Outcome[] = [];
    for (let left = Math.max(1, input.u8()); left > 0; left--) {
      const vector = readVector(input, this.#records);
      const outcome = this.#readOutcome(input, input.u8(), vector, left === 1);
      if (isDeclined(outcome)) throw new MalformedMessageError('Cannot read the outcomes of a run: one is declined');
      outcomes.push(outcome);
    }
    return { id, outcomes };
  }

  #readOutcome(input: ByteReader, code: number, seen: SlotVector, isLast: boolean): Outcome | Declined {
    if (code === TOO_LONG) return exceedsReplyLimit(readNatural(input, 'a length'));
    const status = OUTCOMES[code];
    switch (status) {
      case 'read':
        return { status, found: readLiveValue(input, isLast), seen };
      case 'written':
        return { status, applied: input.u8() === 1, before: readLiveValue(input, isLast), seen };
      case 'replied':
        return { status, expiryAtMs: readNatural(input, 'a time'), reply: readValue(input, isLast), seen };
      case 'transacted': {
        const others = Array.from(
          { length: input.count(4) },
          () => [input.bytes(), readVersion(input, this.#records)] as const,
        );
        const ofAll = { otherKeys: others.map(([key]) => key), seen: [seen, ...others.map(([, each]) => each)].flat() };
        return {
          status: 'replied',
          expiryAtMs: readNatural(input, 'a time'),
          reply: readValue(input, isLast),
          ...ofAll,
        };
      }
      case 'refused':
        return { status, error: input.text() };
      case undefined:
        throw new MalformedMessageError(`Cannot read an outcome: ${code} is unknown`);
      default:
        return { status, reason: input.text() };
    }
  }

  #begin(type: number, id: number): ByteWriter {
    this.#out.u8(type);
    this.#out.natural(id);
    return this.#out;
  }

  #writeTransaction(transaction: SlotTransaction): void {
    const { isWrite, isMulti, needsFirstOwner, protocol, keys, commands, caller, copies, census, observed } =
      transaction;
    const out = this.#out;
    const flags = (isWrite ? IS_WRITE : 0) | (isMulti ? IS_MULTI : 0) | (needsFirstOwner ? NEEDS_FIRST_OWNER : 0);
    const parts = (caller ? HAS_CALLER : 0) | (copies ? HAS_COPIES : 0) | (census ? HAS_CENSUS : 0);
    out.u8(flags | parts | (observed ? HAS_OBSERVED : 0));
    out.u8(protocol);
    out.list(keys);
    if (caller !== undefined) {
      out.natural(caller.clientId);
      for (const text of [caller.user, caller.permissions, caller.renames ?? ''])
        out.bytes(Buffer.from(text, 'latin1'));
    }
    out.u32(commands.length);
    for (const args of commands) out.list(args);
    if (copies !== undefined) out.u32(copies.length);
    for (const { key, payload, expiryAtMs } of copies ?? []) {
      out.bytes(key);
      out.bytes(payload);
      out.natural(expiryAtMs);
    }
    census?.write(out);
    if (observed !== undefined) out.bytes(observed);
  }

  #readTransaction(
    input: ByteReader,
    db: number,
    vector: SlotVector,
  ): Transaction & Pick<SlotTransaction, 'isWrite' | 'needsFirstOwner' | 'session'> {
    const flags = input.u8();
    const has = (flag: number): boolean => (flags & flag) !== 0;
    const text = (): string => input.bytes().toString('latin1');
    const protocol = input.u8() === 3 ? 3 : 2;
    const keys = readArguments(input);
    const versions = has(HAS_VERSIONS) ? keys.flatMap(() => readVersion(input, this.#records)) : [];
    const session = vector.length + versions.length === 0 ? undefined : [...vector, ...versions];
    const caller = has(HAS_CALLER)
      ? {
          db,
          clientId: readNatural(input, 'a client'),
          user: text(),
          permissions: text(),
          renames: text() || undefined,
        }
      : undefined;
    const commands = Array.from({ length: input.count(4) }, () => readArguments(input));
    const readCopy = (): KeyCopy => ({
      key: input.bytes(),
      payload: input.bytes(),
      expiryAtMs: readNatural(input, 'a time'),
    });
    const copies = has(HAS_COPIES) ? Array.from({ length: input.count(8) }, readCopy) : undefined;
    const census = has(HAS_CENSUS) ? Census.read(input) : undefined;
    const observed = has(HAS_OBSERVED) ? input.bytes() : undefined;
    const [isWrite, isMulti, needsFirstOwner] = [has(IS_WRITE), has(IS_MULTI), has(NEEDS_FIRST_OWNER)];
    return { isWrite, isMulti, needsFirstOwner, protocol, keys, caller, commands, copies, census, observed, session };
  }
}

/** @returns the value that must follow, if it has one. */
function writeMutation(out: ByteWriter, mutation: Mutation, isInRun: boolean): Uint8Array | undefined {
  assert(mutation.kind !== 'raise', 'Cannot forward a raise: only a coordinator makes one');
  const isAdmitted = mutation.kind === 'set' && mutation.isAdmitted === true;
  const option = mutation.returnBefore === true ? RETURN_BEFORE : isAdmitted ? ADMITTED : 0;
  out.u8(option | (isInRun && mutation.isAbsolute === true ? ABSOLUTE : 0));
  switch (mutation.kind) {
    case 'set':
      out.u8(SET_CONDITIONS.indexOf(mutation.condition));
      if (mutation.expiry === 'keep') out.f64(KEEP_EXPIRY);
      else out.natural(mutation.expiry);
      return mutation.value;
    case 'delete':
      return undefined;
    case 'expire':
      out.u8(EXPIRE_CONDITIONS.indexOf(mutation.condition));
      return void out.natural(mutation.atMs);
    case 'add':
      out.u8(mutation.isInteger ? 1 : 0);
      return void out.text(mutation.amount);
  }
}

/** @returns the value that must follow, if it has one. It is valid until the store changes. */
function writeLiveValue(out: ByteWriter, found: LiveValue | undefined, maxValueBytes: number): Uint8Array | undefined {
  if (found === undefined) return void out.u8(NOTHING);
  const type = CRDT_TYPES.indexOf(found.type as CrdtType);
  out.u8(type < 0 ? STRING : COLLECTION + type);
  out.natural(found.length);
  out.natural(found.expiryAtMs);
  if (type >= 0) return Buffer.from(found.encoding ?? '');
  if (found.length > maxValueBytes) return NO_BYTES;
  return found.length < BODY_THRESHOLD_BYTES ? found.valueInPlace() : bytesOf(found);
}

function readValue(input: ByteReader, isLast: boolean): Buffer {
  return isLast ? input.rest() : input.bytes();
}

function mutationCode(mutation: Mutation): number {
  if (mutation.kind === 'set') return SET;
  if (mutation.kind === 'add') return ADD;
  return mutation.kind === 'delete' ? DELETE : EXPIRE;
}

function readMutation(code: number, input: ByteReader, isLast: boolean): Mutation {
  const option = input.u8();
  const returnBefore = (option & RETURN_BEFORE) !== 0;
  const isAbsolute = (option & ABSOLUTE) !== 0;
  switch (code) {
    case SET: {
      const condition = readWord(input, SET_CONDITIONS, 'a condition');
      const expiry = input.f64();
      return {
        kind: 'set',
        value: readValue(input, isLast),
        expiry: expiry === KEEP_EXPIRY ? 'keep' : naturalOf(expiry, 'a time'),
        condition,
        returnBefore,
        isAbsolute,
        isAdmitted: (option & ADMITTED) !== 0,
      };
    }
    case DELETE:
      return { kind: 'delete', returnBefore };
    case EXPIRE: {
      const condition: ExpireCondition = readWord(input, EXPIRE_CONDITIONS, 'a condition');
      return { kind: 'expire', atMs: readNatural(input, 'a time'), condition, returnBefore, isAbsolute };
    }
    case ADD:
      return { kind: 'add', isInteger: input.u8() === 1, amount: readNumber(input), returnBefore };
    default:
      throw new MalformedMessageError(`Cannot read a forwarded operation: kind ${code} is unknown`);
  }
}

/** Validates the amount of an increment. */
function readNumber(input: ByteReader): string {
  const text = input.text();
  if (parseUnits(text) === undefined)
    throw new MalformedMessageError('Cannot read an increment: its amount is not a number');
  return text;
}

function writeCall(out: ByteWriter, { isWrite, protocol }: SlotTransaction, { args }: Call): void {
  out.u8(isWrite ? 1 : 0);
  out.u8(protocol);
  out.list(args);
}

function readCall(input: ByteReader): [Call, protocol: 2 | 3] {
  // Whether it writes follows from the command.
  input.u8();
  const protocol = input.u8() === 3 ? 3 : 2;
  const args = readArguments(input);
  return [{ command: knownCommand(args), args }, protocol];
}

function readArguments(input: ByteReader): readonly Buffer[] {
  const args = Array.from({ length: input.count(4) }, () => input.bytes());
  if (args.length === 0) throw new MalformedMessageError('Cannot read a call: it has no command or no key');
  return args;
}

function readLiveValue(input: ByteReader, isLast: boolean): LiveValue | undefined {
  const code = input.u8();
  if (code === NOTHING) return undefined;
  const length = readNatural(input, 'a length');
  const expiryAtMs = readNatural(input, 'a time');
  const type = CRDT_TYPES[code - COLLECTION];
  if (type === undefined) return new DetachedValue(length, expiryAtMs, readValue(input, isLast));
  return new DetachedValue(length, expiryAtMs, undefined, {
    type,
    encoding: readValue(input, isLast).toString('latin1'),
  });
}
