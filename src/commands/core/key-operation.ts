import type { ActorIndex } from '../../cluster/clocks/actors.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import { isLocalLevel, type ReplicaCount } from '../../lib/replica-count.ts';
import { totalLength } from '../../lib/sum.ts';
import { type Mutation, needsRead, withShiftedTtl } from '../../storage/operations/mutation.ts';
import type { SlotVector } from '../../storage/records/slot-vector.ts';
import type { Census } from '../ports/census.ts';
import type { Caller } from './caller.ts';
import type { RegisteredCommand } from './registered-command.ts';

/** One client operation on one key, or a transaction on one slot, with the R and W of its connection. */
export type KeyOperation = ReadOperation | WriteOperation | SlotTransaction;

interface OperationBase {
  readonly db: number;
  readonly slot: number;
  readonly key: Uint8Array;
  /** What the client's session has seen of the slot, if its coordinator may lack any of that. */
  readonly session?: SlotVector | undefined;
  /** The processes that have what the coordinator lacks of `session`. It reads the keys from them too. */
  readonly witnesses?: readonly ActorIndex[] | undefined;
  /** The Unix time after which a write must get no timestamp. */
  readonly deadlineMs?: number | undefined;
  /** A write or transaction with a longer reply has no effect. A read has `maxValueBytes` instead. */
  readonly maxReplyBytes?: number | undefined;
  /** Set if a tentative read of the key was not confirmed: when that began, in monotonic milliseconds. */
  readonly unconfirmedSinceMs?: number | undefined;
}

export interface ReadOperation extends OperationBase {
  readonly kind: 'read';
  /** R. The coordinator resolves `quorum` and `all` against the slot's owners; the same holds for W. */
  readonly need: ReplicaCount;
  /**
   * For a longer value, only length and expiry are sent to the client's node. 0 if the command does not need the value.
   */
  readonly maxValueBytes: number;
}

/** A `maxValueBytes` that no value exceeds. */
export const ANY_LENGTH = 2 ** 32 - 1;

export interface WriteOperation extends OperationBase {
  readonly kind: 'write';
  /** W. */
  readonly need: ReplicaCount;
  /** R for the read that precedes a conditional write. */
  readonly readNeed: ReplicaCount;
  readonly mutation: Mutation;
}

/** A command with its arguments. */
export interface Call {
  /** Undefined if a peer has sent a command that this node lacks. */
  readonly command: RegisteredCommand | undefined;
  readonly args: readonly Buffer[];
}

/** A command, a script or a `MULTI` that runs at one instant. */
export interface Transaction {
  /** `EVALSHA` has been replaced by `EVAL`, because each node has a script cache of its own. */
  readonly commands: readonly (readonly Buffer[])[];
  /** The RESP version of the reply. */
  readonly protocol: 2 | 3;
  /** Whether the reply is an array, with an element for each command. */
  readonly isMulti: boolean;
  /** The distinct keys that the commands declare. They have one slot, and a script may access others of that slot. */
  readonly keys: readonly Buffer[];
  /** Only for scripts whose calls must be checked or renamed. */
  readonly caller: Caller | undefined;
  /** For a single command: its keys of other slots. They are not among `keys`. The reply then has follow-ups. */
  readonly copies?: readonly KeyCopy[] | undefined;
  /** For a follow-up that removes from its key: the versions of the fields that were copied, which alone it removes. */
  readonly observed?: Buffer | undefined;
  /** For scripts that may publish. The reply then waits until the subscribers' nodes have their messages. */
  readonly census?: Census | undefined;
}

export interface KeyCopy {
  readonly key: Buffer;
  /** From `DUMP`; empty if the key does not exist. */
  readonly payload: Buffer;
  readonly expiryAtMs: number;
}

/** A transaction that one replica of the slot executes. `key` is the first of its keys. */
export interface SlotTransaction extends OperationBase, Transaction {
  readonly kind: 'transaction';
  readonly isWrite: boolean;
  /** See `needsFirstOwner`. */
  readonly needsFirstOwner: boolean;
  /** Set on a read that the slot's first owner has forwarded to this node, which must not send it back. */
  readonly isFromFirstOwner?: boolean;
  /** W, and R for the preceding reads. */
  readonly need: ReplicaCount;
  readonly readNeed: ReplicaCount;
  /** How often this node has run it, found keys that were not declared, and added them to `keys`. */
  readonly discardedRuns?: number;
  /** Its only command, if that is on one collection. The arguments then tell which fields it needs. */
  readonly call?: Call;
}

/** The transaction of one command on one hash, set or sorted set. */
export function transactionOf(
  call: Call,
  protocol: 2 | 3,
  { db, slot, key, need, readNeed, session }: CallTarget,
): SlotTransaction {
  return {
    kind: 'transaction',
    db,
    slot,
    key,
    need,
    readNeed,
    session,
    call,
    commands: [call.args],
    keys: [key],
    protocol,
    isWrite: call.command?.isWrite === true,
    isMulti: false,
    needsFirstOwner: false,
    caller: undefined,
  };
}

type CallTarget = Pick<SlotTransaction, 'db' | 'slot' | 'need' | 'readNeed' | 'session'> & { readonly key: Buffer };

/** Whether the operation can access no key but its `key`. */
export function hasOneKey(operation: KeyOperation): boolean {
  return operation.kind !== 'transaction' || operation.call !== undefined;
}

export function isPastDeadline({ deadlineMs }: KeyOperation, clock: Clock): boolean {
  return deadlineMs !== undefined && clock.wallMs() > deadlineMs;
}

/** Whether the operation may change its key. */
export function isWrite(operation: KeyOperation): boolean {
  return operation.kind === 'write' || (operation.kind !== 'read' && operation.isWrite);
}

/**
 * Whether the operation goes to its slot's first owner even if any owner may coordinate other writes. `SET NX` does,
 * because its only purpose is that one client wins.
 */
export function needsFirstOwner(operation: KeyOperation): boolean {
  if (operation.kind === 'transaction') return operation.needsFirstOwner;
  return operation.kind === 'write' && operation.mutation.kind === 'set' && operation.mutation.condition === 'absent';
}

/** A forwarded operation for a coordinator whose clock is ahead by this much. The clock that judges a TTL must start it. */
export function onThisClock(operation: KeyOperation, aheadMs: number): KeyOperation {
  if (operation.kind !== 'write') return operation;
  const mutation = withShiftedTtl(operation.mutation, aheadMs);
  return mutation === operation.mutation ? operation : { ...operation, mutation };
}

/** The operation's payload in bytes, excluding its key. */
export function valueBytesOf(operation: KeyOperation): number {
  if (operation.kind === 'transaction') {
    const copied = operation.copies?.reduce((sum, { payload }) => sum + payload.length, 0) ?? 0;
    return operation.commands.reduce((sum, args) => sum + totalLength(args), copied);
  }
  return operation.kind === 'write' && operation.mutation.kind === 'set' ? operation.mutation.value.length : 0;
}

/** The number of arguments that the coordinator's handlers get. Each may become a record. */
export function argumentCountOf(operation: KeyOperation): number {
  return operation.kind === 'transaction' ? totalLength(operation.commands) : 0;
}

/**
 * Whether a node that does not store the key can coordinate the operation. True for blind writes: a plain SET, and DEL
 * without the previous value.
 */
export function needsNoReplica(operation: KeyOperation): boolean {
  if (operation.kind !== 'write') return false;
  const { mutation } = operation;
  return (mutation.kind === 'delete' && mutation.returnBefore !== true) || !needsRead(mutation);
}

/** False for a write that replaces the key whatever it holds. */
export function dependsOnData(operation: KeyOperation): boolean {
  return operation.kind !== 'write' || needsRead(operation.mutation);
}

/** Whether the operation's levels wait for no other region. */
export function isAtLocalLevel(operation: KeyOperation): boolean {
  return isLocalLevel(operation.need) && (operation.kind === 'read' || isLocalLevel(operation.readNeed));
}

/** Whether only a replica in the client's region can coordinate the operation. */
export function needsLocalQuorum(operation: KeyOperation): boolean {
  return operation.need === 'local-quorum' || (operation.kind !== 'read' && operation.readNeed === 'local-quorum');
}
