import type { Connection } from '../connection.ts';
import { type Reply, shown } from '../resp.ts';
import type { Rng } from '../rng.ts';
import type { Watchdog } from '../watchdog.ts';

/** Redis, or a cluster of Coterie. */
export interface Server {
  /** @param node which node to connect to, modulo their number. */
  connect(db: number, node?: number): Connection;
  /** `CONFIG SET` on every node. */
  configure(name: string, value: string): Promise<void>;
  /**
   * Stops a follower of the strong keyspace during `action`, and waits until it has caught up. A single server only
   * runs the action.
   *
   * @returns the follower's number for `connect`.
   */
  withoutFollower(action: () => Promise<void>): Promise<number>;
  /** The highest resident memory that any running process of the server has had. */
  peakResidentMib(): number;
}

/** The sizes of the scenarios that move much data. */
export interface Sizes {
  readonly burstMib: number;
  /** The databases that get the bursts. By default all. */
  readonly burstDatabases?: readonly number[];
  readonly backlogSeconds: number;
  readonly catchUpMib: number;
  /** How many eviction policies each database gets, in rotation. By default all. */
  readonly cachePolicies?: number;
}

/** One run of a scenario on one server. Redis and Coterie get equal sizes and generators. */
export interface Trial {
  readonly server: Server;
  readonly sizes: Sizes;
  readonly rng: Rng;
  readonly watchdog: Watchdog;
  /** Records something that must be the same on Redis and Coterie. */
  observe(name: string, value: number | string | boolean): void;
  /** Records something that must hold on Coterie, whatever Redis does on a busy machine. */
  check(name: string, holds: boolean): void;
  /** Records a figure for the report, which may differ. */
  measure(name: string, value: number): void;
}

export type Scenario = (trial: Trial) => Promise<void>;

/** Counts the failed replies by error code. */
export class Errors {
  readonly #byCode = new Map<string, { count: number; readonly example: Reply }>();

  /** @returns whether the reply is a success. */
  check(reply: Reply): reply is string {
    if (reply !== undefined && !reply.startsWith('-')) return true;
    const code = reply?.split(' ')[0] ?? '';
    const entry = this.#byCode.get(code) ?? { count: 0, example: reply };
    entry.count++;
    this.#byCode.set(code, entry);
    return false;
  }

  toString(): string {
    return [...this.#byCode.values()].map(({ count, example }) => `${count} × ${shown(example)}`).join(', ') || 'none';
  }
}

/** A value that identifies its write. */
export function labelledValue(label: string, bytes: number): string {
  return `${label} `.padEnd(bytes, '.');
}
