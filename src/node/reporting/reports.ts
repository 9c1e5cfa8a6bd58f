import type { Peer } from '../../cluster/peers/peer.ts';
import { awaitReachable, type PollPorts, Polls } from '../../cluster/peers/polls.ts';
import type { Server } from '../../commands/ports/server.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { ObservedNode } from '../admin/observed-node.ts';
import type { Report, ReportMessage } from '../messages/report-messages.ts';
import type { NodeOptions } from '../options/node-options.ts';
import { LoadMeter } from './load-meter.ts';
import { localReport } from './local-report.ts';
import { ProblemDurations } from './problem-durations.ts';
import type { KeyspaceView } from './views.ts';

export interface ReportPorts extends PollPorts {
  /** The connected peers. */
  peers(): readonly Peer[];
  /** Returns false if the message was certainly not sent. */
  send(to: Peer, message: ReportMessage): boolean;
}

/** What this node has received from a member. */
export interface ReportState {
  /** The latest report. */
  readonly report?: Report | undefined;
  readonly ageMs?: number | undefined;
  /** The age of the oldest request since that report. */
  readonly unansweredForMs?: number | undefined;
}

/** The times are monotonic. */
interface Entry {
  readonly last?: { readonly report: Report; readonly atMs: number };
  readonly requestedMs?: number;
}

/** The minimum interval between load samples, and between polls of the members. */
const INTERVAL_MS = 1_000;
/** A page must not wait long for an unresponsive member, regardless of `request-timeout`. */
const TIMEOUT_MS = 500;

/** The next count waits 100 times as long as the last one took, within these bounds. */
const PAUSE_FACTOR = 100;
const MIN_PAUSE_MS = 1_000;
const MAX_PAUSE_MS = 30_000;

type Counter = Pick<Server, 'countKeyspace' | 'monotonicMs'>;

/**
 * Collects the members' status reports for the console. Members are polled only while a page is open, so an idle
 * console costs no messages. Each member's last report is kept: it may explain why a dead member crashed.
 */
export class Reports {
  readonly problemDurations = new ProblemDurations();
  readonly keyCounts: KeyCounts;
  readonly #node: ObservedNode;
  readonly #options: NodeOptions;
  readonly #ports: ReportPorts;
  readonly #meter: LoadMeter;
  readonly #polls: Polls<undefined>;
  /** Entries are freed with their members. */
  readonly #entries = new WeakMap<Peer, Entry>();
  /** Callers waiting for the poll in flight. */
  #waiting: (() => void)[] = [];
  #nextPollMs = 0;
  #nextSampleMs = 0;

  constructor(node: ObservedNode, options: NodeOptions, ports: ReportPorts) {
    this.#node = node;
    this.#options = options;
    this.#ports = ports;
    this.#meter = new LoadMeter(node);
    this.#polls = new Polls(ports);
    this.keyCounts = new KeyCounts(node.server);
  }

  /**
   * Polls all members, unless they were polled within the last second.
   *
   * @param done called once, possibly synchronously: when all have responded, or after 500 ms without a response.
   */
  refresh(done: () => void): void {
    if (this.#waiting.length > 0) return void this.#waiting.push(done);
    const nowMs = this.#ports.clock.monotonicMs();
    const { cluster } = this.#node;
    if (nowMs < this.#nextPollMs || cluster === undefined) return done();
    this.#nextPollMs = nowMs + INTERVAL_MS;
    this.#waiting = [done];
    for (const { db } of this.#options.keyspaces) this.keyCounts.refresh(db);
    const peers = this.#ports.peers();
    for (const peer of peers) this.#entries.set(peer, { requestedMs: nowMs, ...this.#entries.get(peer) });
    this.#polls.begin({
      ...awaitReachable(TIMEOUT_MS),
      members: peers,
      send: (peer, id) => this.#ports.send(peer, { type: 'ask', id }),
      done: () => {
        for (const caller of this.#waiting.splice(0)) caller();
      },
    });
  }

  /** This node's own report is built on demand. */
  stateOf(name: NodeName): ReportState {
    if (name === this.#options.name) return { report: this.#local(), ageMs: 0 };
    const peer = this.#node.cluster?.peerOf(name);
    const { last, requestedMs } = (peer && this.#entries.get(peer)) ?? {};
    const nowMs = this.#ports.clock.monotonicMs();
    const unansweredForMs = requestedMs === undefined ? undefined : nowMs - requestedMs;
    return { report: last?.report, ageMs: last && nowMs - last.atMs, unansweredForMs };
  }

  receive(from: Peer, message: ReportMessage): void {
    const { id } = message;
    if (message.type === 'ask') return void this.#ports.send(from, { type: 'answer', id, report: this.#local() });
    // Keep the report even after the poll has timed out: a busy member is always late.
    this.#entries.set(from, { last: { report: message.report, atMs: this.#ports.clock.monotonicMs() } });
    this.#polls.receive(from, id, undefined);
  }

  tick(): void {
    this.#polls.tick();
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs < this.#nextSampleMs) return;
    this.#nextSampleMs = nowMs + INTERVAL_MS;
    this.#meter.sample(nowMs);
    this.problemDurations.observe(this.#node, nowMs);
  }

  #local(): Report {
    return localReport(this.#node, this.#meter, this.problemDurations);
  }
}

/** Caches the key count of each keyspace. Counting queries all members, and is slow while replicas diverge. */
class KeyCounts {
  readonly #server: Counter;
  readonly #counts = new Map<number, { readonly count: number; readonly atMs: number }>();
  readonly #dueMs = new Map<number, number>();

  constructor(server: Counter) {
    this.#server = server;
  }

  /** Starts a count if one is due. */
  refresh(db: number): void {
    const startedMs = this.#server.monotonicMs();
    if (startedMs < (this.#dueMs.get(db) ?? 0)) return;
    this.#dueMs.set(db, Number.POSITIVE_INFINITY);
    this.#server.countKeyspace(db, result => {
      const atMs = this.#server.monotonicMs();
      this.#dueMs.set(db, atMs + Math.min(MAX_PAUSE_MS, Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (atMs - startedMs))));
      if ('count' in result) this.#counts.set(db, { count: result.count, atMs });
      else this.#counts.delete(db);
    });
  }

  /** Undefined if the last count failed or is stale. */
  of(db: number): KeyspaceView['keys'] {
    const last = this.#counts.get(db);
    const keys = last && { count: last.count, ageMs: this.#server.monotonicMs() - last.atMs };
    return keys !== undefined && keys.ageMs < 2 * MAX_PAUSE_MS ? keys : undefined;
  }
}
