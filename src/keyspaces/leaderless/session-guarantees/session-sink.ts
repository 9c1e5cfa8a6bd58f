import type { KeyOperation } from '../../../commands/core/key-operation.ts';
import { isFailure, type Outcome, type OutcomeSink, type Seen } from '../../../storage/operations/outcome.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { LeaderlessSession } from './leaderless-session.ts';

/**
 * A sink that records in the session the version that an operation has read or written, before the client gets its
 * reply.
 */
export class SessionSink implements OutcomeSink {
  readonly #keyspace: Keyspace;
  readonly #operation: KeyOperation;
  /** Of the operation's key. The store still has it cached when the operation starts. */
  readonly #hash: number;
  readonly #session: LeaderlessSession;
  readonly #sink: OutcomeSink;

  constructor(keyspace: Keyspace, operation: KeyOperation, session: LeaderlessSession, sink: OutcomeSink) {
    this.#keyspace = keyspace;
    this.#operation = operation;
    this.#hash = keyspace.store.hashOf(operation.key);
    this.#session = session;
    this.#sink = sink;
  }

  complete(outcome: Outcome): void {
    if (!isFailure(outcome)) this.#record(this.#operation.key, this.#hash, outcome.seen);
    if (outcome.status === 'replied')
      for (const { key, seen } of outcome.otherKeys ?? []) this.#record(key, this.#keyspace.store.hashOf(key), seen);
    this.#sink.complete(outcome);
  }

  /** @param elsewhere the version that a remote coordinator reported; undefined if this node ran the operation. */
  #record(key: Uint8Array, hash: number, elsewhere: Seen | undefined): void {
    const { slot } = this.#operation;
    if (elsewhere !== undefined) {
      this.#session.servedElsewhere(slot, hash);
      return this.#session.recordRemote(slot, hash, elsewhere.version);
    }
    // A node of an earlier release does not report the version.
    if (!this.#keyspace.placement.ownsSlot(slot)) return;
    // A replica's store has what it served, or something newer.
    this.#session.caughtUp(slot, hash);
    this.#session.recordLocalKey(slot, hash, key);
  }
}
