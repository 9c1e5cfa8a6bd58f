import type { ServerSaves } from '../ports/saves.ts';
import type { Server } from '../ports/server.ts';
import type { StoragePort } from '../ports/storage.ts';

type Fields = Readonly<Record<string, string | number>>;

/**
 * `INFO persistence`. A node is loading until it has read its disk and its cluster is bootstrapped. Client libraries
 * wait for that. The data directory gives the durability of Redis's append-only file, and is reported as one.
 */
export function persistence(of: Server): Fields {
  const { disk, saves } = of;
  const loading = of.isLoading() || of.membership.cluster === undefined;
  return {
    loading: loading ? 1 : 0,
    async_loading: 0,
    ...(loading ? { ...progressFields(of), loading_eta_seconds: 1 } : {}),
    ...(saves === undefined ? flushFields(of) : rdbFields(saves)),
    aof_enabled: disk === undefined ? 0 : 1,
    ...rewriteFields(saves),
    aof_last_write_status: disk?.refusal === undefined ? 'ok' : 'err',
    ...(disk?.roomBytes !== undefined && { disk_room_bytes: disk.roomBytes, disk_full: disk.isFull ? 1 : 0 }),
    ...archiveFields(of),
  };
}

function archiveFields(of: Server): Fields {
  const archive = of.archive?.();
  if (archive === undefined) return {};
  return {
    archive_first_time_ms: archive.firstMs ?? 0,
    archive_last_time_ms: archive.archivedMs ?? 0,
    archive_lag_ms: archive.lagMs,
    archive_bytes: archive.bytes,
    archive_base_in_progress: Number(archive.isWritingBase),
    archive_last_write_status: archive.failure === undefined ? 'ok' : 'err',
  };
}

/** A node has no cluster until it has read its disk. */
function progressFields(of: Server): Fields {
  const progress = of.isLoading() && of.membership.cluster === undefined ? of.disk?.loadProgress : undefined;
  if (!progress?.totalBytes) return {};
  return {
    loading_total_bytes: progress.totalBytes,
    loading_loaded_bytes: progress.readBytes,
    loading_loaded_perc: ((100 * progress.readBytes) / progress.totalBytes).toFixed(2),
  };
}

/** Without a disk or a file this is the start time, as in a Redis that never saves. */
export function lastSaveSeconds({ saves, disk, startedWallMs }: StoragePort & Pick<Server, 'startedWallMs'>): number {
  return Math.floor((saves?.describe('rdb').savedWallMs ?? disk?.lastFlushWallMs ?? startedWallMs) / 1000);
}

function rdbFields(saves: ServerSaves): Fields {
  const file = saves.describe('rdb');
  const isSaving = saves.running.has('bgsave');
  return {
    rdb_changes_since_last_save: file.missingChanges,
    // Redis has no field for a scheduled save, and a job that waits for 0 must not copy the old file.
    rdb_bgsave_in_progress: Number(isSaving || saves.scheduled.has('bgsave')),
    rdb_last_save_time: Math.floor(file.savedWallMs / 1000),
    rdb_last_bgsave_status: file.consecutiveFailures === 0 ? 'ok' : 'err',
    rdb_last_bgsave_time_sec: secondsOrNever(file.lastDurationMs),
    rdb_current_bgsave_time_sec: secondsOrNever(isSaving ? saves.runningForMs : undefined),
    rdb_saves: file.saves,
  };
}

/** Outside `coterie server`, a save is a flush. Only changes to durable keyspaces count. */
function flushFields(of: Server): Fields {
  const { disk } = of;
  return {
    ...(disk === undefined ? {} : { rdb_changes_since_last_save: disk.pendingChanges }),
    rdb_bgsave_in_progress: disk?.isSaving ? 1 : 0,
    rdb_last_save_time: lastSaveSeconds(of),
    rdb_last_bgsave_status: disk?.lastSave ?? 'ok',
    rdb_last_bgsave_time_sec: secondsOrNever(disk?.lastSaveMs),
    rdb_current_bgsave_time_sec: secondsOrNever(disk?.savingForMs),
  };
}

function rewriteFields(saves: ServerSaves | undefined): Fields {
  const file = saves?.describe('aof');
  const isRewriting = saves?.running.has('bgrewriteaof') === true;
  const isScheduled = saves?.scheduled.has('bgrewriteaof') === true;
  return {
    // A job may wait only for this field, because the file of a Redis is current even before the rewrite.
    aof_rewrite_in_progress: Number(isRewriting || isScheduled),
    aof_rewrite_scheduled: Number(isScheduled),
    aof_last_rewrite_time_sec: secondsOrNever(file?.lastDurationMs),
    aof_current_rewrite_time_sec: secondsOrNever(isRewriting ? saves!.runningForMs : undefined),
    aof_last_bgrewrite_status: file?.consecutiveFailures ? 'err' : 'ok',
    ...(file && { aof_rewrites: file.saves, aof_rewrites_consecutive_failures: file.consecutiveFailures }),
  };
}

/** Whole seconds, or −1 if there was nothing to measure. */
function secondsOrNever(ms: number | undefined): number {
  return ms === undefined ? -1 : Math.max(0, Math.floor(ms / 1000));
}
