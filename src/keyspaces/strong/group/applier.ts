import type { Entry } from '../../../raft/entry.ts';
import type { Results } from '../../../raft-host/raft-member.ts';
import type { Request } from '../../strong-request.ts';
import { type BatchResult, decodeBatch } from '../requests/batch.ts';
import type { StateMachine } from '../state-machine.ts';

/** An exception while applying an entry. */
export interface EntryFailure {
  readonly index: number;
  /** The command that was running; empty if there was none. */
  readonly args: readonly Buffer[];
  readonly error: unknown;
}

export interface ApplierPorts {
  machine(): StateMachine;
  /** Whether this node proposed the entry, and so needs its replies. */
  isOwn(entry: CommandEntry): boolean;
  /** The entry's requests, if this node has proposed it and still has them. */
  takeRequests(entry: CommandEntry): readonly Request[] | undefined;
  /** The entry at this index has been applied. */
  ran(index: number): void;
  /** An entry has thrown. The applier stays busy, and applies nothing more unless `finish` is called. */
  failed(failure: EntryFailure): void;
  /**
   * Writes part of a large set of changes to disk.
   *
   * @param index the last applied entry.
   * @param mustNotWait whether to ignore the disk's backpressure.
   * @returns when to call again: in the next event-loop iteration, or at the next tick. Undefined when finished.
   */
  save(index: number, mustNotWait: boolean): 'soon' | 'tick' | undefined;
  /** All entries have been applied, and `done` has returned. */
  idle(): void;
  /** Runs the action in a later event-loop iteration. */
  later(action: () => void): void;
}

type CommandEntry = Entry & { readonly kind: 'command' };

/** What the applier waits for: the next event-loop iteration, the next tick, or `finish`. */
type Pause = 'soon' | 'tick' | 'failed';

/** After this many consecutive ticks of backpressure, the disk counts as hung. */
const MAX_DISK_WAIT_TICKS = 150;

/**
 * Applies committed entries to the state machine, in order. A long entry runs in time slices, one per event-loop
 * iteration, so that heartbeats, clients and other keyspaces are not blocked.
 *
 * After an exception an entry may be partially applied. That state must not be read, persisted or sent to another
 * member, which `isBusy` already prevents. So a failure is a pause that never ends by itself.
 */
export class Applier {
  readonly #ports: ApplierPorts;
  #running: Generator<Pause, void> | undefined;
  #pause: Pause | undefined;
  /** Counts time slices, so that a scheduled one is skipped if `finish` has run it already. */
  #slice = 0;
  #isFinishing = false;
  #diskWaitTicks = 0;
  #isResponding = false;

  constructor(ports: ApplierPorts) {
    this.#ports = ports;
  }

  /** Whether entries are being applied. Meanwhile the state machine is inconsistent and must not be read. */
  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** Whether the state machine is between entries: idle, or busy only with the results. */
  get isReadable(): boolean {
    return !this.isBusy || this.#isResponding;
  }

  /** Whether entries are being applied, and neither an exception nor a hung disk has stopped that. */
  get isAdvancing(): boolean {
    return this.isBusy && !this.hasFailed && this.#diskWaitTicks < MAX_DISK_WAIT_TICKS;
  }

  /** Whether all entries have been applied, and only their pages remain to be written. */
  get waitsForDisk(): boolean {
    return this.#pause === 'tick';
  }

  get hasFailed(): boolean {
    return this.#pause === 'failed';
  }

  /** @param done called when all entries have been applied: synchronously, unless one of them yields. */
  run(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): void {
    this.#running = this.#runAll(entries, done);
    this.#resume();
  }

  /** Applies the remaining entries without yielding. Skips the rest of an entry that fails or has failed. */
  finish(): void {
    this.#isFinishing = true;
    while (this.isBusy) this.#resume();
    this.#isFinishing = false;
  }

  tick(): void {
    if (this.#pause === 'tick') this.#resume();
  }

  #resume(): void {
    const slice = ++this.#slice;
    this.#pause = undefined;
    const { done, value } = this.#running!.next();
    this.#diskWaitTicks = value === 'tick' ? this.#diskWaitTicks + 1 : 0;
    if (done) {
      this.#running = undefined;
      return this.#ports.idle();
    }
    this.#pause = value;
    if (value === 'soon') this.#ports.later(() => this.#slice === slice && this.#resume());
  }

  *#runAll(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): Generator<Pause, void> {
    const machine = this.#ports.machine();
    const results = new Map<number, BatchResult>();
    // The trees of a newly installed snapshot must be rebuilt first.
    while (!machine.open()) yield 'soon';
    for (const entry of entries) {
      try {
        if (entry.kind === 'command') yield* this.#runOne(machine, entry, results);
      } catch (error) {
        this.#ports.failed({ index: entry.index, args: machine.currentCommand, error });
        yield 'failed';
        machine.abandonEntry();
      }
      this.#ports.ran(entry.index);
    }
    if (entries.length > 0) yield* this.#save(entries.at(-1)!.index);
    // Called while still busy, so that `done` cannot apply further entries reentrantly.
    this.#isResponding = true;
    done(results);
    this.#isResponding = false;
  }

  *#runOne(machine: StateMachine, entry: CommandEntry, results: Map<number, BatchResult>): Generator<Pause, void> {
    const { buffer, byteOffset, length } = entry.data;
    const decoding = decodeBatch(Buffer.from(buffer, byteOffset, length), this.#ports.takeRequests(entry));
    let decoded = decoding.next();
    for (; !decoded.done; decoded = decoding.next()) yield 'soon';
    let replies = machine.apply(decoded.value, this.#ports.isOwn(entry));
    for (; replies === undefined; replies = machine.resume()) yield 'soon';
    if (this.#ports.isOwn(entry)) results.set(entry.proposal.number, { replies });
  }

  *#save(index: number): Generator<Pause, void> {
    for (;;) {
      const pause = this.#ports.save(index, this.#isFinishing);
      if (pause === undefined) return;
      yield pause;
    }
  }
}
