import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { BUCKETS, quantileMicros } from '../../lib/histogram.ts';
import { sum } from '../../lib/sum.ts';
import type { ObservedNode } from '../admin/observed-node.ts';
import type { CommandLatency } from '../connection/command-latencies.ts';
import { FAILURE_CODES, type KeyspaceReport, type Load, REPORT_LIMITS } from '../messages/report-messages.ts';
import { addCounts } from './add-counts.ts';

/** The averaging window, in samples. */
const SAMPLES = 10;
const MINUTE_MS = 60_000;

/** The deltas between two calls of `sample`. */
interface Sample {
  readonly ms: number;
  readonly busySeconds: number;
  commands: number;
  readonly hits: number;
  readonly misses: number;
  /** In the order of `FAILURE_CODES`. */
  readonly failures: readonly number[];
  readonly keyspaces: Map<number, { commands: number; readonly latencies: number[] }>;
}

/** The latency histogram of the current minute, and the p99 of each earlier minute. */
interface Hour {
  readonly latencies: number[];
  readonly p99Micros: (number | null)[];
}

type KeyspaceLoad = Pick<KeyspaceReport, 'commandsPerSecond' | 'latencies' | 'p99MicrosByMinute'>;

/** Turns the node's counters, which only increase until `CONFIG RESETSTAT`, into recent rates and latencies. */
export class LoadMeter {
  readonly #node: Pick<ObservedNode, 'clients' | 'vitals'>;
  /** Oldest first. */
  readonly #samples: Sample[] = [];
  readonly #hours = new Map<number, Hour>();
  /** The counts at the last sample. A reset replaces the histogram objects, so they restart from zero. */
  readonly #counted = new WeakMap<CommandLatency, Float64Array>();
  #last: { readonly atMs: number; readonly busySeconds: number; readonly failures: readonly number[] } | undefined;
  #reads = { hits: 0, misses: 0 };
  #minuteEndsMs = 0;

  constructor(node: Pick<ObservedNode, 'clients' | 'vitals'>) {
    this.#node = node;
  }

  /** Call this once a second. */
  sample(nowMs: number): void {
    const { clients, vitals } = this.#node;
    const { latencies, counters: clientCounters } = clients;
    const last = this.#last;
    const busySeconds = vitals?.busySeconds() ?? 0;
    const failures = FAILURE_CODES.map(code => clientCounters.errorsByCode.get(code) ?? 0);
    this.#last = { atMs: nowMs, busySeconds, failures };
    const reads = this.#reads;
    this.#reads = { hits: clientCounters.keyspaceHits, misses: clientCounters.keyspaceMisses };
    if (nowMs >= this.#minuteEndsMs) this.#beginMinute(nowMs);
    if (last === undefined) return;
    const sample: Sample = {
      ms: nowMs - last.atMs,
      busySeconds: busySeconds - last.busySeconds,
      commands: 0,
      hits: Math.max(0, this.#reads.hits - reads.hits),
      misses: Math.max(0, this.#reads.misses - reads.misses),
      failures: failures.map((count, i) => (count < last.failures[i]! ? count : count - last.failures[i]!)),
      keyspaces: new Map(),
    };
    for (const latency of latencies.all) this.#count(latency, sample);
    if (this.#samples.push(sample) > SAMPLES) this.#samples.shift();
  }

  #count(latency: CommandLatency, sample: Sample): void {
    const { db, command, counts } = latency;
    const before = this.#counted.get(latency);
    const added = counts.map((count, bucket) => count - (before?.[bucket] ?? 0));
    const calls = sum(added);
    if (calls === 0) return;
    this.#counted.set(latency, counts.slice());
    sample.commands += calls;
    if (!isOnKeys(command)) return;
    const keyspace = sample.keyspaces.get(db) ?? { commands: 0, latencies: noCounts() };
    sample.keyspaces.set(db, keyspace);
    keyspace.commands += calls;
    if (command.blocking !== undefined) return;
    addCounts(keyspace.latencies, added);
    addCounts(this.#hourOf(db).latencies, added);
  }

  #hourOf(db: number): Hour {
    const hour = this.#hours.get(db) ?? { latencies: noCounts(), p99Micros: [] };
    this.#hours.set(db, hour);
    return hour;
  }

  #beginMinute(nowMs: number): void {
    this.#minuteEndsMs = nowMs + MINUTE_MS;
    for (const { latencies, p99Micros } of this.#hours.values()) {
      if (p99Micros.push(p99Of(latencies)) >= REPORT_LIMITS.minutes) p99Micros.shift();
      latencies.fill(0);
    }
  }

  /** Undefined before the second sample. */
  get load(): Load | undefined {
    if (this.#samples.length === 0) return undefined;
    const failures = FAILURE_CODES.map((code, i) => ({ code, perSecond: this.#rate(each => each.failures[i]!) }));
    return {
      commandsPerSecond: this.#rate(({ commands }) => commands),
      reads: { hits: this.#rate(({ hits }) => hits), misses: this.#rate(({ misses }) => misses) },
      busyShare:
        this.#node.vitals &&
        Math.min(
          1,
          this.#rate(({ busySeconds }) => busySeconds),
        ),
      failures: failures.filter(({ perSecond }) => perSecond > 0),
    };
  }

  loadOf(db: number): KeyspaceLoad {
    const latencies = noCounts();
    for (const { keyspaces } of this.#samples) addCounts(latencies, keyspaces.get(db)?.latencies ?? []);
    const hour = this.#hours.get(db);
    return {
      commandsPerSecond: this.#rate(({ keyspaces }) => keyspaces.get(db)?.commands ?? 0),
      latencies,
      p99MicrosByMinute: hour === undefined ? [] : [...hour.p99Micros, p99Of(hour.latencies)],
    };
  }

  /** Per second. */
  #rate(of: (sample: Sample) => number): number {
    const ms = sum(this.#samples.map(sample => sample.ms));
    return ms === 0 ? 0 : (sum(this.#samples.map(of)) * 1000) / ms;
  }
}

/** `PING`, `SAVE` and `KEYS` say nothing about how fast a keyspace reads and writes keys. */
function isOnKeys({ runsInStateMachine, isExec }: RegisteredCommand): boolean {
  return runsInStateMachine || isExec;
}

function noCounts(): number[] {
  return new Array<number>(BUCKETS).fill(0);
}

function p99Of(latencies: readonly number[]): number | null {
  const micros = quantileMicros(latencies, 0.99);
  return micros === undefined ? null : Math.ceil(micros);
}
