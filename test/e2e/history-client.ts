import type { Redis } from 'ioredis';
import type { ClientOperation } from '../../src/sim/checkers/linearizability.ts';
import { until } from '../support/until.ts';
import type { TestNode } from './test-cluster.ts';

/** One connection, which records its commands and their replies in a history for the simulator's checkers. */
export class HistoryClient {
  readonly #client: Redis;
  readonly #name: string;
  readonly #history: ClientOperation[];

  constructor(client: Redis, name: string, history: ClientOperation[]) {
    this.#client = client;
    this.#name = name;
    this.#history = history;
  }

  /** Connects once. A second connection, or a command that is sent again, would falsify the history. */
  static async connect(node: TestNode, db: number, name: string, history: ClientOperation[]): Promise<HistoryClient> {
    const options = { autoResendUnfulfilledCommands: false, enableOfflineQueue: false, retryStrategy: () => null };
    const client = node.connect(db, options);
    await until('it is connected', () => client.status === 'ready' || client.status === 'end');
    return new HistoryClient(client, name, history);
  }

  get isConnected(): boolean {
    return this.#client.status === 'ready';
  }

  /** @returns the reply, or the text of an error; undefined without one. */
  async call(...command: readonly string[]): Promise<unknown> {
    const sent = { connection: this.#name, command, queued: [], sentMs: performance.now() };
    const at = this.#history.push({ ...sent, repliedMs: undefined, reply: undefined }) - 1;
    const reply = (await this.#client
      .call(command[0]!, command.slice(1))
      .catch(({ name, message }) => (name === 'ReplyError' ? { error: message } : undefined))) as Reply;
    if (reply !== undefined) this.#history[at] = { ...sent, repliedMs: performance.now(), reply };
    return isError(reply) ? reply.error : reply;
  }

  close(): void {
    this.#client.disconnect();
  }
}

type Reply = ClientOperation['reply'];

export function isError(reply: Reply): reply is { readonly error: string } {
  return typeof reply === 'object' && reply !== null && 'error' in reply;
}
