import { Failure } from '../../io/process/failure.ts';
import { firstErrorIn, type Reply, type Request } from '../redis-client/resp-client.ts';
import { isTooLarge } from '../redis-client/transient-errors.ts';
import { RejectedError } from './checkpoint-store.ts';
import type { ClusterConnection } from './cluster-connection.ts';

const MAX_CONNECTIONS = 128;
/** A busy node accepts connections slowly, so more at once would time out. */
const MAX_OPENING = 4;

/**
 * Chooses the commands of a transaction; none to end without one.
 *
 * @param stored the value of the watched key.
 * @param mayHaveRun whether an earlier attempt has had an unknown outcome. It can run until the key changes.
 */
export type Plan = (stored: string | undefined, mayHaveRun: boolean) => readonly Request[];

/** Runs optimistic transactions side by side. One after `WATCH` cannot be pipelined, so each takes a connection. */
export class SlotTransactions {
  readonly #all: readonly ClusterConnection[];
  /** Those that have completed an action. Each admits another to the pool. */
  readonly #opened = new Set<ClusterConnection>();
  readonly #idle: ClusterConnection[];
  readonly #waiting: ((connection: ClusterConnection) => void)[] = [];

  constructor(cluster: ClusterConnection) {
    this.#all = Array.from({ length: MAX_CONNECTIONS }, () => cluster.sibling());
    this.#idle = this.#all.slice(0, MAX_OPENING);
  }

  /**
   * Retries until a transaction has run while the key was unchanged.
   *
   * @returns its replies; none if the last plan was empty.
   * @throws RejectedError, or Failure
   */
  run(key: string | Buffer, plan: Plan): Promise<readonly Reply<Buffer>[]> {
    return this.#withConnection(async connection => {
      for (let mayHaveRun = false; ;) {
        const watched = await connection.repeat([['UNWATCH'], ['WATCH', key], ['GET', key]], false);
        const commands = plan(watched.at(-1)?.toString(), mayHaveRun);
        if (commands.length === 0) return [];
        const replies = await connection.attempt([['MULTI'], ...commands, ['EXEC']]);
        const error = replies && firstErrorIn(replies);
        // The caller would send the value in parts, which an earlier attempt through a larger node could overtake.
        if (mayHaveRun && isTooLarge(error)) throw new Failure(1, `the cluster replied ${error!.message}`);
        if (error !== undefined) throw new RejectedError(error, commands[replies!.indexOf(error) - 1]);
        const results = replies?.at(-1);
        if (Array.isArray(results)) return results;
        mayHaveRun ||= replies === undefined;
      }
    });
  }

  /** As `ClusterConnection.send`. */
  send(request: Request): Promise<Reply<Buffer>> {
    return this.#withConnection(async connection => (await connection.send([request]))[0]!);
  }

  async #withConnection<T>(action: (connection: ClusterConnection) => Promise<T>): Promise<T> {
    const connection = this.#idle.pop() ?? (await new Promise<ClusterConnection>(take => this.#waiting.push(take)));
    try {
      return await action(connection);
    } finally {
      const next = this.#opened.has(connection) ? undefined : this.#all[MAX_OPENING + this.#opened.size];
      this.#opened.add(connection);
      if (next !== undefined) this.#release(next);
      this.#release(connection);
    }
  }

  #release(connection: ClusterConnection): void {
    const take = this.#waiting.shift();
    if (take === undefined) this.#idle.push(connection);
    else take(connection);
  }

  close(): void {
    for (const connection of this.#all) connection.close();
  }
}
