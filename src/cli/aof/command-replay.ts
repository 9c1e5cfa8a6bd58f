import { Failure } from '../failure.ts';
import type { Connection, Request } from '../resp-client.ts';
import { withPostponedExpiry } from './postponed-expiry.ts';
import { setsFieldExpiry, withPostponedFields } from './postponed-fields.ts';
import { replayable } from './replayable.ts';

const TIMEOUT_MS = 60_000;
const MAX_BATCH = 1_000;
const MAX_BATCH_BYTES = 1 << 20;

interface Logged {
  readonly name: string;
  readonly args: readonly Buffer[];
  /** The command's offset in its file. */
  readonly offset: number;
}

/**
 * Runs the commands of one append-only file, in batches. Any error ends the replay: a retry could reorder commands or
 * repeat their effect.
 */
export class CommandReplay {
  readonly #path: string;
  readonly #connection: Connection<Buffer>;
  #batch: { readonly request: Request; readonly logged: Logged }[] = [];
  #batchBytes = 0;
  /** The commands since a `MULTI`. They run only if the file also has their `EXEC`. */
  #transaction: Logged[] | undefined;
  /** Whether any command has set the expiry of a hash field. */
  hasFieldExpiries = false;

  constructor(path: string, connection: Connection<Buffer>) {
    this.#path = path;
    this.#connection = connection;
    // Every file begins in database 0.
    this.#batch.push({ request: ['SELECT', '0'], logged: { name: 'SELECT', args: [], offset: 0 } });
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  /** @throws Failure */
  async add(args: readonly Buffer[], offset: number): Promise<void> {
    const logged = { name: args[0]!.toString('latin1', 0, 64).toUpperCase(), args, offset };
    if (logged.name === 'MULTI') this.#transaction = [];
    else if (logged.name === 'EXEC') {
      // No client can see the steps, so they need no transaction, whose size is limited.
      for (const queued of this.#transaction ?? []) await this.#run(queued);
      this.#transaction = undefined;
    } else if (this.#transaction !== undefined) this.#transaction.push(logged);
    else await this.#run(logged);
  }

  async #run(logged: Logged): Promise<void> {
    const postponed = withPostponedFields(logged.name, withPostponedExpiry(logged.name, logged.args));
    this.hasFieldExpiries ||= setsFieldExpiry(postponed);
    for (const request of replayable(logged.name, postponed)) {
      this.#batch.push({ request, logged });
      for (const arg of request) this.#batchBytes += arg.length;
      if (this.#batch.length >= MAX_BATCH || this.#batchBytes >= MAX_BATCH_BYTES) await this.flush();
    }
  }

  /** Resolves when all commands so far have succeeded. @throws Failure */
  async flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    if (batch.length === 0) return;
    const requests = batch.map(({ request }) => request);
    const replies = await this.#connection.send(requests, TIMEOUT_MS);
    const failed = replies.findIndex(reply => reply instanceof Error);
    if (failed < 0) return;
    const { name, offset } = batch[failed]!.logged;
    // The error for an unknown command quotes its arguments, which are user data.
    const error = (replies[failed] as Error).message.replace(/, with args beginning with.*/s, '');
    const advice = error.includes(' MiB') ? '; if Redis no longer has that value, run BGREWRITEAOF there first' : '';
    throw new Failure(1, `${this.#path}: ${name} at byte ${offset} failed: ${error}${advice}`);
  }
}
