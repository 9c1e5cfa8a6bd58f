import type { Outcome, OutcomeSink } from '../store/outcome.ts';
import type { DurabilityMode } from './policy.ts';

/** What a keyspace needs from its node's disk. */
export interface FlushPort {
  /** Why writes are refused, as an error for clients; undefined if they are not. */
  readonly refusal: string | undefined;
  /** Whether there is memory for more changes that wait to be written. */
  readonly hasRoom: boolean;
  /** Whether everything that the node has now is durable. */
  readonly isClean: boolean;
  /**
   * Calls back later: with true when everything that the node has now is durable, or with false if that fails for now.
   *
   * @param isAwaited whether clients wait for the flush.
   */
  flush(done: (isDurable: boolean) => void, isAwaited: boolean): void;
}

/**
 * Decides which messages of a keyspace wait for the disk (decision 0018):
 *
 * - The *acknowledgement of a write* waits if `durability` is `sync`.
 * - A *confirmation that lets other nodes drop data* (a tombstone, a hint, a slot that has moved) waits whenever the
 *   keyspace is on disk. `batched` may lose the last moments before a crash, but not data that others have dropped
 *   because this node had it.
 */
export class Durability {
  /** Whether acknowledgements wait for the disk. */
  readonly waitsForDisk: boolean;
  readonly mode: DurabilityMode;
  readonly #disk: FlushPort | undefined;

  /** @param disk undefined if `mode` is `none`. */
  constructor(mode: DurabilityMode, disk: FlushPort | undefined) {
    this.mode = mode;
    this.waitsForDisk = mode === 'sync';
    this.#disk = mode === 'none' ? undefined : disk;
  }

  /** Whether the keyspace is stored on disk. */
  get isOnDisk(): boolean {
    return this.#disk !== undefined;
  }

  /** Why this node refuses writes to the keyspace, as an error for clients; undefined if it does not. */
  get refusal(): string | undefined {
    return this.#disk?.refusal;
  }

  /** The outcome of a write that is refused for this reason. */
  get refused(): Outcome | undefined {
    const { refusal } = this;
    return refusal === undefined ? undefined : { status: 'refused', error: refusal };
  }

  /** Whether records from other nodes may be stored. They need memory until the disk takes them. */
  get hasRoom(): boolean {
    return this.#disk?.hasRoom ?? true;
  }

  /** Whether what this node has now may be acknowledged at once. */
  get mayAcknowledge(): boolean {
    return !this.waitsForDisk || this.#disk!.isClean;
  }

  /**
   * Completes a write that needs no other node's acknowledgement, as soon as this node may acknowledge it. If the disk
   * fails, the sink gets the error.
   */
  conclude(outcome: Outcome, sink: OutcomeSink): void {
    if (this.mayAcknowledge) return sink.complete(outcome);
    this.#disk!.flush(isDurable => sink.complete(isDurable ? outcome : (this.refused ?? SILENT_DISK)), true);
  }

  /** Calls `acknowledge` as soon as this node may acknowledge what it has now; never if the disk fails. */
  whenMayAcknowledge(acknowledge: () => void): void {
    if (this.mayAcknowledge) acknowledge();
    else this.#onceDurable(acknowledge, true);
  }

  /** Calls `confirm` as soon as other nodes may drop what this node has now; never if the disk fails. */
  whenDurable(confirm: () => void): void {
    if (this.#disk === undefined || this.#disk.isClean) confirm();
    else this.#onceDurable(confirm, false);
  }

  /**
   * Only if `waitsForDisk`: calls back with true when everything that the node has now is durable, or with
   * false if that fails for now.
   */
  flush(done: (isDurable: boolean) => void): void {
    this.#disk!.flush(done, true);
  }

  #onceDurable(done: () => void, isAwaited: boolean): void {
    this.#disk!.flush(isDurable => {
      if (isDurable) done();
    }, isAwaited);
  }
}

/** The write is stored in memory and may still become durable. */
const SILENT_DISK: Outcome = { status: 'unavailable', reason: 'the disk does not answer' };

/** For keyspaces that are in memory only. */
export const IN_MEMORY = new Durability('none', undefined);
