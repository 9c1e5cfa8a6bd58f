import { type SpaceAccount, UNLIMITED_SPACE } from '../lib/ports/space-account.ts';
import type { Outcome, OutcomeSink } from '../storage/operations/outcome.ts';
import type { DurabilityMode } from './policy.ts';

/**
 * How long background work waits for a confirmation that follows a flush (`whenDurable`). It exceeds the time after
 * which a node gives up on its own disk. Otherwise a slow disk that still works would fail every attempt alike.
 */
export const CONFIRMATION_TIMEOUT_MS = 10_000;

/** What a keyspace needs from its node's disk. */
export interface FlushPort {
  /** The error for clients while the disk rejects writes. */
  readonly refusal: string | undefined;
  readonly space: SpaceAccount;
  /** Whether the write buffer can take more changes. */
  readonly hasBufferSpace: boolean;
  /** Whether more changes would cause backpressure on clients. */
  readonly hasBacklog: boolean;
  /** Whether all changes so far are durable. */
  readonly isClean: boolean;
  /**
   * Calls back with true when all changes so far are durable, or with false if the disk is failing.
   *
   * @param isAwaited whether clients are waiting for the flush.
   */
  flush(done: (isDurable: boolean) => void, isAwaited: boolean): void;
}

/**
 * Decides which messages of a keyspace wait for the disk (decision 0018):
 *
 * - The *acknowledgement of a write* waits if `durability` is `sync`.
 * - A *confirmation that lets other nodes drop data* (a tombstone, a hint, a moved slot) waits whenever the keyspace is
 *   on disk. `batched` may lose the last writes before a crash, but not data that other nodes dropped because this one
 *   had it.
 */
export class Durability {
  readonly waitsForDisk: boolean;
  readonly mode: DurabilityMode;
  readonly #disk: FlushPort | undefined;

  /** @param disk undefined if `mode` is `none`. */
  constructor(mode: DurabilityMode, disk: FlushPort | undefined) {
    this.mode = mode;
    this.waitsForDisk = mode === 'sync';
    this.#disk = mode === 'none' ? undefined : disk;
  }

  get isOnDisk(): boolean {
    return this.#disk !== undefined;
  }

  /** The error for clients while the disk rejects writes. */
  get refusal(): string | undefined {
    return this.#disk?.refusal;
  }

  /** `refusal` as the outcome of a write. */
  get refused(): Outcome | undefined {
    const { refusal } = this;
    return refusal === undefined ? undefined : { status: 'refused', error: refusal };
  }

  /** `refusal` as the outcome of a write that is already stored in memory, and so may still take effect. */
  get unconfirmed(): Outcome | undefined {
    const { refusal } = this;
    return refusal === undefined ? undefined : { status: 'unavailable', reason: refusal.replace(/^\w+ /, '') };
  }

  /** Unlimited for a keyspace in memory. */
  get space(): SpaceAccount {
    return this.#disk?.space ?? UNLIMITED_SPACE;
  }

  /** Whether the disk is failing, or has no space even for small values from other nodes. */
  get refusesValues(): boolean {
    return this.refusal !== undefined || !this.space.fits(1);
  }

  /** Whether records from other nodes may be stored. They stay in the write buffer until the disk takes them. */
  get hasBufferSpace(): boolean {
    return this.#disk?.hasBufferSpace ?? true;
  }

  /** Whether background writes should wait for the disk. */
  get hasBacklog(): boolean {
    return this.#disk?.hasBacklog ?? false;
  }

  /** Whether the changes so far may be acknowledged immediately. */
  get mayAcknowledge(): boolean {
    return !this.waitsForDisk || this.#disk!.isClean;
  }

  /**
   * Completes a write that needs only this node's acknowledgement, as soon as that is allowed. If the disk fails, the
   * sink gets the error.
   */
  complete(outcome: Outcome, sink: OutcomeSink): void {
    if (this.mayAcknowledge) return sink.complete(outcome);
    this.#disk!.flush(isDurable => sink.complete(isDurable ? outcome : (this.unconfirmed ?? SILENT_DISK)), true);
  }

  /** Calls back once the changes so far may be acknowledged; never if the disk fails. */
  whenMayAcknowledge(acknowledge: () => void): void {
    if (this.mayAcknowledge) acknowledge();
    else this.#onceDurable(acknowledge, true);
  }

  /** Calls back once other nodes may drop their copies of the changes so far; never if the disk fails. */
  whenDurable(confirm: () => void): void {
    if (this.#disk === undefined || this.#disk.isClean) confirm();
    else this.#onceDurable(confirm, false);
  }

  /** Like `FlushPort.flush`. Call this only if `waitsForDisk`. */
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
