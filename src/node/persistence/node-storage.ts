import type { MemberState, ProcessIncarnation } from '../../cluster/failure-detector/member.ts';
import { FORMER_ACTORS, firstBootNumber, type ProcessStart } from '../../cluster/failure-detector/member-table.ts';
import { type GroupDisk, PLACEMENT_LOG, type PlacementGroup } from '../../cluster/ring-changes/placement-group.ts';
import { type LimitingKeyspace, regionLimitOf } from '../../cluster/topology/region-rules.ts';
import {
  type ClusterIdentity,
  isMember,
  isOwner,
  regionConflictOf,
  type Topology,
} from '../../cluster/topology/topology.ts';
import { Durability, IN_MEMORY } from '../../engine-host/durability.ts';
import type { EngineStorage, Recovered, StoragePorts } from '../../engine-host/engine-storage.ts';
import type { DurabilityMode } from '../../engine-host/policy.ts';
import type { Histogram } from '../../lib/histogram.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import {
  type BackupResult,
  type Backups,
  CANNOT_START_FROM_BACKUP,
  type Disk,
  type DiskFailure,
  type KeyRange,
} from '../../lib/ports/disk.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { BusAddress, NodeName } from '../../lib/ports/outbox.ts';
import type { Rewrite, RewriteBudget } from '../../lib/rewrite.ts';
import { lastDbOf } from '../../protocol/redis/databases.ts';
import { restoreGroup, type StoredGroup } from '../../raft/host/group-log.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { hiddenKeysProblem } from '../cluster/hidden-databases.ts';
import type { SettingEntry } from '../messages/setting-messages.ts';
import { NodeDisk, type NodeDiskOptions } from './node-disk.ts';
import { NodeTable, type StoredKeyspace, type StoredNode } from './node-table.ts';
import { SetAsideReplicas } from './set-aside-replicas.ts';
import { StoreMarks } from './store-marks.ts';
import { StoreRepair } from './store-repair.ts';

const STOPPING = 'this node is being stopped';

/**
 * Why a disk cannot be used.
 *
 * - `obsolete`: the cluster has gone on without this store, which must be set aside.
 * - `corrupt`: the store is damaged. Other nodes may have the data.
 * - `irreplaceable`: the store is damaged, and no other node has the data.
 * - `unusable`: an operator must act.
 */
export interface DiskProblem {
  readonly found: 'obsolete' | 'corrupt' | 'irreplaceable' | 'unusable';
  readonly reason: string;
  /** The addresses of the other members, if the store is obsolete or corrupt and names any. */
  readonly formerCluster?: readonly BusAddress[] | undefined;
}

export interface NodeStorageOptions extends NodeDiskOptions {
  readonly actor: string;
  /** The settings that must fit the stored cluster. */
  readonly preset?: string | undefined;
  readonly region?: string | undefined;
  readonly keyspaces?: readonly LimitingKeyspace[];
}

/** Receives the cluster recovered from disk, with its records loaded. */
type ClusterReceiver = (identity: ClusterIdentity, cluster: Cluster) => void;

/**
 * A node's data on disk. It mirrors the node's memory, and is read once, before the node participates in the cluster.
 *
 * **What a node trusts after a restart** (decision 0018). The disk records for each keyspace whether it is complete,
 * lacks only its most recent writes, or neither (`Completeness`). Incomplete keyspaces are rebuilt from the other
 * replicas.
 *
 * **A gap is worse than no data.** A store with a gap may resurrect a deleted key whose tombstone the other replicas
 * have collected. So a store that has lost durable entries (`Disk.lost`) is used only if no other node has the data,
 * and the operator accepts the loss (`salvages`). Until then nothing is written to it. Damage that is found while the
 * node runs costs no data, because memory has it all (`StoreRepair`).
 */
export class NodeStorage {
  readonly disk: NodeDisk;
  readonly flushTimes: Histogram;
  readonly marks: StoreMarks;
  /** Whether this process has learned that its store is an old copy, which the next one sets aside. */
  needsRebuild = false;
  /** Whether this process runs on an old copy that an operator has accepted. Set once everything is loaded. */
  isSalvaged = false;
  readonly #raw: Disk;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #backups: Backups | undefined;
  readonly #setAside: SetAsideReplicas;
  readonly #repair: StoreRepair;
  readonly #table: NodeTable;
  readonly #name: NodeName;
  readonly #options: NodeStorageOptions;
  #start: ProcessStart;
  #identity: ClusterIdentity | undefined;
  #cluster: Cluster | undefined;
  #engines: readonly EngineStorage[] = [];
  /** The current process of each member, as persisted. */
  readonly #incarnations = new Map<NodeName, ProcessIncarnation>();
  /** The shared settings, as persisted. */
  #settings: ReadonlyMap<string, SettingEntry> = new Map();
  #isLoading = true;
  /** Whether the stored cluster has no other node with the data. */
  #isOnlyCopy = false;
  #problem: DiskProblem | undefined;
  #isClosing = false;
  #group: StoredGroup | undefined;
  #groupMember: Pick<PlacementGroup, 'rewriteLog'> | undefined;
  #isBackingUp = false;
  /** Callbacks of `retryUntilDurable` that wait for a failed disk. */
  #waitingForDisk: (() => void)[] = [];

  constructor(
    disk: Disk,
    options: NodeStorageOptions,
    ports: {
      readonly log: Log;
      readonly clock: Clock;
      readonly backups?: Backups | undefined;
      later(action: () => void): void;
    },
  ) {
    this.#raw = disk;
    this.flushTimes = disk.flushTimes;
    this.#clock = ports.clock;
    this.#log = ports.log;
    this.#backups = ports.backups;
    this.#name = nodeOfActor(options.actor);
    this.#options = options;
    this.#start = { atMs: ports.clock.wallMs(), former: undefined };
    this.disk = new NodeDisk(this.#raw, options, { log: ports.log, wallMs: () => ports.clock.wallMs() });
    this.#setAside = new SetAsideReplicas(this.disk, ports.backups, ports.log);
    const { clock, log, later } = ports;
    this.#repair = new StoreRepair(this.#raw, this.disk, {
      clock,
      log,
      later,
      rewrite: budget => this.#rewrite(budget),
    });
    this.#table = new NodeTable(disk, this.#name);
    this.marks = new StoreMarks(disk, this.disk, this.#table, options.actor);
  }

  /** Decides which messages of a keyspace with this mode wait for the disk. */
  durabilityOf(mode: DurabilityMode): Durability {
    return mode === 'none' ? IN_MEMORY : new Durability(mode, this.disk);
  }

  /** When this process started, and which processes used its disk before. */
  get start(): ProcessStart {
    return this.#start;
  }

  /** The disk for the placement group's log, and the log recovered from it. */
  get groupDisk(): GroupDisk {
    const opened: GroupDisk['opened'] = member => {
      this.#groupMember = member;
    };
    return { disk: this.#raw, restored: this.#group, isSalvaged: this.isSalvaged, opened };
  }

  /** True until everything is loaded; forever if the disk cannot be used. */
  get isLoading(): boolean {
    return this.#isLoading;
  }

  /** As in `SpaceAccount`. */
  get spareBytes(): number {
    return this.#raw.space.spareBytes;
  }

  get problem(): DiskProblem | undefined {
    return this.#problem;
  }

  /** Why this process must exit, if it must. After an I/O error, only a new process can reopen the disk. */
  get lostBecause(): string | undefined {
    const { failure } = this.#raw;
    return failure?.kind === 'io' ? failure.message : undefined;
  }

  /** As `StoreRepair.isAdvancing`. */
  get isRepairing(): boolean {
    return this.#repair.isAdvancing;
  }

  /** Whether the next process would find a gap, which this one is repairing. */
  get isDamaged(): boolean {
    return this.#raw.damage !== undefined;
  }

  /**
   * Loads the node's data.
   *
   * @param foundSettings called first, unless the disk cannot be used.
   * @param makeCluster creates the cluster into which the records are loaded.
   * @param found called last, if the disk has a cluster.
   */
  load(
    foundSettings: (entries: readonly SettingEntry[]) => void,
    makeCluster: (identity: ClusterIdentity) => Cluster,
    found: ClusterReceiver,
  ): void {
    if (this.#raw.isCopy) return this.#setProblem('unusable', CANNOT_START_FROM_BACKUP);
    this.#table.read(({ stored, settings, damagedKeys, isDamaged }, failure = this.#damage) => {
      if (failure !== undefined) return this.#cannotRead(failure);
      if (stored !== undefined && stored.name !== this.#name)
        return this.#setProblem('unusable', belongsToAnother(stored.name, this.#name));
      if (stored !== undefined && stored.cluster.preset !== this.#options.preset)
        return this.#setProblem('unusable', hasOtherPreset(stored.cluster.preset));
      this.#isOnlyCopy = stored !== undefined && isOnlyCopy(stored);
      this.#problem = this.#problemOf(stored, isDamaged);
      if (this.#problem !== undefined) return;
      const { region, keyspaces = [] } = this.#options;
      const conflict =
        stored && regionConflictOf(stored.cluster.topology, { name: this.#name, region }, regionLimitOf(keyspaces));
      if (conflict !== undefined) return this.#setProblem('unusable', conflict);
      for (const key of damagedKeys) this.#raw.delete(key);
      this.#settings = new Map(settings.map(entry => [entry.name, entry]));
      foundSettings(settings);
      if (stored === undefined) this.#isLoading = false;
      else this.#loadRecords(stored, isDamaged, makeCluster(stored.cluster), found);
    });
  }

  #setProblem(found: DiskProblem['found'], reason: string): void {
    this.#problem = { found, reason };
  }

  /** Before everything is loaded, memory cannot make up for damage. */
  get #damage(): DiskFailure | undefined {
    const { damage } = this.#raw;
    return damage === undefined ? undefined : { kind: 'corrupt', message: damage };
  }

  /** Failures other than corruption may be temporary, so they are left to the operator. */
  #cannotRead({ kind, message }: DiskFailure): void {
    if (kind !== 'corrupt') this.#setProblem('unusable', message);
    else this.#setProblem(this.#isOnlyCopy ? 'irreplaceable' : 'corrupt', message);
  }

  /** Whether the store is obsolete or damaged. Either may contain deleted data whose tombstones are collected. */
  #problemOf(stored: StoredNode | undefined, isDamaged: boolean): DiskProblem | undefined {
    const { lost } = this.#raw;
    if (stored === undefined) {
      const reason = lost ?? (isDamaged ? 'its cluster identity is unreadable' : undefined);
      return reason === undefined ? undefined : { found: 'corrupt', reason };
    }
    const { topology } = stored.cluster;
    const formerCluster = topology.members.filter(({ name }) => name !== this.#name).map(({ bus }) => bus);
    if (!isMember(topology, this.#name))
      return { found: 'obsolete', reason: `${this.#name} is no longer a member of the cluster`, formerCluster };
    if (stored.isOldCopy) return { found: 'corrupt', reason: 'it is an old copy', formerCluster };
    if (stored.isSuperseded) return { found: 'obsolete', reason: `another process has replaced ${this.#name}` };
    if (!this.#isOnlyCopy) return lost === undefined ? undefined : { found: 'corrupt', reason: lost, formerCluster };
    // The unreadable entry may be the one that holds a password.
    const reason = lost ?? (isDamaged ? 'an entry with its identity, users or settings is unreadable' : undefined);
    if (reason === undefined) return undefined;
    if (!this.#options.salvages) return { found: 'irreplaceable', reason };
    this.#log.error('the data directory has lost entries: it is used, because no other node has the data', { reason });
    return undefined;
  }

  /** Persists that this process is superseded, so that the next process in this directory does not use its data. */
  persistSuperseded(): void {
    this.#table.putSuperseded();
    this.disk.flush(() => {});
  }

  /** Gives up an old copy. The next process rebuilds as after damage, and so never starts an empty cluster. */
  giveUpOldCopy(): void {
    this.needsRebuild = true;
    this.#table.putOldCopy();
    this.disk.flush(() => {});
  }

  /** Persists the current process of each member, including this one, for the next start. */
  persistIncarnations(members: Iterable<Pick<MemberState, 'name' | 'actor' | 'bootNumber' | 'status'>>): void {
    for (const { name, actor, bootNumber, status } of members) {
      const known = this.#incarnations.get(name);
      if (status === 'unknown' || (known?.actor === actor && known.bootNumber === bootNumber)) continue;
      this.#incarnations.set(name, { actor, bootNumber });
      if (name === this.#name) this.#table.putBootNumber(bootNumber);
      else this.#table.putIncarnation({ actor, bootNumber });
    }
  }

  /** Persists the shared settings that have changed, once the disk belongs to a cluster. */
  persistSettings(entries: ReadonlyMap<string, SettingEntry>): void {
    if (this.#identity === undefined) return;
    for (const [name, entry] of entries) if (this.#settings.get(name) !== entry) this.#table.putSetting(entry);
    for (const name of this.#settings.keys()) if (!entries.has(name)) this.#table.deleteSetting(name);
    this.#settings = new Map(entries);
  }

  /** Starts persisting data, once this node has bootstrapped or joined its cluster. */
  begin(identity: ClusterIdentity, cluster: Cluster): void {
    this.#openEngines(cluster);
    this.#claimDisk(identity, cluster);
    this.marks.begin();
    for (const engine of this.#engines) engine.begin();
    this.#persistCompleteness();
    this.#table.putCluster(identity);
  }

  /** Called when the cluster has adopted a later epoch. */
  adopted(topology: Topology): void {
    if (this.#identity === undefined) return;
    this.#identity = { ...this.#identity, topology };
    // Persist which slots need a rebuild before persisting that this node owns them.
    this.#persistCompleteness();
    this.#table.putCluster(this.#identity);
  }

  tick(nowMs: number): void {
    const waiting = this.#waitingForDisk;
    if (this.#isLoading) {
      const { failure } = this.#raw;
      if (failure?.kind === 'io') this.#cannotRead(failure);
      if (waiting.length === 0) return;
    }
    this.#persistCompleteness();
    this.#waitingForDisk = [];
    for (const done of waiting) this.retryUntilDurable(done);
    this.marks.tick(nowMs, this.#cluster?.peers.length ?? 0);
    this.disk.tick(nowMs);
    if (this.#isLoading || this.#isClosing) return;
    this.#repair.tick(nowMs);
    if (!this.isDamaged) this.#setAside.tick(nowMs);
  }

  *#rewrite(budget: RewriteBudget): Rewrite {
    const parts = [this.#table.rewrite(budget), this.#groupMember?.rewriteLog(budget)];
    const ranges: KeyRange[] = [];
    for (const part of [...parts, ...this.#engines.map(engine => engine.rewrite(budget))])
      if (part !== undefined) ranges.push(...(yield* part));
    return ranges;
  }

  /**
   * Makes an online backup of the node's current data under this name.
   *
   * @param caches the database numbers of the keyspaces that may evict by age.
   */
  backup(name: string, caches: readonly number[], done: (made: BackupResult) => void): void {
    const refusal = this.#backupRefusal();
    if (refusal !== undefined) return done({ error: `ERR ${refusal}` });
    this.#isBackingUp = true;
    this.#table.setCaches(caches);
    this.#table.putKeyspaces(keyspacesOnDisk(this.#cluster!));
    const startedMs = this.#clock.monotonicMs();
    const end = (made: BackupResult): void => {
      this.#isBackingUp = false;
      const ms = Math.round(this.#clock.monotonicMs() - startedMs);
      if ('path' in made) this.#log.info('made a backup', { path: made.path, ms });
      else if (this.#isClosing) this.#log.warn('the shutdown has cancelled a backup', { backup: name });
      else this.#log.error('cannot make the backup', { backup: name, reason: made.error });
      done('error' in made && this.#isClosing ? { error: `ERR ${STOPPING}` } : made);
    };
    this.disk.save(error => {
      if (error !== undefined) end({ error });
      else if (this.#isClosing) end({ error: `ERR ${STOPPING}` });
      else this.#backups!.make(name, end);
    });
  }

  /** As `EngineStorage.isUnsaved`. */
  get isUnsaved(): boolean {
    return this.#engines.some(({ isUnsaved }) => isUnsaved);
  }

  #backupRefusal(): string | undefined {
    if (this.#backups === undefined) return 'this node makes no backups';
    if (this.#isClosing) return STOPPING;
    if (this.#identity === undefined) return 'this node is not in a cluster yet, and has nothing to back up';
    if (this.isUnsaved) return 'the last writes are only in the log: free some disk space';
    return this.#isBackingUp ? 'a backup is in progress' : undefined;
  }

  /** Calls back once all current data is durable; never if the disk fails. */
  whenDurable(done: () => void): void {
    if (this.disk.isClean) return done();
    this.disk.flush(isDurable => {
      if (isDurable) done();
    });
  }

  /**
   * Like `whenDurable`, but retries a failed flush until it succeeds. Not for frequent calls, because callbacks pile up
   * while the disk fails.
   */
  retryUntilDurable(done: () => void): void {
    this.disk.flush(isDurable => {
      if (isDurable) done();
      else this.#waitingForDisk.push(done);
    });
  }

  /** Flushes and closes the disk. Nothing may be written afterwards. */
  close(done: (failure: string | undefined) => void): void {
    this.#isClosing = true;
    this.#setAside.abandon();
    this.#repair.stop();
    this.marks.stop();
    this.#persistCompleteness();
    if (this.#cluster !== undefined) this.#table.putLastStamp(this.#cluster.stamps.last);
    this.#raw.close(failure => done(failure?.message));
  }

  #loadRecords(stored: StoredNode, isDamaged: boolean, cluster: Cluster, found: ClusterReceiver): void {
    const { atMs } = this.#start;
    // A store with a gap may not have the boot number of its last process.
    const bootNumber = this.#raw.lost === undefined ? (stored.bootNumber ?? atMs) : atMs;
    const { actors, incarnations } = stored;
    this.#start = { atMs, former: { actors, bootNumber, incarnations } };
    for (const [name, incarnation] of incarnations) {
      if (isMember(stored.cluster.topology, name)) this.#incarnations.set(name, incarnation);
      else this.#table.deleteIncarnation(name);
    }
    for (const name of stored.marks.keys()) if (!isMember(stored.cluster.topology, name)) this.#table.deleteMark(name);
    this.#openEngines(cluster);
    const startedMs = this.#clock.monotonicMs();
    this.#restoreEngines(stored.completeness, isDamaged, (failure = this.#damage, recovered) => {
      if (failure !== undefined) return this.#cannotRead(failure);
      const hidden = hiddenKeysProblem(cluster.databases.values());
      if (hidden !== undefined) return this.#setProblem('unusable', hidden);
      this.#logRecovered(recovered, this.#clock.monotonicMs() - startedMs);
      const { torn } = this.#raw;
      if (torn !== undefined)
        this.#log.info('the last batch of the previous process is incomplete and was ignored', { reason: torn });
      this.#recovered(stored, cluster);
      this.marks.resume(stored, isDamaged);
      this.isSalvaged = this.marks.isOld && this.#options.salvages === true;
      if (this.isSalvaged) this.marks.begin();
      this.#restoreGroup((failure = this.#damage) => {
        if (failure !== undefined) return this.#cannotRead(failure);
        // This flush persists this process's actor and the keyspaces' completeness. No peer may learn of this process
        // before then: the next process must know which one it succeeds.
        this.retryUntilDurable(() => {
          this.#isLoading = false;
          this.marks.observeDisk();
          found(stored.cluster, cluster);
        });
      });
    });
  }

  #restoreGroup(done: (failure: DiskFailure | undefined) => void): void {
    restoreGroup(this.#raw, PLACEMENT_LOG, restored => {
      if ('kind' in restored) return done(restored);
      const { stored, discardReason } = restored;
      if (discardReason !== undefined)
        this.#log.error("the placement group's log cannot be used: this node joins the group again without it", {
          reason: discardReason,
        });
      this.#group = stored;
      done(undefined);
    });
  }

  /** Called when all records are loaded. */
  #recovered(stored: StoredNode, cluster: Cluster): void {
    cluster.stamps.observe(stored.lastStamp);
    this.#claimDisk(stored.cluster, cluster);
    // Some of its copies may be missing.
    this.#table.putCluster(stored.cluster);
    const isOwnerNow = isOwner(stored.cluster.topology, this.#name);
    for (const engine of this.#engines) engine.resume?.(isOwnerNow);
    this.#persistCompleteness();
  }

  #openEngines(cluster: Cluster): void {
    const ports: StoragePorts = {
      disk: this.#raw,
      clock: this.#clock,
      isOnlyCopy: this.#isOnlyCopy,
      setCompleteness: (db, completeness) => this.#table.setCompleteness(db, completeness),
      setAside: (ranges, done) => this.#setAside.add(ranges, done),
    };
    this.#engines = cluster.engines.map(engine => engine.openStorage(ports));
  }

  /** Loads the engines' data in sequence. */
  #restoreEngines(
    completeness: StoredNode['completeness'],
    isDamaged: boolean,
    done: (failure: DiskFailure | undefined, recovered: Recovered) => void,
  ): void {
    const next = (index: number, sum: Recovered): void => {
      const engine = this.#engines[index];
      if (engine === undefined) return done(undefined, sum);
      engine.restore(completeness, isDamaged, (failure, { records, damaged }) => {
        const recovered = { records: sum.records + records, damaged: sum.damaged + damaged };
        if (failure === undefined) next(index + 1, recovered);
        else done(failure, recovered);
      });
    };
    next(0, { records: 0, damaged: 0 });
  }

  /** Records that the disk belongs to this process from now on. */
  #claimDisk(identity: ClusterIdentity, cluster: Cluster): void {
    this.#identity = identity;
    this.#cluster = cluster;
    const formerActors = this.#start.former?.actors ?? [];
    this.#table.putActors([...formerActors, this.#options.actor].slice(-FORMER_ACTORS));
    this.#table.putBootNumber(firstBootNumber(this.#start));
  }

  /** Has each engine persist how complete its keyspaces are. */
  #persistCompleteness(): void {
    if (this.#cluster === undefined) return;
    for (const engine of this.#engines) engine.persistCompleteness?.(this.#isClosing);
  }

  #logRecovered({ records, damaged }: Recovered, ms: number): void {
    this.#log.info('read the data directory', { records, ms: Math.round(ms) });
    if (damaged > 0)
      this.#log.error('damaged entries were deleted from the data directory: check the disk', { damaged });
  }
}

function keyspacesOnDisk({ databases }: Cluster): readonly StoredKeyspace[] {
  return Array.from(databases.values(), ({ policy }) => policy)
    .filter(({ durability }) => durability !== 'none')
    .map(each => ({
      db: each.db,
      lastDb: lastDbOf(each),
      isStrong: each.policy === 'strong',
      replicas: each.replicas,
    }));
}

/** Until the cutover, a joining node may lack data that only the first node has. */
function isOnlyCopy({ name, cluster }: StoredNode): boolean {
  const { members, change } = cluster.topology;
  return members.length === 1 && members[0]!.name === name && change?.phase !== 'pass';
}

/**
 * A node never adopts the stored name automatically: the directory may have been cloned with its machine to create a
 * new node.
 */
function belongsToAnother(stored: NodeName, own: NodeName): string {
  return `the data directory belongs to ${stored}, not to ${own}: to continue as ${stored}, start with --name ${stored} (COTERIE_NAME=${stored}); for a new node, choose an empty data-dir`;
}

function hasOtherPreset(preset = 'none'): string {
  return `its data was written with preset: ${preset}, which cannot change: start with that preset, or copy the data into a new cluster with coterie import`;
}
