import { setTimeout as wait } from 'node:timers/promises';
import { Failure } from '../../io/process/failure.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { importFile } from '../import/import-file.ts';
import { drain } from '../import/importer.ts';
import { RdbReader } from '../rdb/rdb-reader.ts';
import { DiscardedError, type Spool } from '../rdb/spool.ts';
import type { RedisUrl } from '../redis-client/resp-client.ts';
import type { Applier } from './applier.ts';
import { type History, ReplicaLink } from './replica-link.ts';

/** The source counts as idle after this long without a write. */
const QUIET_MS = 1_000;
const POLL_MS = 50;

/** `WAIT` on the source sees a batch after at most this time. */
const MIN_ACK_MS = 10;
/** Real replicas acknowledge every second, so a `FAILOVER` in progress has picked one by then. */
const SHUTDOWN_CHECK_MS = 1_500;

export interface FollowerOptions {
  readonly source: RedisUrl;
  /** Whether the cluster's databases hold data that a snapshot has to replace. */
  readonly hasData: boolean;
  /** Whether the import continues from a stored checkpoint. */
  readonly isResumed: boolean;
  /** The source of the stored checkpoint, if that was another server. A snapshot must not replace its data. */
  readonly otherSource: string | undefined;
  readonly spoolDirectory: string;
  /** The number of imported keys in the cluster. */
  keysInCluster(): Promise<number>;
  log(text: string): void;
}

/** Keeps the cluster's databases equal to those of a source, through full syncs and lost connections. */
export class Follower {
  readonly #applier: Applier;
  readonly #options: FollowerOptions;
  readonly #link: ReplicaLink;
  #history: History | undefined;
  /** The history whose data the cluster holds, or is loading; undefined before the first one of this process. */
  #accepted: History | undefined;
  #onHistory: () => void = () => {};
  #isStopped = false;
  #linkError: unknown;

  constructor(applier: Applier, options: FollowerOptions) {
    const { source, spoolDirectory, log } = options;
    this.#applier = applier;
    this.#options = options;
    this.#link = new ReplicaLink(source, applier.checkpoint.position, spoolDirectory, {
      log,
      began: history => {
        this.#history = history;
        this.#onHistory();
      },
    });
  }

  /** Undefined until the source has sent a snapshot, or continued its stream. */
  get history(): Readonly<History> | undefined {
    return this.#history;
  }

  /** The bytes so far, while a snapshot is being received. */
  get snapshotBytes(): number | undefined {
    return this.#link.snapshotBytes;
  }

  get isConnected(): boolean {
    return this.#link.isStreaming;
  }

  /** Runs until `stop`, and then until no batch is in flight. @throws Failure */
  async run(): Promise<void> {
    try {
      // A restarted source may refuse the user. What it has sent before is applied nevertheless.
      const receiving = this.#link.run().catch((error: unknown) => {
        this.#linkError = error;
        this.#onHistory();
      });
      await Promise.all([receiving, this.#applyAll()]);
    } finally {
      this.stop();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#link.close();
    this.#onHistory();
  }

  async #applyAll(): Promise<void> {
    while (!this.#isStopped) {
      const history = this.#link.oldest;
      if (history === undefined) {
        if (this.#linkError !== undefined) throw this.#linkError;
        await new Promise<void>(resolve => {
          this.#onHistory = resolve;
        });
        continue;
      }
      try {
        await this.#apply(history);
      } catch (error) {
        if (error instanceof RdbFormatError)
          throw new Failure(1, `the data of ${this.#link.name} cannot be read: ${error.message}`);
        if (!(error instanceof DiscardedError)) throw error;
      }
      this.#link.release(history);
    }
  }

  async #apply(history: History): Promise<void> {
    const { hasData, isResumed, otherSource, log } = this.#options;
    const { name } = this.#link;
    const isFirst = this.#accepted === undefined;
    if (history.snapshot === undefined) {
      this.#accepted = history;
      await this.#applier.commit([], {});
    } else {
      if (isFirst && otherSource !== undefined)
        throw new Failure(
          1,
          `the cluster holds an import from ${otherSource}, which ${name} does not continue: use --replace to delete it`,
        );
      if (isResumed || !isFirst) await this.#refuseLostData(history, history.snapshot);
      this.#accepted = history;
      const flushes = hasData || !isFirst;
      log(`loading a snapshot of ${name}${flushes ? ', which replaces the data in the cluster' : ''}`);
      await this.#applier.load(history, history.snapshot, flushes);
      history.snapshot.discard();
      const { seen, omissions } = this.#applier.importer!;
      for (const line of [...omissions, `loaded the snapshot: ${seen} keys`]) log(line);
    }
    const acknowledger = new Acknowledger(this.#link);
    await this.#applier.stream(
      history,
      ackRequestOffset => acknowledger.applied(ackRequestOffset),
      what => log(`not imported: ${what}`),
    );
  }

  /**
   * A source without persistence comes back empty from a restart, and the cluster then has the only copy of its data.
   * Clients write to it again at once, so the sign is a new replication ID with far fewer keys, rather than none.
   */
  async #refuseLostData({ replicationId }: History, snapshot: Spool): Promise<void> {
    const { position, databases } = this.#applier.checkpoint;
    if ((this.#accepted ?? position)?.replicationId === replicationId) return;
    const inSource = await countKeys(snapshot.preview(), new Map(databases));
    const inCluster = await this.#options.keysInCluster();
    if (2 * inSource >= inCluster) return;
    throw new Failure(
      1,
      `${this.#link.name} may have lost its data in a restart: it has ${inSource} keys, and the cluster ${inCluster}`,
      position === undefined
        ? "the cluster's keys are part of a snapshot: restore the source's data and resume, or use --replace to delete them"
        : "use import --finish to keep the cluster's keys, or --replace to delete them",
    );
  }

  /**
   * Observes the source for a while. Deletions do not count as writes, because keys keep expiring.
   *
   * @returns a test that passes if the source has had no write since the call and the cluster has all earlier ones, or
   * after `stop`.
   */
  async checkIdle(): Promise<() => boolean> {
    const history = this.#history;
    const { writes } = this.#applier;
    const isStopped = (): boolean => this.#isStopped;
    const isUnchanged = (): boolean =>
      !this.#isStopped && this.#history === history && this.isConnected && this.#applier.writes === writes;
    if (history?.appliedOffset === undefined || !isUnchanged()) return wait(POLL_MS, isStopped);
    const sourceOffset = await this.#link.probe();
    await wait(QUIET_MS);
    if (sourceOffset === undefined) return isStopped;
    const end = Math.max(sourceOffset, history.receivedOffset);
    while (isUnchanged() && history.appliedOffset < end) await wait(POLL_MS);
    return isUnchanged() ? () => isStopped() || isUnchanged() : isStopped;
  }
}

/** The number of keys that an RDB file has in the source databases of a map. @throws RdbFormatError */
async function countKeys(file: AsyncIterable<Buffer>, databases: ReadonlyMap<number, number>): Promise<number> {
  let keys = 0;
  await importFile(new RdbReader(file), {
    async add({ db }, value) {
      if (databases.has(db)) keys++;
      if ('parts' in value) await drain(value.parts);
    },
    async addLibrary() {},
    async addIndex() {},
    async addFeed() {},
    async defineFeeds() {},
    omit() {},
    omitIndex() {},
    mapFieldExpiry: atMs => atMs,
  });
  return keys;
}

/*
 * Redis compares a replica's acknowledged offset with its own for three purposes:
 *
 * - `FAILOVER` without `TO` picks the first replica whose offset is equal, and blocks writes until that replica has taken
 *   over. An importer never does, so it acknowledges one byte less than it has applied.
 * - `WAIT` needs the offset of the client's last write. It appends `REPLCONF GETACK` to the stream, which covers the byte.
 * - `SHUTDOWN` appends `GETACK` too, blocks writes, and waits up to 10 s for an equal offset before it saves. A container
 *   runtime kills it at about that time. So a shutdown gets the exact offset.
 */

/** Tells the source what the cluster has applied. */
class Acknowledger {
  readonly #link: ReplicaLink;
  #ackTimer: NodeJS.Timeout | undefined;
  #shutdownTimer: NodeJS.Timeout | undefined;
  #requestOffset: number | undefined;

  constructor(link: ReplicaLink) {
    this.#link = link;
  }

  /** Call this after each batch. @param requestOffset as `StreamBatcher.ackRequestOffset`. */
  applied(requestOffset: number | undefined): void {
    this.#ackTimer ??= setTimeout(() => {
      this.#ackTimer = undefined;
      this.#link.acknowledge();
    }, MIN_ACK_MS).unref();
    if (requestOffset === this.#requestOffset) return;
    this.#requestOffset = requestOffset;
    clearTimeout(this.#shutdownTimer);
    if (requestOffset !== undefined)
      this.#shutdownTimer = setTimeout(() => void this.#releaseShutdown(requestOffset), SHUTDOWN_CHECK_MS).unref();
  }

  async #releaseShutdown(requestOffset: number): Promise<void> {
    if ((await this.#link.mayBeShuttingDown()) && requestOffset === this.#requestOffset) this.#link.acknowledge(true);
  }
}
