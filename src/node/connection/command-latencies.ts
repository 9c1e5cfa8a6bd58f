import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import type { CommandErrors } from '../../commands/ports/stats.ts';
import { Histogram } from '../../lib/histogram.ts';

/** This many commands are timed per tick, then one in `SAMPLE_INTERVAL`. */
const TIMED_PER_TICK = 64;
/** A prime, so that samples do not always hit the same command of a repeating pipeline. */
const SAMPLE_INTERVAL = 61;

/** The latency histogram of one command in one keyspace, from the start of a call until its reply is ready. */
export class CommandLatency extends Histogram {
  readonly db: number;
  readonly command: RegisteredCommand;
  /** The latency of the last timed synchronous call. */
  sampleMs = 0;
  /** Calls that were refused before they ran. They are not in the histogram. */
  rejectedCalls = 0;
  /** Calls that ran and replied with an error. */
  failedCalls = 0;

  constructor(db: number, command: RegisteredCommand) {
    super();
    this.db = db;
    this.command = command;
  }
}

/**
 * Command latencies of this node's clients. Every call is counted, and every call that waits for other nodes or the
 * disk is timed. Reading the clock twice would add 10 % to a synchronous call, so under load these are sampled, and
 * untimed ones count as the last sample. Time spent blocked is excluded.
 */
export class CommandLatencies {
  /** By database number, then by `RegisteredCommand.id`. */
  #byDb: (CommandLatency | undefined)[][] = [];
  #untilSample = -TIMED_PER_TICK;

  of(db: number, command: RegisteredCommand): CommandLatency {
    return this.#byDb[db]?.[command.id] ?? this.#add(db, command);
  }

  #add(db: number, command: RegisteredCommand): CommandLatency {
    const latency = new CommandLatency(db, command);
    this.#byDb[db] ??= [];
    const byId = this.#byDb[db];
    // V8 turns an array with a large gap into a hash table.
    while (byId.length < command.id) byId.push(undefined);
    byId[command.id] = latency;
    return latency;
  }

  /** The histograms of the commands called since startup or `CONFIG RESETSTAT`. */
  get all(): readonly CommandLatency[] {
    return this.#byDb.flat().filter(latency => latency !== undefined);
  }

  /** Summed over all keyspaces, by full name, for commands with a completed call. */
  get byCommand(): ReadonlyMap<string, Histogram> {
    const byName = new Map<string, Histogram>();
    for (const latency of this.all.filter(({ count }) => count > 0)) {
      const sum = byName.get(latency.command.fullName) ?? new Histogram();
      sum.addAll(latency);
      byName.set(latency.command.fullName, sum);
    }
    return byName;
  }

  /** Summed over all keyspaces, by full name, for commands with a rejected or failed call. */
  get errorsByCommand(): ReadonlyMap<string, CommandErrors> {
    const byName = new Map<string, CommandErrors>();
    for (const { command, rejectedCalls, failedCalls } of this.all) {
      if (rejectedCalls + failedCalls === 0) continue;
      const { rejected = 0, failed = 0 } = byName.get(command.fullName) ?? {};
      byName.set(command.fullName, { rejected: rejected + rejectedCalls, failed: failed + failedCalls });
    }
    return byName;
  }

  /** Whether to time the next command. */
  takesSample(): boolean {
    if (++this.#untilSample === SAMPLE_INTERVAL) this.#untilSample = 0;
    return this.#untilSample <= 0;
  }

  tick(): void {
    this.#untilSample = -TIMED_PER_TICK;
  }

  reset(): void {
    this.#byDb = [];
  }
}
