import { totalLength } from '../../lib/sum.ts';
import type { FencedWriter, WriteOutcome } from '../fenced-writer.ts';
import { DamagedFile } from '../import/damaged-file.ts';
import { refusedChanges } from '../index-transfer.ts';
import { type Request, withoutArguments, wordOf } from '../redis-client/resp-client.ts';
import { withPostponedExpiry } from './postponed-expiry.ts';
import { setsFieldExpiry, withPostponedFields } from './postponed-fields.ts';
import { replayable } from './replayable.ts';

const MAX_BATCH = 1_000;
const MAX_BATCH_BYTES = 1 << 20;
/** The scripts of a transaction share one step limit, so each of these ends its batch. */
const RUNS_SCRIPT = /^(?:EVAL|EVALSHA|FCALL)$/;
/** The writer's connection has this database selected. */
const SELECT_FIRST: Request = ['SELECT', '0'];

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
  readonly #writer: FencedWriter<Buffer>;
  readonly #omitIndex: (what: string) => void;
  /** The `SELECT` that is in effect before the batch. Every file begins in database 0. */
  #select = SELECT_FIRST;
  #batch: { readonly request: Request; readonly logged: Logged }[] = [];
  #batchBytes = 0;
  /** The commands since a `MULTI`. They run only if the file also has their `EXEC`. */
  #transaction: Logged[] | undefined;
  /** Whether any command has set the expiry of a hash field. */
  hasFieldExpiries = false;
  /** As in `FileOrigin`. */
  redisMajor = 0;

  constructor(path: string, writer: FencedWriter<Buffer>, omitIndex: (what: string) => void) {
    this.#path = path;
    this.#writer = writer;
    this.#omitIndex = omitIndex;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  /** @throws Failure */
  async add(args: readonly Buffer[], offset: number): Promise<void> {
    const logged = { name: wordOf(args[0]), args, offset };
    if (logged.name === 'MULTI') this.#transaction = [];
    else if (logged.name === 'EXEC') {
      // No client can see the steps, so they need not stay in one transaction, whose size is limited.
      for (const queued of this.#transaction ?? []) await this.#run(queued);
      this.#transaction = undefined;
    } else if (this.#transaction !== undefined) this.#transaction.push(logged);
    else await this.#run(logged);
  }

  async #run(logged: Logged): Promise<void> {
    const postponed = withPostponedFields(logged.name, withPostponedExpiry(logged.name, logged.args));
    this.hasFieldExpiries ||= setsFieldExpiry(postponed);
    for (const request of replayable(logged.name, postponed, this.redisMajor)) {
      const bytes = totalLength(request);
      if (this.#batchBytes + bytes > MAX_BATCH_BYTES) await this.flush();
      this.#batch.push({ request, logged });
      this.#batchBytes += bytes;
      if (this.#batch.length >= MAX_BATCH || RUNS_SCRIPT.test(logged.name)) await this.flush();
    }
  }

  /** Resolves when all commands so far have succeeded. @throws Failure */
  async flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    if (batch.length === 0) return;
    const failed = await this.#write([this.#select, ...batch.map(({ request }) => request), SELECT_FIRST]);
    this.#select = batch.findLast(({ logged }) => logged.name === 'SELECT')?.request ?? this.#select;
    if (failed === undefined) return;
    // A failure of the whole batch is reported at its first command.
    const { name, offset } = (batch.find(({ request }) => request === failed.request) ?? batch[0]!).logged;
    const error = withoutArguments(failed.error.message);
    const advice = error.includes(' MiB') ? '; if Redis no longer has that value, run BGREWRITEAOF there first' : '';
    const message = `${this.#path}: ${name} at byte ${offset} failed: ${error}${advice}`;
    throw new DamagedFile(this.#path, offset, message).causedBy(failed.error);
  }

  /** @returns the first error, with its request if it has one. */
  async #write(requests: readonly Request[]): Promise<Extract<WriteOutcome<Buffer>, { kind: 'failed' }> | undefined> {
    for (;;) {
      const outcome = await this.#writer.write(requests);
      if (outcome.kind === 'failed') return outcome;
      if (outcome.kind !== 'ran') continue;
      for (const what of refusedChanges(requests, outcome.replies)) this.#omitIndex(what);
      const at = outcome.replies.findIndex(reply => reply instanceof Error);
      return at < 0 ? undefined : { kind: 'failed', error: outcome.replies[at] as Error, request: requests[at] };
    }
  }
}
