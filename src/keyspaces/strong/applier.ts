import type { Entry } from '../../raft/entry.ts';
import type { Results } from '../../topology/raft-member.ts';
import { type Batch, decodeBatch } from './batch.ts';
import type { StateMachine } from './state-machine.ts';

export interface BatchResult {
  /** The reply to each request of the batch. */
  readonly replies: readonly Buffer[];
}

export interface ApplierPorts {
  machine(): StateMachine;
  /** Whether the entry's batch is this node's, so that its replies are wanted. */
  isOwn(entry: CommandEntry): boolean;
  /** The entry at this index has been run. */
  ran(index: number): void;
  /**
   * Writes a part of what the entries have changed to disk, if that is a lot.
   *
   * @param index of the last entry.
   * @param mustNotWait whether to write although the disk is behind.
   * @returns when there is more to write: in the next turn of the event loop, or at the next tick. Undefined for nothing.
   */
  save(index: number, mustNotWait: boolean): 'soon' | 'tick' | undefined;
  /** All entries have been run, and `done` has returned. */
  idle(): void;
  /** Runs the action in a later turn of the event loop. */
  later(action: () => void): void;
}

type CommandEntry = Entry & { readonly kind: 'command' };

/**
 * Runs committed entries on this member's state machine, in order. One that takes long is run in pieces, each in a turn
 * of the event loop of its own, so that heartbeats, clients and other keyspaces need not wait.
 */
export class Applier {
  readonly #ports: ApplierPorts;
  #entries: readonly Entry[] = [];
  #next = 0;
  #results = new Map<number, BatchResult>();
  #done: ((results: Results<BatchResult>) => void) | undefined;
  /** Goes on after a pause. */
  #paused: (() => void) | undefined;
  #waitsForTick = false;
  #isFinishing = false;

  constructor(ports: ApplierPorts) {
    this.#ports = ports;
  }

  /** Whether entries are being run. Meanwhile the state machine is between two states, and nothing may read it. */
  get isBusy(): boolean {
    return this.#done !== undefined;
  }

  /** @param done is called when all entries have been run: before this returns, unless one of them pauses. */
  run(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): void {
    this.#entries = entries;
    this.#next = 0;
    this.#results = new Map();
    this.#done = done;
    this.#open();
  }

  /** Runs the rest now. */
  finish(): void {
    this.#isFinishing = true;
    while (this.isBusy) this.#resume();
    this.#isFinishing = false;
  }

  tick(): void {
    if (this.#waitsForTick) this.#resume();
  }

  #resume(): void {
    const goOn = this.#paused!;
    this.#paused = undefined;
    this.#waitsForTick = false;
    goOn();
  }

  /** A state that has just arrived has to be opened first. */
  #open(): void {
    if (this.#ports.machine().open()) this.#proceed();
    else this.#pause(() => this.#open());
  }

  #proceed(): void {
    while (this.#next < this.#entries.length) {
      const entry = this.#entries[this.#next++]!;
      if (entry.kind === 'command' && !this.#runOne(entry)) return;
      this.#ports.ran(entry.index);
    }
    this.#save();
  }

  #save(): void {
    const last = this.#entries.at(-1);
    const rest = last && this.#ports.save(last.index, this.#isFinishing);
    if (rest === 'soon') return this.#pause(() => this.#save());
    if (rest === 'tick') {
      this.#paused = () => this.#save();
      this.#waitsForTick = true;
      return;
    }
    this.#entries = [];
    // What this causes must not run further entries before it has returned.
    this.#done!(this.#results);
    this.#done = undefined;
    this.#ports.idle();
  }

  /** @returns false if the entry has paused. */
  #runOne(entry: CommandEntry): boolean {
    const { buffer, byteOffset, length } = entry.data;
    return this.#decode(entry, decodeBatch(Buffer.from(buffer, byteOffset, length)));
  }

  #decode(entry: CommandEntry, decoding: Generator<undefined, Batch>): boolean {
    const { done, value } = decoding.next();
    if (!done) return this.#pauseEntry(entry, () => this.#decode(entry, decoding));
    return this.#ended(entry, this.#ports.machine().apply(value, this.#ports.isOwn(entry)));
  }

  #ended(entry: CommandEntry, replies: readonly Buffer[] | undefined): boolean {
    if (replies === undefined) return this.#pauseEntry(entry, () => this.#ended(entry, this.#ports.machine().resume()));
    if (this.#ports.isOwn(entry)) this.#results.set(entry.proposal.number, { replies });
    return true;
  }

  /** @param goOn does the next piece of the entry, and returns whether that was the last one. */
  #pauseEntry({ index }: CommandEntry, goOn: () => boolean): false {
    this.#pause(() => {
      if (!goOn()) return;
      this.#ports.ran(index);
      this.#proceed();
    });
    return false;
  }

  #pause(goOn: () => void): void {
    this.#paused = goOn;
    this.#ports.later(() => {
      // Unless `finish` was quicker.
      if (this.#paused === goOn) this.#resume();
    });
  }
}
