import type { KeyOperation } from '../../../store/operation.ts';
import { isFailure, type Outcome, type OutcomeSink } from '../../../store/outcome.ts';
import type { SeenVersion } from '../../../store/seen-version.ts';
import type { Keyspace } from '../keyspace/keyspace.ts';
import type { LeaderlessMemory } from './leaderless-memory.ts';

/** Notes the version that an operation has read or written before the client is told. */
export class RememberedOutcome implements OutcomeSink {
  readonly #keyspace: Keyspace;
  readonly #operation: KeyOperation;
  readonly #memory: LeaderlessMemory;
  readonly #sink: OutcomeSink;

  constructor(keyspace: Keyspace, operation: KeyOperation, memory: LeaderlessMemory, sink: OutcomeSink) {
    this.#keyspace = keyspace;
    this.#operation = operation;
    this.#memory = memory;
    this.#sink = sink;
  }

  complete(outcome: Outcome): void {
    if (!isFailure(outcome)) this.#note(outcome.seen);
    this.#sink.complete(outcome);
  }

  /** @param elsewhere what another node says; undefined if this node has run the operation. */
  #note(elsewhere: { readonly version: SeenVersion | undefined } | undefined): void {
    const { slot, key } = this.#operation;
    const hash = this.#keyspace.store.hashOf(key);
    if (elsewhere !== undefined) {
      this.#memory.handedOn(slot, hash);
      return this.#memory.noteElsewhere(slot, hash, elsewhere.version);
    }
    // A node of an earlier version does not say what it has answered.
    if (!this.#keyspace.placement.isHeldHere(slot)) return;
    // The store of a replica has what it answered, or something newer.
    this.#memory.caughtUp(slot, hash);
    this.#memory.noteKeyHere(slot, hash, key);
  }
}
