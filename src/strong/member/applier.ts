import { isOnScripts } from '../../commands/execution/command-lookup.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Entry, ProposalId } from '../../raft/entry.ts';
import type { RaftMember, RaftView, Results } from '../../raft/host/raft-member.ts';
import type { ScriptRun } from '../../scripting/scripts/execution.ts';
import { type Batch, type BatchDone, type BatchResult, decodeBatch, headerOf } from '../machine/requests/batch.ts';
import { type GrantPoint, GrantReader, STEPS_PER_GRANT } from '../machine/requests/grants.ts';
import type { StateMachine } from '../machine/state-machine.ts';
import type { MemberKeys } from './member-keys.ts';
import { SMALL_BYTES } from './persistence/save-gate.ts';
import type { StateDigests } from './state-digests.ts';

/** An exception while applying an entry. */
export interface EntryFailure {
  readonly index: number;
  /** The command that was running; empty if there was none. */
  readonly args: readonly Buffer[];
  readonly error: unknown;
}

/** A script that has outlasted its first time slice. */
export interface RunningScript extends ScriptRun {
  /** Its log entry. */
  readonly index: number;
  /** For how long this member has run it. */
  readonly ms: number;
  readonly hasWritten: boolean;
  /** Set while it waits for a grant. */
  readonly awaited: GrantPoint | undefined;
}

export interface ApplierPorts {
  readonly clock: Clock;
  /** A script has begun to wait for a grant. */
  needsGrant(): void;
  /** A grant is about to kill the script. */
  killed(script: RunningScript): void;
  /** An entry has thrown. The applier stays busy, and applies nothing more unless `finish` or `recover` is called. */
  failed(failure: EntryFailure): void;
  /** Runs the action in a later event-loop iteration. */
  later(action: () => void): void;
}

/**
 * A proposal's callback holds its requests until they are applied, because decoding them again costs a tenth of a `SET`.
 * Unlike a `WeakMap`, this makes no work for the garbage collector.
 */
export type ProposalDone = BatchDone & { requests?: readonly Request[] | undefined };

interface ApplyingMember extends Pick<RaftMember<BatchResult>, 'raft'> {
  readonly keys: MemberKeys;
  readonly digests: StateDigests;
  readonly lastApplied: number;
  /** Undefined unless this member has proposed the entry, and so needs its replies. */
  callbackOf(proposal: ProposalId): ProposalDone | undefined;
  /** Before entries are applied: the action to take first if they have scripts, if there is one. */
  beforeScripts(): (() => void) | undefined;
  /** The entries up to this one have been applied. Writes their changes, if the disk takes them. */
  ranUpTo(index: number): void;
  /** All entries have been applied, and `done` has returned. */
  applierIdle(): void;
}

type CommandEntry = Entry & { readonly kind: 'command' };

/** What the applier waits for: the next event-loop iteration, the next tick, a script's grant, or `finish`. */
type Pause = 'soon' | 'tick' | 'grant' | 'failed';

interface Recovery {
  /** All of its entries count as committed. */
  readonly log: RaftView['log'] | undefined;
  readonly done: () => void;
  killed?: ScriptRun;
}

/** After this many consecutive ticks of waiting, the disk counts as hung, or the grant's majority as lost. */
const MAX_WAIT_TICKS = 150;

/**
 * Applies committed entries to the state machine, in order. A long entry runs in time slices, one per event-loop
 * iteration, so that heartbeats, clients and other keyspaces are not blocked.
 *
 * After an exception an entry may be partially applied. That state must not be read, persisted or sent to another
 * member, which `isBusy` already prevents. So a failure is a pause that never ends by itself.
 */
export class Applier {
  readonly #member: ApplyingMember;
  readonly #ports: ApplierPorts;
  #running: Generator<Pause, void> | undefined;
  #pause: Pause | undefined;
  /** Counts time slices, so that a scheduled one is skipped if `finish` has run it already. */
  #slice = 0;
  #isFinishing = false;
  #waitTicks = 0;
  #failedIndex = 0;
  #recovery: Recovery | undefined;
  #script: { readonly run: ScriptRun; readonly sinceMs: number; readonly grants: GrantReader } | undefined;
  #isResponding = false;

  constructor(member: ApplyingMember, ports: ApplierPorts) {
    this.#member = member;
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

  /** Whether entries are being applied, and no exception, hung disk or lost majority has stopped that. */
  get isAdvancing(): boolean {
    return this.isBusy && !this.hasFailed && this.#waitTicks < MAX_WAIT_TICKS;
  }

  /** Whether all entries have been applied, and only their pages remain to be written. */
  get waitsForDisk(): boolean {
    return this.#pause === 'tick';
  }

  get hasFailed(): boolean {
    return this.#pause === 'failed';
  }

  /** The entry whose exception has stopped the applier. */
  get failedIndex(): number | undefined {
    return this.hasFailed ? this.#failedIndex : undefined;
  }

  get waitsForGrant(): boolean {
    return this.#pause === 'grant';
  }

  get script(): RunningScript | undefined {
    if (this.#script === undefined) return undefined;
    const { run, sinceMs, grants } = this.#script;
    return {
      ...run,
      index: grants.point.index,
      ms: this.#ports.clock.monotonicMs() - sinceMs,
      hasWritten: this.#member.keys.machine.script.calls.hasWritten,
      awaited: this.waitsForGrant ? grants.point : undefined,
    };
  }

  /** @param done called when all entries have been applied: synchronously, unless one of them yields. */
  run(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): void {
    this.#running = this.#runAll(entries, done);
    this.#resume();
  }

  /**
   * Applies the remaining entries without yielding. Skips the rest of an entry that fails or has failed.
   *
   * @returns false if it has given up at a script that needs a grant. Then `done` is never called, and the state
   * machine must be discarded.
   */
  finish(): boolean {
    this.#isFinishing = true;
    while (this.isBusy && !this.waitsForGrant) this.#resume();
    this.#isFinishing = false;
    if (!this.isBusy) return true;
    this.#member.keys.machine.abandonEntry();
    this.#running = undefined;
    this.#pause = undefined;
    this.#script = undefined;
    return false;
  }

  /**
   * For a member that has ended: applies the entries in progress and the rest of its log, in time slices. An entry that
   * fails is skipped, and nothing is saved. No further grant will come, so a script that lacks one is killed, unless it has
   * written: then it runs to its end, so that it stays atomic.
   *
   * @param rest called when the entries in progress have been applied.
   */
  recover(log: Recovery['log'], rest: () => readonly Entry[], done: () => void): void {
    this.#recovery = { log, done };
    this.#running = this.#runAfter(this.#running, rest);
    this.#resume();
  }

  *#runAfter(running: Iterable<Pause> | undefined, rest: () => readonly Entry[]): Generator<Pause, void> {
    yield* running ?? [];
    yield* this.#runAll(rest(), () => {});
  }

  /** Kills the script that `recover` is running. No other replica has to agree. @returns false if there is none. */
  killRecoveredScript(): boolean {
    if (this.#recovery === undefined || this.#script?.run.takesGrants !== true) return false;
    this.#recovery.killed = this.#script.run;
    return true;
  }

  tick(): void {
    if (this.#pause === 'tick' || this.waitsForGrant) this.#waitTicks++;
    if (this.#pause === 'tick') this.#resume();
  }

  /** Call this when more entries may have been committed. */
  lookForGrant(): void {
    if (this.waitsForGrant) this.#resumeLater();
  }

  #resumeLater(): void {
    const slice = this.#slice;
    this.#ports.later(() => this.#slice === slice && this.isBusy && this.#resume());
  }

  #resume(): void {
    this.#slice++;
    const previous = this.#pause;
    this.#pause = undefined;
    const { done, value } = this.#running!.next();
    if (value !== previous || value === 'soon') this.#waitTicks = 0;
    const recovery = this.#recovery;
    if (done) {
      this.#running = undefined;
      this.#recovery = undefined;
      this.#member.applierIdle();
      return recovery?.done();
    }
    this.#pause = recovery === undefined ? value : 'soon';
    if (this.#pause === 'soon') this.#resumeLater();
    else if (value === 'grant' && previous !== 'grant') this.#ports.needsGrant();
  }

  *#runAll(entries: readonly Entry[], done: (results: Results<BatchResult>) => void): Generator<Pause, void> {
    const { keys, digests } = this.#member;
    const { machine } = keys;
    const results = new Map<number, BatchResult>();
    // The trees of a newly installed snapshot must be rebuilt first.
    while (!machine.open()) yield 'soon';
    const beforeScripts = entries.length > 0 ? this.#member.beforeScripts() : undefined;
    if (beforeScripts !== undefined && (yield* hasScripts(entries))) beforeScripts();
    const { quota } = machine.databases.shared;
    for (const entry of entries) {
      const followsLargeWrite = entry !== entries[0] && quota.limits !== undefined && quota.usedBytes > SMALL_BYTES;
      if (followsLargeWrite || keys.disk?.gate.state === 'delayed') yield* this.#saveAndWait(entry.index - 1);
      try {
        if (entry.kind === 'command') yield* this.#runOne(machine, entry, results);
      } catch (error) {
        this.#script = undefined;
        this.#failedIndex = entry.index;
        this.#ports.failed({ index: entry.index, args: machine.currentCommand, error });
        machine.entryMemory.release();
        yield 'failed';
        machine.abandonEntry();
      }
      if (machine.replica.expiresByLog) digests.ran(entry.index, machine.replica.header.digest);
    }
    if (entries.length > 0 || keys.isUnsaved) yield* this.#save(entries.at(-1)?.index ?? this.#member.lastApplied);
    // Called while still busy, so that `done` cannot apply further entries reentrantly.
    this.#isResponding = true;
    done(results);
    this.#isResponding = false;
  }

  /** Saves the keys after this entry, unless they do not fit. */
  *#save(index: number): Generator<Pause, void> {
    const { disk, machine } = this.#member.keys;
    if (this.#recovery === undefined) disk?.beginSave(machine.databases);
    while (disk?.gate.isClosed === false && this.#recovery === undefined) {
      const pause = disk.saveEarly(index, machine.databases, this.#isFinishing);
      if (pause === undefined) break;
      yield pause;
    }
    this.#member.ranUpTo(index);
  }

  /** Each entry may write all the space that there is. So the next one waits until that has been reclaimed. */
  *#saveAndWait(index: number): Generator<Pause, void> {
    const mayWait = (): boolean => this.#recovery === undefined && !this.#isFinishing;
    while (mayWait()) {
      yield* this.#save(index);
      if (this.#member.keys.disk?.gate.state !== 'delayed') return;
      yield 'tick';
    }
  }

  *#runOne(machine: StateMachine, entry: CommandEntry, results: Map<number, BatchResult>): Generator<Pause, void> {
    const done = this.#member.callbackOf(entry.proposal);
    const requests = done?.requests;
    if (done !== undefined) done.requests = undefined;
    const batch = requests === undefined ? yield* decode(entry) : { ...headerOf(entry.data), requests };
    const replies =
      machine.apply(batch, done !== undefined, entry.index) ?? (yield* this.#runRest(machine, entry.index));
    if (this.#member.callbackOf(entry.proposal) !== undefined) results.set(entry.proposal.number, { replies });
  }

  /** Undefined unless the log has the entry, and it is committed. */
  #committedAt(index: number): Entry | undefined {
    if (this.#recovery !== undefined) return this.#recovery.log?.at(index);
    const log = this.#member.raft?.log;
    return log !== undefined && index <= log.commit ? log.at(index) : undefined;
  }

  /** Runs the further time slices of an entry. @returns its replies. */
  *#runRest(machine: StateMachine, index: number): Generator<Pause, readonly Buffer[]> {
    const grants = new GrantReader(index, at => this.#committedAt(at));
    for (;;) {
      const run = machine.script.pausedRun;
      if (run !== this.#script?.run) this.#script = run && { run, sinceMs: this.#ports.clock.monotonicMs(), grants };
      yield 'soon';
      if (machine.script.needsGrant) machine.script.grant(yield* this.#awaitGrant(grants));
      while (!this.#isFinishing && !machine.entryMemory.takeTurn()) yield 'soon';
      const replies = machine.resume();
      if (replies === undefined) continue;
      this.#script = undefined;
      return replies;
    }
  }

  /** @returns the steps that the script may take next. */
  *#awaitGrant(grants: GrantReader): Generator<Pause, number> {
    if (this.#recovery?.killed === this.#script!.run) return 0;
    let steps = grants.take();
    for (; steps === undefined; steps = grants.take()) {
      if (this.#recovery !== undefined) return this.script!.hasWritten ? STEPS_PER_GRANT : 0;
      yield 'grant';
    }
    if (steps === 0) this.#ports.killed(this.script!);
    return steps;
  }
}

function* decode(entry: CommandEntry): Generator<Pause, Batch> {
  const decoding = decodeBatch(entry.data);
  let decoded = decoding.next();
  for (; !decoded.done; decoded = decoding.next()) yield 'soon';
  return decoded.value;
}

function* hasScripts(entries: readonly Entry[]): Generator<Pause, boolean> {
  try {
    for (const entry of entries)
      if (entry.kind === 'command' && (yield* decode(entry)).requests.some(isOnScripts)) return true;
  } catch {
    // The entry fails in its turn.
  }
  return false;
}
