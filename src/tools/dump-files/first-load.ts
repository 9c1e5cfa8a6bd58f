import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Config } from '../../config/config.ts';
import type { RedisFiles } from '../../config/redis/translation.ts';
import { Failure } from '../../io/process/failure.ts';
import { LostDataError } from '../../io/startup/load-node.ts';
import type { RedisFilePorts, RunningNode } from '../../io/startup/run-node.ts';
import type { DumpKind } from '../../lib/ports/dump-files.ts';
import type { Log } from '../../lib/ports/log.ts';
import { type DataFiles, loadFiles } from '../import/load-files.ts';
import { LocalConnection } from '../local-connection.ts';
import { requestsOver } from '../redis-client/connection-pool.ts';
import type { Reply } from '../redis-client/resp-client.ts';
import { progressOf, shardsIn } from '../redis-client/shard-list.ts';
import { isInterruption } from '../redis-client/transient-errors.ts';
import { DumpDirectory } from './dump-directory.ts';
import { digestOf, findRedisFiles, fingerprintOf } from './redis-files.ts';
import { readServerState, type ServerState, siblingWith, writeServerState } from './server-state.ts';
import { chooseStart, dumpsInUse, replaces, restoreId, type StartChoice } from './start-choice.ts';

const POLL_MS = 20;
const RETRY_MS = 1_000;
const NO_FILES: DataFiles = { paths: [], isAppendOnly: false, allowsTruncation: false };
const REMEDY =
  'the files are unchanged. Correct this and start again, or start empty with load-redis-files no and use coterie import';

const DIVISION_POLL_MS = 100;
const REPORT_MS = 5_000;

/**
 * Loads the files of Redis into a new cluster, exactly once.
 *
 * 1. The node stores a random token, and offers it to the bootstrap. A cluster that exists already ignores the offer.
 * 2. If the cluster accepts it, all nodes reply `LOADING`. This node empties the cluster and loads the files. After a
 *    crash or a failover it repeats this step.
 * 3. It stores that the load is complete, and only then opens the cluster. So no start can repeat step 2 after a client
 *    has written.
 */
export class FirstLoad {
  readonly dumpFiles: DumpDirectory;
  readonly #config: Config;
  readonly #redisFiles: RedisFiles;
  readonly #choice: StartChoice;
  readonly #log: Log;
  readonly #isEnabled: boolean;
  #files: DataFiles | undefined;
  #stored: ServerState['offer'];
  #loaded: DumpKind | undefined;

  private constructor(config: Config, files: RedisFiles, dumpFiles: DumpDirectory, choice: StartChoice, log: Log) {
    this.dumpFiles = dumpFiles;
    this.#config = config;
    this.#redisFiles = files;
    this.#choice = choice;
    this.#isEnabled = files['load-redis-files'] || choice.source === 'restore';
    this.#log = log;
    const dataDir = config['data-dir'];
    this.#stored = dataDir === undefined ? undefined : readServerState(dataDir)?.offer;
  }

  /** Step 1, before the node starts. @throws Failure */
  static async prepare(config: Config, files: RedisFiles, log: Log): Promise<FirstLoad> {
    const dumpFiles = await DumpDirectory.open(config, files, log);
    const choice = await chooseStart(config, files, dumpFiles.found, dumpFiles.record, log);
    const load = new FirstLoad(config, files, dumpFiles, choice, log);
    if (choice.source === 'files' && load.#isEnabled) await explained(() => load.#prepare(files));
    else if (choice.source === 'restore' && choice.kind !== undefined)
      await explained(() => load.#prepare({ ...files, appendonly: choice.kind === 'aof' }));
    return load;
  }

  async #prepare(redisFiles: RedisFiles): Promise<void> {
    const files = await findRedisFiles(redisFiles, this.#log);
    const stored = this.#stored;
    if (files === undefined) return;
    const fingerprint = fingerprintOf(files);
    if (stored?.isLoaded && stored.fingerprint === fingerprint) return;
    this.#files = files;
    if (stored?.isLoaded || stored?.fingerprint === fingerprint) return;
    this.#log.info('found files of Redis', { files: files.paths });
    const digest = await digestOf(files);
    const dataDir = this.#choice.source === 'restore' ? undefined : this.#config['data-dir'];
    // The default data directory depends on the names of Redis's files, which may have been changed.
    const sibling = dataDir === undefined ? undefined : await siblingWith(dataDir, files);
    if (sibling !== undefined)
      throw new Failure(1, `${sibling} has loaded them, and may have newer data; to use that, set data-dir ${sibling}`);
    this.#stored = { token: stored?.token ?? randomUUID(), digest, fingerprint, isLoaded: false };
    this.#persist();
  }

  /** What the node needs from this step. */
  get ports(): RedisFilePorts {
    const [stored, choice, { dumpFiles }] = [this.#stored, this.#choice, this];
    const isOffered = this.#files !== undefined && stored !== undefined && !stored.isLoaded;
    const offer = isOffered ? { token: stored.token, digest: stored.digest } : undefined;
    if (choice.source !== 'restore') return { dumpFiles, datasetOffer: offer };
    return { dumpFiles, datasetOffer: { ...offer, digest: choice.id }, restoreId: choice.id };
  }

  /** Adds the way to restore a file to the failure of a node that has lost its data. */
  withAdvice(error: unknown): unknown {
    const { found, record } = this.dumpFiles;
    const [file] = dumpsInUse(this.#redisFiles, found);
    const isLost = error instanceof Failure && error.cause instanceof LostDataError;
    if (!isLost || file === undefined || record.cluster === undefined) return error;
    const savedAt = new Date(file.modifiedWallMs).toISOString();
    const advice = `To restore ${file.paths[0]} of ${savedAt}, start with --restore ${restoreId(record.cluster, file)}. Passwords that are only in the damaged store may be lost`;
    return new Failure(1, ...error.lines, advice);
  }

  /** Steps 2 and 3. Resolves when the cluster serves clients, whichever node has loaded it. @throws Failure */
  async run(node: RunningNode, signal: AbortSignal): Promise<void> {
    const { initialLoad } = node.core;
    // The node holds the lock of the data directory now, and has verified the name.
    this.#persist();
    while (node.clusterId() === undefined) await sleep(POLL_MS, undefined, { signal });
    const cluster = node.clusterId()!;
    await this.#refuseReplacedCluster(cluster);
    const stored = this.#stored;
    const isLoader = stored !== undefined && initialLoad.dataset?.token === stored.token;
    if (isLoader && initialLoad.isPending && !stored.isLoaded) {
      await explained(() => this.#loadWhenAvailable(node, signal));
      this.#stored = { ...stored, isLoaded: true };
      this.#persist();
    } else this.#reportUnloadedFile(cluster, initialLoad.isPending);
    if (isLoader) initialLoad.complete();
    else if (initialLoad.isPending && initialLoad.dataset?.node === this.#config.name)
      this.#log.error(
        'this node has lost its data while it may have been loading the files of Redis: if the cluster stays in LOADING, stop all nodes, delete their data directories and start again',
      );
    // Before any client or rule can save.
    const adopted = this.dumpFiles.adopt(cluster, this.#loaded);
    while (initialLoad.isPending) await sleep(POLL_MS, undefined, { signal });
    await adopted;
  }

  /** A node that is to restore a file finds its old cluster if another node still runs with the old data. */
  async #refuseReplacedCluster(cluster: string): Promise<void> {
    const choice = this.#choice;
    if (choice.source !== 'restore' || !replaces(choice.id, cluster)) return;
    // The store belongs to that cluster again, so the next attempt must set it aside too.
    await explained(() => this.dumpFiles.record.put(cluster, []));
    throw new Failure(
      1,
      `cannot restore, because other nodes still have the old data: stop all nodes, and start each with --restore ${choice.id}`,
    );
  }

  /** A copy with preserved times cannot be told from the node's own last save, so even that one is mentioned. */
  #reportUnloadedFile(cluster: string, isAnotherLoading: boolean): void {
    const [file] = dumpsInUse(this.#redisFiles, this.dumpFiles.found);
    if (file === undefined || isAnotherLoading || !this.#isEnabled) return;
    const advice = `to restore it, stop all nodes and start each with --restore ${restoreId(cluster, file)}`;
    const fields = { file: file.paths[0]! };
    if (this.#files === undefined) this.#log.info(`the data directory is used, and not this file: ${advice}`, fields);
    else this.#log.warn(`this file of Redis is not loaded, because the cluster has its own data: ${advice}`, fields);
  }

  async #loadWhenAvailable(node: RunningNode, signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        return await this.#load(node, signal);
      } catch (error) {
        if (signal.aborted || !isInterruption(error)) throw error;
        this.#log.warn('the load of the files of Redis was interrupted, and starts over', { reason: error.message });
        await sleep(RETRY_MS, undefined, { signal });
      }
    }
  }

  async #load(node: RunningNode, signal: AbortSignal): Promise<void> {
    if (this.#isEnabled && this.#files === undefined)
      throw new Failure(1, 'an earlier start began to load them, but they are gone from dir');
    const files = this.#files ?? NO_FILES;
    const startedMs = performance.now();
    const dump = this.dumpFiles.found[files.isAppendOnly ? 'aof' : 'rdb'];
    // The append-only file of a save has no commands.
    const hasCommands = files.isAppendOnly && files.paths.some(path => path !== dump?.path);
    const savedShards = this.#choice.source === 'restore' ? dump?.mark?.shards : undefined;
    const shards = [this.#config.keyspaces[0]!.shards, savedShards].find(count => count !== undefined && count > 1);
    if (shards !== undefined && !hasCommands) await divideKeyspace(node, shards, this.#log, signal);
    const omissions = await loadFiles({ ...files, isAppendOnly: hasCommands }, node, {
      progress: progress => this.#log.info('loading the files of Redis', { progress }),
      warn: text => this.#log.warn(text),
      omitIndex: what => this.#log.warn(`not loaded: ${what}`),
      signal,
    });
    if (omissions.length > 0) throw new Failure(1, ...omissions);
    if (!this.#isEnabled) return this.#log.warn('discarded the incomplete load of the files of Redis');
    this.#loaded = files.isAppendOnly ? 'aof' : 'rdb';
    node.core.saves?.loaded(this.#loaded);
    this.#log.info('loaded the files of Redis', { files: files.paths, ms: Math.round(performance.now() - startedMs) });
    this.#warnIfFull(node);
  }

  #warnIfFull(node: RunningNode): void {
    const config = node.config();
    for (const { db, usedBytes, evictionPolicy } of node.keyspaces()) {
      const own = config.keyspaces.find(each => each.db === db)!.maxMemoryBytes || config.maxmemory;
      const limitBytes = Math.min(...[own, config['maxmemory-total']].filter(bytes => bytes > 0));
      if (usedBytes <= limitBytes) continue;
      const effect = evictionPolicy === 'noeviction' ? 'writes fail with OOM' : 'keys may be evicted';
      this.#log.warn(`the loaded data exceeds the memory limit, so ${effect}: raise maxmemory`, {
        usedBytes,
        limitBytes,
      });
    }
  }

  #persist(): void {
    const { name, 'data-dir': dataDir } = this.#config;
    if (dataDir !== undefined) writeServerState(dataDir, { name, offer: this.#stored });
  }
}

async function explained(step: () => Promise<void>): Promise<void> {
  try {
    await step();
  } catch (error) {
    const isSystemError = error instanceof Error && 'syscall' in error;
    if (!(error instanceof Failure) && !isSystemError) throw error;
    const lines = error instanceof Failure ? error.lines : [error.message];
    throw new Failure(1, ...lines.map(line => `cannot load the files of Redis: ${line}`), REMEDY);
  }
}

/**
 * Divides the keyspace of a new cluster before a snapshot is loaded, which may not fit into one node.
 *
 * @throws Failure
 */
async function divideKeyspace(node: RunningNode, shards: number, log: Log, signal: AbortSignal): Promise<void> {
  const connection = LocalConnection.ofText(node, signal);
  const send = requestsOver(connection, 'this node');
  const call = async (...args: readonly string[]): Promise<Reply> => {
    const [reply] = await send([['COTERIE', ...args]]);
    if (reply instanceof Error) throw new Failure(1, `this node replied ${reply.message}`).causedBy(reply);
    return reply!;
  };
  try {
    node.core.initialLoad.allowShards();
    await call('RESHARD', '0', String(shards));
    for (let reportedMs = performance.now(); ; await sleep(DIVISION_POLL_MS, undefined, { signal })) {
      const list = shardsIn(await call('SHARDS', '0'));
      const progress = list.wanted === shards ? progressOf(list) : list.problem || 'starting';
      if (progress === undefined) return;
      if (performance.now() - reportedMs < REPORT_MS) continue;
      reportedMs = performance.now();
      log.info('dividing the keyspace before the load', { shards, progress });
    }
  } finally {
    connection.close();
  }
}
