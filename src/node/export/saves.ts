import type { SaveCause, SavedFile, ServerSaves, ShutdownOptions } from '../../commands/ports/saves.ts';
import type { Server } from '../../commands/ports/server.ts';
import type { Database } from '../../engine/database.ts';
import { CopyError, FLUSHED } from '../../engine-host/keyspace-copy.ts';
import type { DumpFiles, DumpKind, DumpWriter } from '../../lib/ports/dump-files.ts';
import { saveFields } from '../../protocol/rdb/save-mark.ts';
import { databasesIn } from '../../protocol/redis/databases.ts';
import { StrongKeyspace } from '../../strong/keyspace/strong-keyspace.ts';
import type { NodeStatus } from '../member/node-status.ts';
import type { NodeOptions, NodePorts } from '../options/node-options.ts';
import type { Clients } from '../sessions/clients.ts';
import type { InitialLoad } from '../settings/initial-load.ts';
import { type DataVersion, DumpStatus, versionOf } from './dump-status.ts';
import { missingReplica, type RdbSink, RdbSnapshot, START_TIMEOUT_MS } from './rdb-snapshot.ts';
import { SavePacer } from './save-pacer.ts';
import { isAppendOnly, namesOf, rulesOf } from './save-settings.ts';

const KINDS = ['rdb', 'aof'] as const;
const RULE_INTERVAL_MS = 100;
/** How long a stopping node waits for a leader. The other nodes may have stopped already. */
const SHUTDOWN_START_TIMEOUT_MS = 2_000;
const NO_LEADER = 'UNAVAILABLE no leader has confirmed that this node has all writes';
const CANCELLED = 'ERR the server is shutting down';
const TOO_SLOW =
  'ERR it needs more than half of shutdown-timeout, so only the data directory has the latest writes: to wait for it, use SHUTDOWN or shutdown-on-sigterm save';
const REPLACED = 'ERR a newer snapshot replaces this one';
const WRITE_FAILED = 'ERR cannot write the file';
const NONE: ReadonlySet<SaveCause> = new Set();

type SavingNode = NodeStatus & {
  readonly clients: Clients;
  readonly initialLoad: InitialLoad;
  readonly server: Pick<Server, 'tuning'>;
};
type Ports = Pick<NodePorts, 'clock' | 'log' | 'later' | 'disk'>;

/** The requests that one snapshot serves. */
interface Job {
  readonly causes: Set<SaveCause>;
  readonly kinds: Set<DumpKind>;
  readonly waiting: ((error: string | undefined) => void)[];
  startTimeoutMs: number;
  /** Whether a save rule has started it, and no client. */
  readonly isAutomatic: boolean;
}

interface RunningJob extends Job {
  readonly startedMs: number;
  readonly pacer: SavePacer;
  snapshot?: RdbSnapshot;
  writer?: DumpWriter;
  /** Why the writer was aborted. */
  error?: string;
}

/**
 * Keeps the RDB file and the append-only file of `coterie server` current, for backup jobs and for a return to Redis.
 * Both are the same snapshot. Neither is needed for durability if the node has a data directory.
 */
export class Saves implements ServerSaves {
  readonly #node: SavingNode;
  readonly #options: Pick<NodeOptions, 'name' | 'settings' | 'keyspaces'>;
  readonly #files: DumpFiles;
  readonly #ports: Ports;
  readonly #status: Readonly<Record<DumpKind, DumpStatus>>;
  #running: RunningJob | undefined;
  #next: Job | undefined;
  #nextRuleCheckMs = 0;
  #wasAppendOnly: boolean;
  /** The last failure, which is logged once however often it repeats. */
  #loggedError: string | undefined;
  /** The options of the shutdown that has begun. */
  #shutdown: ShutdownOptions | undefined;
  /** The files that were saved for the shutdown, while clients could still write. */
  #savedForShutdown: readonly DumpKind[] = [];
  /** Whether the last save is neither requested nor needed for durability, and a supervisor may be counting. */
  #isLastSaveOptional = false;
  #deadlineMs = Number.POSITIVE_INFINITY;

  constructor(node: SavingNode, options: NodeOptions, files: DumpFiles, ports: Ports) {
    this.#node = node;
    this.#options = options;
    this.#files = files;
    this.#ports = ports;
    const wallMs = ports.clock.wallMs();
    this.#status = { rdb: new DumpStatus(files.found.rdb, wallMs), aof: new DumpStatus(files.found.aof, wallMs) };
    this.#wasAppendOnly = isAppendOnly(options.settings);
  }

  get running(): ReadonlySet<SaveCause> {
    return this.#running?.causes ?? NONE;
  }

  get requested(): ReadonlySet<SaveCause> {
    return this.#running?.isAutomatic ? NONE : this.running;
  }

  get scheduled(): ReadonlySet<SaveCause> {
    return this.#next?.causes ?? NONE;
  }

  get runningForMs(): number | undefined {
    return this.#running && this.#ports.clock.monotonicMs() - this.#running.startedMs;
  }

  /** Whether other nodes are reading shards of this one for their own files. */
  get hasRemoteReaders(): boolean {
    return this.#keyspaces.some(each => each instanceof StrongKeyspace && each.copies.hasRemoteReaders);
  }

  describe(kind: DumpKind): SavedFile {
    return { ...this.#status[kind].describe(), missingChanges: this.#missingChanges(kind) };
  }

  /** Called when this node has loaded the file, before any client has written. */
  loaded(kind: DumpKind): void {
    this.#status[kind].isAt(versionOf(this.#keyspaces), this.#ports.clock.wallMs());
  }

  refusal(): string | undefined {
    const { unavailableReason } = this.#node.member;
    if (this.#isLoading) return 'UNAVAILABLE this node has no data yet';
    return unavailableReason === undefined ? missingReplica(this.#keyspaces) : `UNAVAILABLE ${unavailableReason}`;
  }

  request(cause: SaveCause, done?: (error: string | undefined) => void): void {
    this.#enqueue(cause, this.#kindsOf(cause), START_TIMEOUT_MS, done);
    // A busy node is often saving by a rule, which must not make a backup job fail or copy an older snapshot.
    if (this.#running?.isAutomatic) this.#replace(this.#running);
  }

  prepareShutdown(options: ShutdownOptions, done: (mayStop: boolean) => void): void {
    const kinds = this.#kindsAtShutdown(options);
    const proceed = (saved: readonly DumpKind[]): void => {
      this.#shutdown = options;
      this.#savedForShutdown = saved;
      done(true);
    };
    if (kinds.length === 0 || options.isForced) return proceed([]);
    const running = this.#running;
    this.#enqueue('save', kinds, options.saves ? START_TIMEOUT_MS : SHUTDOWN_START_TIMEOUT_MS, error => {
      if (error === undefined) proceed(kinds);
      else if (options.saves || this.#ports.disk === undefined || error.startsWith(WRITE_FAILED)) done(false);
      // No snapshot can be taken, as on the last nodes of a cluster, but the data directory has everything.
      else proceed([]);
    });
    // As in Redis, a shutdown does not wait for a background save.
    if (running?.waiting.length === 0) this.#replace(running);
  }

  /** Like `prepareShutdown`. If the data directory has all data, the save waits until the clients have moved on. */
  prepareSignal(name: 'sigterm' | 'sigint', done: (mayStop: boolean) => void): void {
    const words = (this.#options.settings.get(`shutdown-on-${name}`) ?? '').split(' ');
    const saves = words.includes('nosave') ? false : words.includes('save') || undefined;
    const isDurable = saves === undefined && this.#ports.disk !== undefined;
    // The nodes of a cluster share their directives, but one without a replica could never stop.
    const isForced = words.includes('force') || isDurable || this.refusal() !== undefined;
    this.#isLastSaveOptional = isDurable;
    this.prepareShutdown({ saves, isForced }, done);
  }

  /**
   * Call this once no client can write. It cancels a save in progress, and writes the last one if it is wanted.
   *
   * @param optionalMs how long that may take after a signal, if the data directory has all data.
   */
  close(optionalMs: number, done: () => void): void {
    if (this.#isLastSaveOptional) this.#deadlineMs = this.#ports.clock.monotonicMs() + optionalMs;
    this.#shutdown ??= { saves: false, isForced: true };
    const kinds = this.#kindsAtShutdown(this.#shutdown).filter(
      kind =>
        !this.#savedForShutdown.includes(kind) ||
        this.#missingChanges(kind) > 0 ||
        versionOf(this.#keyspaces).isDelayed,
    );
    for (const waiter of this.#next?.waiting ?? []) waiter(CANCELLED);
    this.#next = undefined;
    const running = this.#running;
    if (kinds.length > 0) this.#enqueue('save', kinds, SHUTDOWN_START_TIMEOUT_MS, done);
    else if (running === undefined) done();
    else running.waiting.push(done);
    if (running !== undefined) this.#abort(running, CANCELLED);
  }

  tick(nowMs: number): void {
    if (this.#running?.snapshot?.isOver === false && nowMs >= this.#deadlineMs) this.#abort(this.#running, TOO_SLOW);
    if (this.#running !== undefined && isEndedByFlush(this.#running)) this.#endByFlush(this.#running);
    this.#running?.pacer.tick(nowMs, this.#operations);
    this.#running?.snapshot?.tick(nowMs);
    if (this.#running !== undefined || this.#shutdown !== undefined || nowMs < this.#nextRuleCheckMs) return;
    this.#nextRuleCheckMs = nowMs + RULE_INTERVAL_MS;
    if (this.#isLoading) return;
    const refusal = this.refusal();
    if (refusal !== undefined) {
      if (this.#kindsWithRules.length > 0 && refusal !== this.#loggedError)
        this.#ports.log.warn('the save rules do not apply on this node', { reason: withoutCode(refusal) });
      this.#loggedError = refusal;
      return;
    }
    const { settings } = this.#options;
    const isSwitchedOn = isAppendOnly(settings) && !this.#wasAppendOnly;
    this.#wasAppendOnly = isAppendOnly(settings);
    const { clock, disk } = this.#ports;
    const isDue = (kind: DumpKind): boolean =>
      this.#status[kind].isDue(rulesOf(settings, kind), this.#missingChanges(kind), clock.wallMs(), disk === undefined);
    if (isSwitchedOn) this.request('bgrewriteaof');
    else if (isDue('rdb')) this.#startByRule('bgsave');
    else if (isDue('aof')) this.#startByRule('bgrewriteaof');
  }

  get #keyspaces(): readonly Database[] {
    return this.#options.keyspaces.flatMap(({ db }) => this.#node.cluster?.databaseOf(db) ?? []);
  }

  /** A follower may be busy without clients of its own. */
  get #operations(): number {
    return this.#node.clients.counters.totalCommandsProcessed + versionOf(this.#keyspaces).changes;
  }

  get #isLoading(): boolean {
    const { cluster, isLoading } = this.#node.member;
    const { initialLoad } = this.#node;
    return cluster === undefined || isLoading || initialLoad.isPending;
  }

  get #kindsWithRules(): readonly DumpKind[] {
    return KINDS.filter(kind => rulesOf(this.#options.settings, kind).length > 0);
  }

  get #allKinds(): readonly DumpKind[] {
    return isAppendOnly(this.#options.settings) ? KINDS : ['rdb'];
  }

  #kindsOf(cause: SaveCause): readonly DumpKind[] {
    return cause === 'bgrewriteaof' ? ['aof'] : this.#allKinds;
  }

  #missingChanges(kind: DumpKind): number {
    return this.#status[kind].missingChanges(versionOf(this.#keyspaces), this.#node.cluster?.id);
  }

  /** As in Redis, a node that is loading does not save: its files are better than its memory. */
  #kindsAtShutdown({ saves }: ShutdownOptions): readonly DumpKind[] {
    if (saves === false || this.#isLoading) return [];
    if (saves) return this.#allKinds;
    return this.refusal() === undefined ? this.#kindsWithRules : [];
  }

  /** A running snapshot may lack writes that were acknowledged before this request, so the request joins the next. */
  #enqueue(cause: SaveCause, kinds: readonly DumpKind[], startTimeoutMs: number, done?: Job['waiting'][0]): void {
    this.#next ??= { causes: new Set(), kinds: new Set(), waiting: [], startTimeoutMs, isAutomatic: false };
    const job = this.#next;
    job.causes.add(cause);
    for (const kind of kinds) job.kinds.add(kind);
    job.startTimeoutMs = Math.max(job.startTimeoutMs, startTimeoutMs);
    if (done !== undefined) job.waiting.push(done);
    this.#startNext();
  }

  #startByRule(cause: SaveCause): void {
    const [causes, kinds] = [new Set([cause]), new Set(this.#kindsOf(cause))];
    this.#next = { causes, kinds, waiting: [], startTimeoutMs: START_TIMEOUT_MS, isAutomatic: true };
    this.#startNext();
  }

  /** Aborts a background save. The next one writes its files too. */
  #replace(running: RunningJob): void {
    for (const kind of running.kinds) this.#next!.kinds.add(kind);
    for (const cause of this.requested) this.#next!.causes.add(cause);
    this.#abort(running, REPLACED);
  }

  /**
   * As in Redis, a save that a flush ends has not failed, and without `save` rules the RDB file keeps the flushed keys.
   * Other requests get a new snapshot, and a rule fires again.
   */
  #endByFlush(running: RunningJob): void {
    if (running.isAutomatic) return this.#abort(running, REPLACED);
    const waiting = running.waiting.splice(0);
    const keepsRdb = waiting.length === 0 && !this.#kindsWithRules.includes('rdb');
    const kinds = [...running.kinds].filter(kind => kind !== 'rdb' || !keepsRdb);
    for (const cause of running.causes)
      if (cause !== 'bgsave' || !keepsRdb) this.#enqueue(cause, kinds, running.startTimeoutMs);
    this.#next?.waiting.push(...waiting);
    this.#abort(running, REPLACED);
  }

  #startNext(): void {
    if (this.#running !== undefined || this.#next === undefined) return;
    const { clock } = this.#ports;
    const startedMs = clock.monotonicMs();
    const job: RunningJob = { ...this.#next, startedMs, pacer: new SavePacer(startedMs, this.#operations) };
    this.#next = undefined;
    this.#running = job;
    const refusal = this.refusal();
    if (refusal !== undefined) return this.#end(job, refusal);
    const databases = new Map(this.#options.keyspaces.flatMap(each => databasesIn(each)).map(db => [db, db]));
    const compresses = this.#node.server.tuning.get('rdbcompression') !== 'no';
    const request = { databases, hasKeys: true, hasFieldExpiry: true, compresses };
    job.snapshot = new RdbSnapshot(request, this.#keyspaces, this.#sinkOf(job), clock, job.startTimeoutMs);
    job.snapshot.tick(job.startedMs);
  }

  #sinkOf(job: RunningJob): RdbSink {
    const { name, settings } = this.#options;
    return {
      runLater: slice =>
        this.#ports.later(() => {
          const sinceMs = this.#ports.clock.monotonicMs();
          slice();
          job.pacer.spend(this.#ports.clock.monotonicMs() - sinceMs);
        }),
      begin: copies => {
        const version = versionOf(this.#keyspaces, copies);
        const shards = this.#keyspaces.find(each => each instanceof StrongKeyspace)?.shards.map.wanted;
        const mark = { cluster: this.#node.cluster!.id, node: name, changes: version.changes, shards };
        job.writer = this.#files.create(namesOf(settings), [...job.kinds], mark, {
          drained: () => job.snapshot!.resume(),
          closed: failure =>
            this.#end(job, failure === undefined ? version : (job.error ?? `${WRITE_FAILED}: ${failure}`)),
        });
        return saveFields(mark, this.#ports.clock.wallMs());
      },
      isFull: () => job.writer!.isFull || (job.pacer.isSpent && !job.causes.has('save')),
      write: chunk => job.writer!.write(chunk),
      finish: (_keys, warnings) => {
        for (const warning of warnings) this.#ports.log.warn(warning);
        job.writer!.commit();
      },
      fail: error => {
        if (error instanceof CopyError && error.message === FLUSHED) return this.#endByFlush(job);
        const { failures } = this.#node.clients;
        this.#abort(
          job,
          error instanceof CopyError ? `ERR ${error.message}` : failures.report([Buffer.from('save')], error),
        );
      },
      timedOut: () => this.#end(job, NO_LEADER),
    };
  }

  #abort(job: RunningJob, error: string): void {
    job.snapshot?.cancel();
    job.error ??= error;
    if (job.writer === undefined) this.#end(job, error);
    else job.writer.abort();
  }

  /** @param result the version that the files have now, or an error reply. */
  #end(job: RunningJob, result: DataVersion | string): void {
    job.snapshot?.cancel();
    this.#running = undefined;
    if (result !== REPLACED) this.#report(job, result);
    this.#startNext();
    for (const done of job.waiting) done(typeof result === 'string' ? result : undefined);
  }

  #report(job: RunningJob, result: DataVersion | string): void {
    const { clock, log } = this.#ports;
    const [version, error] = typeof result === 'string' ? [undefined, result] : [result, undefined];
    const files = [...job.kinds].join();
    const ms = Math.round(clock.monotonicMs() - job.startedMs);
    // The client of a waiting `BGSAVE` would take a new `LASTSAVE` for the end of its own snapshot.
    const keepsTime = this.scheduled.has('bgsave');
    for (const kind of job.kinds) this.#status[kind].attempted(version, ms, clock.wallMs(), keepsTime);
    // Scripts look for this line of Redis.
    if (error === undefined) log.info('DB saved on disk', { files, ms });
    else if (error !== CANCELLED && (error !== this.#loggedError || job.waiting.length > 0))
      log.error('cannot save a snapshot', { files, reason: withoutCode(error) });
    this.#loggedError = error;
  }
}

/** As in Redis, `FLUSHALL` ends a background save, which would hold the memory of all keys until it has written them. */
function isEndedByFlush({ snapshot, causes }: RunningJob): boolean {
  return snapshot?.isOver === false && !causes.has('save') && snapshot.isFlushed;
}

function withoutCode(error: string): string {
  return error.replace(/^\w+ /, '');
}
