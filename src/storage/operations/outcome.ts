import { afterChanges } from '../../protocol/resp/partial-errors.ts';
import type { SlotVector } from '../records/slot-vector.ts';
import type { ValueSink, ValueType } from '../records/value-type.ts';

/** A key's live value, from the store or from another node's reply. Valid only until the caller returns. */
export interface LiveValue {
  /** In bytes. */
  readonly length: number;
  /** Unix milliseconds, or `NEVER`. */
  readonly expiryAtMs: number;
  /** May be absent for a string. */
  readonly type?: ValueType | undefined;
  /** The Redis encoding; absent for a string. */
  readonly encoding?: string | undefined;
  /** The key's hit counter on this node; absent if another node has served the key. */
  readonly hits?: number | undefined;
  /** Must not be called if only length and expiry were requested. */
  writeValue(sink: ValueSink): void;
  /** A temporary view of the value. Must not be called if only length and expiry were requested. */
  valueInPlace(): Uint8Array;
}

export function isCollection(found: LiveValue | undefined): boolean {
  return found?.type !== undefined && found.type !== 'string';
}

/** Whether the key exists, and has `type` if that is given. */
export function hasType(found: LiveValue | undefined, type: string | undefined): boolean {
  return found !== undefined && (type === undefined || type === (found.type ?? 'string'));
}

/** The outcome of an operation on one key. */
export type Outcome =
  | ({ readonly status: 'read'; readonly found: LiveValue | undefined } & OfSession)
  /** `applied`: the condition held. `before`: the previous live value, if the operation had to read it. */
  | ({ readonly status: 'written'; readonly applied: boolean; readonly before: LiveValue | undefined } & OfSession)
  /** For a transaction: the encoded reply, which may be an error, and the first key's previous expiry. */
  | ({
      readonly status: 'replied';
      readonly reply: Buffer;
      readonly expiryAtMs: number;
      /** The keys that it has accessed besides the first. */
      readonly otherKeys?: readonly Uint8Array[];
    } & OfSession)
  /** Too few replicas responded. A write may still take effect later. */
  | { readonly status: 'unavailable'; readonly reason: string }
  /** Nothing was done. `error` is a complete RESP error with its code. `replyBytes`: see `exceedsReplyLimit`. */
  | { readonly status: 'refused'; readonly error: string; readonly replyBytes?: number };

interface OfSession {
  /** Set if another node has run the operation: what the client's session has now seen of the slot. */
  readonly seen?: SlotVector | undefined;
}

export type Failure = Extract<Outcome, { status: 'unavailable' | 'refused' }>;

export function isFailure(outcome: Outcome): outcome is Failure {
  return outcome.status === 'unavailable' || outcome.status === 'refused';
}

export const WRITTEN: Outcome = { status: 'written', applied: true, before: undefined };
export const READ_NOTHING: Outcome = { status: 'read', found: undefined };

/** Receives the outcome of an operation exactly once. */
export interface OutcomeSink {
  complete(outcome: Outcome): void;
  /** Set only for a forwarded operation: extends the timeout of the forwarding node. */
  extendDeadline?(extraMs: number): void;
  /** The operation's `deadlineMs`, once a coordinator has it. */
  readonly deadlineMs?: number | undefined;
}

/** A sink that takes the outcome in place of `sink`, and extends the same deadline. */
export function inFrontOf(sink: OutcomeSink, complete: OutcomeSink['complete']): OutcomeSink {
  const front = sink.extendDeadline
    ? { complete, extendDeadline: (ms: number) => sink.extendDeadline!(ms) }
    : { complete };
  return sink.deadlineMs === undefined ? front : { ...front, deadlineMs: sink.deadlineMs };
}

/** The outcome of a write after the time that its connection has set with `COTERIE DEADLINE`. */
export const PAST_DEADLINE = {
  status: 'refused',
  error: 'UNAVAILABLE the deadline of this write has passed',
} as const satisfies Outcome;

/** The outcome of a write that exceeds this node's memory limit. */
export const OUT_OF_MEMORY = {
  status: 'refused',
  error: "OOM command not allowed when used memory > 'maxmemory'.",
} as const satisfies Outcome;

/** The outcome of an operation whose reply is longer than its `maxReplyBytes`. The client's node repeats it. */
export function exceedsReplyLimit(replyBytes: number): Extract<Outcome, { status: 'refused' }> {
  return { status: 'refused', error: 'OOM no memory is reserved for the reply', replyBytes };
}

/** The outcome of a write that would grow the data beyond the disk space of these nodes. */
export function diskFullOn(nodes: readonly string[]): Extract<Outcome, { status: 'refused' }> {
  return {
    status: 'refused',
    error: `MISCONF No disk space for this write on ${nodes.toSorted().join(', ')}: delete keys or enlarge the volume of data-dir`,
  };
}

/** The outcome of a write that exceeds the memory limit of these nodes. */
export function outOfMemoryOn(nodes: readonly string[]): Extract<Outcome, { status: 'refused' }> {
  return {
    status: 'refused',
    error: `${OUT_OF_MEMORY.error} The memory limit is reached on ${nodes.toSorted().join(', ')}`,
  };
}

/**
 * The outcome for a session that has seen a write which no reachable node has.
 *
 * @param missing a sentence that describes the write.
 */
export function staleError(missing: string): Extract<Outcome, { status: 'refused' }> {
  return { status: 'refused', error: `STALE ${missing}` };
}

/** The RESP error for the operations of one command, if any has failed. A refusal must not hide what the others did. */
export function errorOfAll(outcomes: readonly Outcome[]): string | undefined {
  const failed = outcomes.find(isFailure);
  if (failed === undefined) return undefined;
  const error = errorOf(outcomes.find(({ status }) => status === 'unavailable') ?? failed);
  return outcomes.some(each => each.status === 'written' && each.applied) ? afterChanges(error) : error;
}

/** The RESP error for a failed operation. */
export function errorOf(outcome: Outcome): string {
  if (outcome.status === 'unavailable') return `UNAVAILABLE ${outcome.reason}`;
  return outcome.status === 'refused' ? outcome.error : 'ERR the operation had no outcome';
}
