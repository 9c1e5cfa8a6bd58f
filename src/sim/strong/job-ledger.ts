import type { Report } from '../violation.ts';
import type { Connection } from '../workloads/workload.ts';

/** A job that its worker has yet to confirm. */
interface HeldJob {
  readonly label: string;
  readonly connection: Connection;
  readonly sinceMs: number;
}

/** Checks that jobs are delivered at most once or, with a `redelivery-window`, at least once. */
export class JobLedger {
  readonly #report: Report;
  readonly #windowMs: number;
  readonly #acknowledged: string[] = [];
  /** By label: the deliveries, except those that a crash has certainly left unconfirmed. */
  readonly #deliveries = new Map<string, number>();
  /** By worker. */
  readonly #held = new Map<number, HeldJob>();

  constructor(report: Report, windowMs: number) {
    this.#report = report;
    this.#windowMs = windowMs;
  }

  /** The acknowledged jobs that must be in a queue, or return to one. */
  get owed(): readonly string[] {
    return this.#windowMs === 0 ? [] : this.#acknowledged.filter(label => !this.#deliveries.get(label));
  }

  pushed(labels: readonly string[]): void {
    this.#acknowledged.push(...labels);
  }

  delivered(worker: number, job: HeldJob): void {
    const earlier = this.#deliveries.get(job.label) ?? 0;
    if (earlier > 0 && this.#windowMs === 0)
      this.#report({ kind: 'invented-value', what: `job ${job.label} came twice` });
    this.#deliveries.set(job.label, earlier + 1);
    this.#held.set(worker, job);
  }

  /** A worker confirms its job by sending a command, or by closing the connection. */
  stepped(worker: number, connection: Connection, isSending: boolean): void {
    if (isSending || this.#held.get(worker)?.connection !== connection) this.#held.delete(worker);
  }

  crashed(node: string, nowMs: number): void {
    for (const [worker, { label, connection, sinceMs }] of this.#held) {
      if (connection.node !== node) continue;
      this.#held.delete(worker);
      // The node's window began before the worker had the job.
      if (nowMs - sinceMs < 0.9 * this.#windowMs) this.#deliveries.set(label, this.#deliveries.get(label)! - 1);
    }
  }
}
