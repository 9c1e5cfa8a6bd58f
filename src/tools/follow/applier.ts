import { Failure } from '../../io/process/failure.ts';
import { readAofCommand } from '../../protocol/rdb/aof.ts';
import { MissingBytesError } from '../../protocol/rdb/rdb-error.ts';
import type { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { postponed, setsExpiry } from '../aof/postponed-expiry.ts';
import { setsFieldExpiry } from '../aof/postponed-fields.ts';
import { type FileOrigin, importFile } from '../import/import-file.ts';
import { Importer } from '../import/importer.ts';
import { refusedChanges } from '../index-transfer.ts';
import { RdbReader } from '../rdb/rdb-reader.ts';
import type { Spool } from '../rdb/spool.ts';
import type { ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { type Reply, type Request, textOf, withoutArguments } from '../redis-client/resp-client.ts';
import { bytesOfStep, commandsOf, type Step, slotOfStep } from '../restore/restore-step.ts';
import { RestoreTarget } from '../restore/restore-target.ts';
import { batchesOf } from '../value-parts.ts';
import type { Checkpoint, StreamPosition } from './checkpoint.ts';
import { type CheckpointStore, RejectedError, START_AGAIN } from './checkpoint-store.ts';
import type { History } from './replica-link.ts';
import { StreamBatcher } from './stream-batcher.ts';

const COMMANDS_PER_BATCH = 2_000;
const MAX_SHOWN_BYTES = 60;

/** Stands in for a `FLUSHDB` that `rename-command` has disabled. */
const DELETE_ALL_KEYS = `local cursor = '0'
repeat
  local page = redis.call('SCAN', cursor, 'COUNT', 1000)
  for _, key in ipairs(page[2]) do redis.call('UNLINK', key) end
  cursor = page[1]
until cursor == '0'`;

export interface BatchStore extends Pick<CheckpointStore, 'commit'> {
  /** As in `RestoreTarget`. */
  readonly writesBySlot?: boolean;
  /** Whether the cluster also has the functions of other sources, which a snapshot must not delete. */
  readonly sharesFunctions?: boolean;
}

/** Applies the snapshot and the writes of a source to the cluster, and keeps the checkpoint. */
export class Applier {
  readonly #checkpoints: BatchStore;
  readonly #keyspaces: ReadonlyMap<number, ListedKeyspace>;
  readonly #databases: ReadonlyMap<number, number>;
  /** As stored in the cluster. */
  checkpoint: Checkpoint;
  /** Of the last snapshot. */
  importer: Importer | undefined;
  /** Counts as `StreamBatcher.writes`. */
  writes = 0;
  /** Whether all complete commands and transactions that have been read from the spool are applied. */
  isReading = false;

  constructor(checkpoints: BatchStore, keyspaces: ReadonlyMap<number, ListedKeyspace>, checkpoint: Checkpoint) {
    this.#checkpoints = checkpoints;
    this.#keyspaces = keyspaces;
    this.#databases = new Map(checkpoint.databases);
    this.checkpoint = checkpoint;
  }

  /** Runs requests that must succeed, and stores a changed checkpoint with them. @throws Failure */
  async commit(requests: readonly Request[], changes: Partial<Checkpoint>): Promise<void> {
    checkReplies(requests, await this.#commit(requests, changes));
  }

  async #commit(requests: readonly Request[], changes: Partial<Checkpoint>) {
    const hasExpiries = changes.hasExpiries ?? (this.checkpoint.hasExpiries || requests.some(setsExpiry));
    const hasFieldExpiries = this.checkpoint.hasFieldExpiries || requests.some(setsFieldExpiry);
    const checkpoint = { ...this.checkpoint, ...changes, hasExpiries, hasFieldExpiries };
    const replies = await this.#checkpoints.commit(requests, checkpoint).catch((error: unknown) => {
      throw failureOf(error);
    });
    this.checkpoint = checkpoint;
    return replies;
  }

  /**
   * Loads the snapshot of a history, and moves the checkpoint to its start.
   *
   * @param flushes whether to delete the keys and functions in the cluster first.
   * @throws Failure, RdbFormatError or DiscardedError
   */
  async load(history: History, snapshot: Spool, flushes: boolean): Promise<void> {
    if (flushes) await this.#flush();
    await this.commit([], { phase: 'snapshot', position: undefined, hasExpiries: false });
    const target = new RestoreTarget('the cluster', this.#keyspaces, (steps, db) => this.#runSteps(steps, db));
    target.writesBySlot = this.#checkpoints.writesBySlot === true;
    const importer = new Importer(target, this.#databases, postponed);
    this.importer = importer;
    let origin: FileOrigin;
    try {
      origin = await importFile(new RdbReader(snapshot), importer);
    } finally {
      // No batch may be in flight when the next history begins.
      await importer.finish();
    }
    if (!importer.hasAllKeys)
      throw new Failure(
        1,
        ...importer.omissions,
        'the writes to this data cannot be followed: remove it from the source',
      );
    const { replicationId, startOffset: offset } = history;
    const { streamDb, redisMajor } = origin;
    const position = { replicationId, offset, db: streamDb, applied: 0 };
    await this.commit([], { phase: 'stream', position, redisMajor, omittedDatabases: [...importer.omittedDatabases] });
    history.appliedOffset = offset;
  }

  /** Stores no checkpoint, because a keyspace at `maxmemory` accepts only a transaction that adds nothing. */
  async #flush(flush: Request = ['FLUSHDB']): Promise<void> {
    const keys = [...this.#databases.values()].flatMap(db => [['SELECT', String(db)], flush]);
    const requests = this.#checkpoints.sharesFunctions ? keys : [...keys, ['FUNCTION', 'FLUSH']];
    try {
      checkReplies(requests, await this.#checkpoints.commit(requests, undefined));
    } catch (error) {
      const isRenamed = error instanceof RejectedError && error.message.startsWith("ERR unknown command 'FLUSHDB'");
      if (!isRenamed) throw failureOf(error);
      await this.#flush(['EVAL', DELETE_ALL_KEYS, '0']);
    }
  }

  /** Runs the steps of a `RestoreTarget`. Each slot may become a transaction, so a commit has one batch of each. */
  async #runSteps(steps: readonly Step[], db: number): Promise<readonly Reply[]> {
    const select = ['SELECT', String(db)];
    if (steps[0]!.isQuery) {
      for (;;) {
        const replies = await this.#commit([select, ...steps[0]!.requests], {});
        if (replies !== undefined) return replies.slice(1).map(textOf);
      }
    }
    const bySlot = Array.from(Map.groupBy(steps, slotOfStep).values(), own => [...batchesOf(own, bytesOfStep)]);
    while (bySlot.some(batches => batches.length > 0))
      await this.commit([select, ...bySlot.flatMap(batches => batches.shift() ?? []).flatMap(commandsOf)], {});
    return steps.map(() => 'OK');
  }

  /**
   * Applies the writes of a history from the checkpoint on, until its spool ends. An incomplete last command or
   * transaction is ignored.
   *
   * @param onApplied called after each batch, with `StreamBatcher.ackRequestOffset`.
   * @param onOmitted called at the first write to a database that is not imported, and for a refused change of an index.
   * @throws Failure, RdbFormatError or DiscardedError
   */
  async stream(
    history: History,
    onApplied: (ackRequestOffset: number | undefined) => void,
    onOmitted: (what: string) => void,
  ): Promise<void> {
    const { stream } = history;
    const reader = new RdbReader(stream, () => stream.byteLength > 0);
    const batcher = new StreamBatcher(this.#databases, this.checkpoint.position!, this.checkpoint.redisMajor);
    const writesBefore = this.writes;
    for (;;) {
      this.isReading = true;
      const commands = await reader.readSome(COMMANDS_PER_BATCH, readCommand).catch((error: unknown) => {
        if (!(error instanceof MissingBytesError)) throw error;
      });
      if (!commands) return;
      for (const { args, byteLength } of commands) batcher.add(args, byteLength);
      this.isReading = false;
      this.writes = writesBefore + batcher.writes;
      for (const batch of batcher.take()) {
        const position: StreamPosition = { ...batch.position, replicationId: history.replicationId };
        const known = this.checkpoint.omittedDatabases ?? [];
        const omitted = [...batcher.omittedDatabases].filter(db => !known.includes(db));
        const replies = await this.#commit(batch.requests, { position, omittedDatabases: [...known, ...omitted] });
        checkReplies(batch.requests, replies);
        for (const db of omitted) onOmitted(`the writes to database ${db} (see --map)`);
        for (const what of refusedChanges(batch.requests, replies)) onOmitted(what);
        history.appliedOffset = position.offset;
        onApplied(batcher.ackRequestOffset);
      }
    }
  }
}

/** Explains a rejected batch to the user. Other errors are returned as they are. */
export function failureOf(error: unknown): unknown {
  if (!(error instanceof RejectedError)) return error;
  const { request, message } = error;
  return new Failure(
    1,
    request === undefined ? `the cluster rejects the next writes: ${message}` : describe(request, message),
    'if that can be fixed in the cluster, the same command resumes; otherwise start again with --replace',
  ).causedBy(error);
}

/** Annotations occur only in files, and count as a `PING`. */
function readCommand(input: RdbInput): { readonly args: readonly Buffer[]; readonly byteLength: number } {
  const start = input.at;
  const args = readAofCommand(input) ?? [Buffer.from('PING')];
  return { args, byteLength: input.at - start };
}

/** @param replies undefined if they were lost. @throws Failure if a request has failed. */
function checkReplies(requests: readonly Request[], replies: readonly Reply<Buffer>[] = []): void {
  const failed = replies.findIndex(reply => reply instanceof Error);
  if (failed >= 0) throw new Failure(1, describe(requests[failed]!, (replies[failed] as Error).message), START_AGAIN);
}

/** Names the command and its first argument, usually the key. Other arguments are user data. */
function describe([name, key = '']: Request, error: string): string {
  const shown = (arg: Request[number]) => Buffer.from(arg).toString('utf8', 0, MAX_SHOWN_BYTES);
  return `the cluster cannot run ${shown(name!).toUpperCase()} ${JSON.stringify(shown(key))}: ${withoutArguments(error)}`;
}
