import { allMembers, type Topology } from '../../cluster/topology/topology.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { CHECKPOINT_KEY } from '../../protocol/redis/key-limits.ts';
import { NEVER } from '../../storage/records/record.ts';
import { formatRanges } from '../../strong/machine/shards/shard-commands.ts';
import { type StreamId, textOfId } from '../../types/streams/stream-id.ts';
import { Backup, BackupError } from '../backup/backup.ts';
import type { BackupKey } from '../backup/backup-key.ts';
import { MergedKeys } from '../backup/merged-keys.ts';
import { MergedRecords } from '../backup/merged-records.ts';
import { slotsWithoutReplica } from '../backup/missing-slots.ts';
import { StrongRecords } from '../backup/strong-records.ts';
import { chooseSources, type StrongSources } from '../backup/strong-sources.ts';
import { FeedTransfer } from '../feed-transfer.ts';
import { Omissions, quoted } from '../import/omissions.ts';
import { createIndex, describeIndex } from '../index-transfer.ts';
import { reporting } from '../progress.ts';
import type { Endpoint } from '../redis-client/endpoint.ts';
import type { ListedKeyspace } from '../redis-client/keyspace-list.ts';
import { storedValue } from '../value-parts.ts';
import { ValueRestorer } from '../value-restorer.ts';
import { DryRun } from './dry-run.ts';
import { KeyFilter, type KeySelection, selectsDatabase } from './key-selection.ts';
import { refuseConcurrentCoordinators } from './only-missing.ts';
import { RestoreTarget } from './restore-target.ts';

/** Keys in the backups that are not restored, by reason. */
interface SkippedKeys {
  deleted: number;
  expired: number;
  /** Collections with missing pages. */
  damaged: number;
  /** Collections that the keyspace cannot hold. */
  readonly unfit: Omissions;
  /** Damaged entries of streams that are otherwise restored, each as its key and ID. */
  readonly streamEntries: Omissions;
}

export interface RestoreOptions extends KeySelection {
  /** The directories of the backups. */
  readonly from: readonly string[];
  /** Whether to restore a sharded keyspace although the backups lack some of its slots. */
  readonly partial?: true;
  /** Whether keys that the cluster has are kept. */
  readonly onlyMissing?: true;
  /** Whether to count the keys, and write nothing. */
  readonly dryRun?: true;
}

/** No backup has some slots of a sharded keyspace. Nothing was written. */
export class MissingSlots extends Failure {}

interface RestoreHooks {
  /** Further backups, each for some shards of strong keyspaces, as in `chooseSources`. */
  readonly strongOnly: readonly { readonly path: string; readonly shards: readonly string[] }[];
  /** Whether the lack of this member's backup needs no warning. */
  isExcused(node: NodeName): boolean;
  /** The backups to use; at least one. */
  choose(backups: readonly Backup[]): readonly Backup[];
  /** Called once they have passed all checks. @param used those of `strongOnly` that have some slot. */
  beforeWriting(chosen: readonly Backup[], used: readonly Backup[]): Promise<void>;
}

/** Writes the keys in backups of one cluster to a running cluster. @throws Failure unless all were restored. */
export async function restoreBackups(
  address: Endpoint,
  options: RestoreOptions,
  shell: Shell,
  hooks?: RestoreHooks,
): Promise<void> {
  const opened: Backup[] = [];
  let target: RestoreTarget | undefined;
  try {
    const further = hooks?.strongOnly ?? [];
    for (const path of [...options.from, ...further.map(({ path }) => path)]) opened.push(await Backup.open(path));
    refuseOtherClusters(opened);
    const [given, strongOnly] = [opened.slice(0, options.from.length), opened.slice(options.from.length)];
    const backups = hooks?.choose(given) ?? given;
    const sources = await chooseSources(backups, new Map(strongOnly.map((each, i) => [each, further[i]!.shards])));
    const suppliers = [...sources.values()].flatMap(coverage => coverage.sources.map(({ backup }) => backup));
    const used = strongOnly.filter(backup => suppliers.includes(backup));
    if (!options.partial) refuseMissingSlots(sources, backups);
    target = await RestoreTarget.open(address, options.dryRun);
    const written = await keyspacesToWrite([...backups, ...used], target, options, hooks !== undefined);
    if (options.onlyMissing) await refuseConcurrentCoordinators(address, written);
    const absent = membersWithoutBackup(backups).filter(node => !hooks?.isExcused(node));
    // An archive has checked that itself.
    const gaps = hooks !== undefined ? [] : gapsIn(backups, sources, absent, options);
    if (gaps.length === 0) warnOfMissingBackups(absent, shell);
    await hooks?.beforeWriting(backups, used);
    await target.deadlines.outlast(() => restoreAll(backups, sources, gaps, target!, options, shell));
  } catch (error) {
    throw error instanceof BackupError ? new Failure(1, error.message) : error;
  } finally {
    target?.close();
    for (const backup of opened) await backup.close();
  }
}

/** Versions from different clusters cannot be compared. */
function refuseOtherClusters([first, ...others]: readonly Backup[]): void {
  const other = others.find(({ clusterId }) => clusterId !== first!.clusterId);
  if (other === undefined) return;
  throw new Failure(1, `${first!.path} and ${other.path} are from different clusters: restore one after the other`);
}

/** By database number. @throws Failure if the cluster lacks one. */
async function keyspacesToWrite(
  backups: readonly Backup[],
  { keyspaces }: RestoreTarget,
  selection: KeySelection,
  isArchive: boolean,
): Promise<ReadonlyMap<number, ListedKeyspace>> {
  const { toDb } = selection;
  const there = [...keyspaces.keys()].join(', ');
  if (toDb !== undefined) {
    if (!keyspaces.has(toDb)) throw new Failure(1, `--to-db: the cluster has no database ${toDb}; it has ${there}`);
    return new Map([[toDb, keyspaces.get(toDb)!]]);
  }
  const written = new Map<number, ListedKeyspace>();
  for (const backup of backups) {
    const dbs = [...(await backup.dbs())].filter(db => selectsDatabase(selection, db));
    const missing = dbs.filter(db => !keyspaces.has(db));
    if (missing.length > 0)
      throw new Failure(
        1,
        `${isArchive ? `the archive of ${backup.node}` : backup.path} has keys in keyspace ${missing.join(', ')}, which the cluster does not have; it has ${there}`,
      );
    for (const db of dbs) written.set(db, keyspaces.get(db)!);
  }
  return written;
}

function missingSlots(sources: StrongSources): readonly string[] {
  return [...sources].flatMap(([db, { missing }]) =>
    missing.length === 0 ? [] : `the backups lack slots ${formatRanges(missing)} of keyspace ${db}`,
  );
}

function refuseMissingSlots(sources: StrongSources, backups: readonly Backup[]): void {
  const nodes = membersWithoutBackup(backups);
  const wanted = nodes.length > 0 ? `those of ${nodes.join(', ')}` : 'earlier or later ones';
  const lines = missingSlots(sources).map(line => `${line}: add ${wanted}, or use --partial to restore the rest`);
  if (lines.length > 0) throw new MissingSlots(1, ...lines);
}

/** Describes the selected keyspaces of which some slots have no complete replica in the backups. */
function gapsIn(
  backups: readonly Backup[],
  sources: StrongSources,
  absent: readonly NodeName[],
  selection: RestoreOptions,
): readonly string[] {
  const advice =
    absent.length > 0
      ? `add those of ${absent.join(', ')}`
      : 'their nodes were still rebuilding, so add earlier or later ones';
  const missing = slotsWithoutReplica(backups, sources);
  if (missing === undefined)
    return selection.partial || absent.length === 0
      ? []
      : [`the backups may lack slots, and are too old to say which: ${advice}`];
  return missing
    .filter(({ db, lastDb }) => selection.db === undefined || (selection.db >= db && selection.db <= lastDb))
    .map(({ db, count }) => `the backups lack ${count} slots of keyspace ${db}: ${advice}`);
}

/** This is no failure: a node may have been down, and every slot has another replica. */
function warnOfMissingBackups(missing: readonly NodeName[], { err }: Shell): void {
  if (missing.length === 0) return;
  err(
    `coterie: warning: --from has no backup of ${missing.join(', ')}; keys that the other nodes lacked will be missing, or have older values\n`,
  );
}

async function restoreAll(
  backups: readonly Backup[],
  sources: StrongSources,
  gaps: readonly string[],
  target: RestoreTarget,
  options: RestoreOptions,
  shell: Shell,
): Promise<void> {
  const { db: onlyDb, toDb, match, onlyMissing = false } = options;
  const records = new MergedRecords(backups);
  const strong = new StrongRecords(sources);
  const skipped: SkippedKeys = {
    deleted: 0,
    expired: 0,
    damaged: 0,
    unfit: new Omissions(),
    streamEntries: new Omissions(),
  };
  const checkpoints: BackupKey[] = [];
  const filter = new KeyFilter(options);
  const dryRun = options.dryRun && new DryRun(target, onlyMissing);
  const hasDefinitions = match === undefined && toDb === undefined;
  const createsIndexes = !dryRun && hasDefinitions;
  // Unlike an index, a library or the definition of a feed replaces one of the same name.
  const replacesDefinitions = createsIndexes && !onlyMissing;
  const feeds = new FeedTransfer(target, !hasDefinitions ? 'none' : onlyMissing ? 'unfinished' : 'all', options.dryRun);
  const [values, streams] = [dryRun ?? new ValueRestorer(target, onlyMissing), dryRun ?? new ValueRestorer(target)];
  const restorerOf: RestorerOf = (db, key) =>
    feeds.isKeptStream(db, key) ? undefined : feeds.isAwaitedStream(db, key) ? streams : values;
  const omitted: string[] = [];
  const writeAll = async (): Promise<void> => {
    if (replacesDefinitions && onlyDb === undefined) await loadAll(strong, target);
    for (const feed of strong.feeds())
      if (selectsDatabase(options, feed.db)) omitted.push(...(await feeds.add(feed, toDb ?? feed.db)));
    await setAll(filter.apply(new MergedKeys(records).read()), target, () => values, skipped);
    await setAll(withoutCheckpoints(filter.apply(strong.read()), checkpoints), target, restorerOf, skipped);
    await target.finish();
    if (createsIndexes) omitted.push(...(await createIndexes(strong, target, options)));
    await feeds.define();
    // An import that resumes from a checkpoint relies on all other keys.
    await setAll(checkpoints, target, () => values, skipped);
    await target.finish();
  };
  const verb = dryRun ? 'counted' : 'restored';
  const soFar = (): string => (dryRun ?? target).report.join(', ') || 'nothing';
  try {
    await reporting(shell, () => `${verb} so far: ${soFar()}`, writeAll);
  } catch (error) {
    if (!(error instanceof Failure) && !(error instanceof BackupError)) throw error;
    throw new Failure(1, `${error.message}; ${verb} before that: ${soFar()}`);
  }
  for (const line of (dryRun ?? target).report) shell.out(`${line}\n`);
  shell.out(`left out: ${skipped.deleted} deleted, ${skipped.expired} expired\n`);
  warnOfUnmatched(filter, options, shell);
  const damage = await damageIn(backups, records.damaged + strong.damaged + skipped.damaged);
  const losses = [
    ...skipped.unfit.lines('restored'),
    ...skipped.streamEntries.lines('restored'),
    ...omitted.map(what => `not restored: ${what}`),
    ...missingSlots(sources),
    ...gaps,
    ...damage,
    ...checkpoints.map(
      ({ db }) =>
        `the backup was made during an import into database ${db}, whose keys do not expire: resume it, or use import --finish`,
    ),
  ];
  if (losses.length > 0) throw new Failure(1, ...losses);
}

function warnOfUnmatched({ unmatched, isEmpty }: KeyFilter, { db }: KeySelection, { err }: Shell): void {
  const noKey = db === undefined ? 'no key to restore' : `no key to restore in database ${db}`;
  for (const pattern of unmatched) err(`coterie: warning: ${noKey} matches ${quoted(pattern)}\n`);
  if (isEmpty && db !== undefined && unmatched.length === 0) err(`coterie: warning: there is ${noKey}\n`);
}

/** Libraries are loaded before the keys, because a function name may collide with a library already in the cluster. */
async function loadAll(strong: StrongRecords, target: RestoreTarget): Promise<void> {
  for await (const { db, code } of strong.libraries()) {
    await target.select(db);
    await target.request(['FUNCTION', 'LOAD', 'REPLACE', code]);
  }
}

/** Indexes come after the keys, so that they take no memory from those. @returns as `createIndex`. */
async function createIndexes(
  strong: StrongRecords,
  target: RestoreTarget,
  selection: KeySelection,
): Promise<readonly string[]> {
  const omitted: string[] = [];
  for (const index of strong.indexes()) {
    if (!selectsDatabase(selection, index.db)) continue;
    if (target.keyspaces.has(index.db)) {
      await target.select(index.db);
      omitted.push(...(await createIndex(target, index)));
    } else omitted.push(describeIndex(index, 'the cluster has no such database'));
  }
  return omitted;
}

/** @param checkpoints receives those of unfinished imports. */
async function* withoutCheckpoints(
  keys: AsyncIterable<BackupKey>,
  checkpoints: BackupKey[],
): AsyncGenerator<BackupKey> {
  for await (const found of keys) {
    if (found.state === 'live' && CHECKPOINT_KEY.equals(found.key)) checkpoints.push(found);
    else yield found;
  }
}

/** @returns undefined for a key that is left out. */
type RestorerOf = (db: number, key: Uint8Array) => Pick<ValueRestorer, 'restore'> | undefined;

async function setAll(
  keys: AsyncIterable<BackupKey> | Iterable<BackupKey>,
  target: RestoreTarget,
  restorerOf: RestorerOf,
  skipped: SkippedKeys,
): Promise<void> {
  for await (const found of keys) {
    if (found.state !== 'live') {
      skipped[found.state]++;
      continue;
    }
    const { db, key, expiryAtMs } = found;
    const values = restorerOf(db, key);
    if (values === undefined) continue;
    const onDamagedEntry = (id: StreamId): void =>
      skipped.streamEntries.add('damaged stream entries', Buffer.concat([key, Buffer.from(` ${textOfId(id)}`)]));
    const value = found.value instanceof Uint8Array ? found.value : storedValue(found.value, onDamagedEntry);
    await target.select(db);
    const obstacle = await values.restore(key, value, expiryAtMs === NEVER ? undefined : expiryAtMs);
    if (obstacle?.kind === 'broken') skipped.damaged++;
    if (obstacle?.kind === 'unfit') skipped.unfit.add(obstacle.reason, key);
  }
}

/** Describes the backup entries that could not be read. */
async function damageIn(backups: readonly Backup[], damaged: number): Promise<readonly string[]> {
  const lines: string[] = [];
  if (damaged > 0) lines.push(`not restored because they are damaged: ${damaged} entries`);
  for (const backup of backups) {
    for (const line of backup.keyspaceDamage) lines.push(`${backup.path} is damaged: ${line}`);
    const missing = await backup.countMissing();
    if (missing === undefined) lines.push(`${backup.path} no longer says how many entries it should have`);
    else if (missing > 0) lines.push(`${backup.path} is damaged: ${missing} entries are missing`);
  }
  return lines;
}

/**
 * The members of the cluster that have none of these backups, by the latest topology in them. Joining and departing
 * members count, because they hold keys too. Those that were declared lost could not have been backed up.
 */
function membersWithoutBackup(backups: readonly Backup[]): NodeName[] {
  const topology = latestTopology(backups);
  const accountedFor = new Set([...backups.map(({ node }) => node), ...(topology.change?.lost ?? [])]);
  return allMembers(topology)
    .map(({ name }) => name)
    .filter(name => !accountedFor.has(name));
}

export function latestTopology(backups: readonly Backup[]): Topology {
  return backups.reduce((a, b) => (b.topology.epoch > a.topology.epoch ? b : a)).topology;
}
