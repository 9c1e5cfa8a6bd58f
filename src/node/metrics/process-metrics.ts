import type { ArchiveStatus, StoragePort } from '../../commands/ports/storage.ts';
import type { Metric } from './metric.ts';

/** The process, its disk and its certificates. */
export const PROCESS_METRICS: readonly Metric[] = [
  {
    type: 'gauge',
    name: 'start_time_seconds',
    help: 'When the process started, in Unix time.',
    read: ({ node }) => node.server.startedWallMs / 1000,
  },
  {
    type: 'counter',
    name: 'cpu_seconds_total',
    labels: ['mode'],
    help: 'Total CPU time of all threads, in user and in system mode.',
    read: scrape => [
      [scrape.statistic('usedCpuUser'), 'user'],
      [scrape.statistic('usedCpuSys'), 'system'],
    ],
  },
  {
    type: 'counter',
    name: 'event_loop_busy_seconds_total',
    help: 'Time that the event loop was busy. At a rate of 1 the node is saturated.',
    read: ({ node }) => node.vitals?.busySeconds(),
  },
  {
    type: 'histogram',
    name: 'event_loop_delay_seconds',
    help: 'Event-loop delay: how long a new command may have had to wait.',
    read: ({ node }) => node.vitals?.eventLoopDelay,
  },
  {
    type: 'gauge',
    name: 'memory_resident_bytes',
    help: 'Physical memory of the process.',
    read: ({ memory }) => memory.residentBytes,
  },
  {
    type: 'gauge',
    name: 'memory_used_bytes',
    help: 'The JavaScript heap, the memory reserved for records, and client buffers.',
    read: ({ memory }) => memory.usedBytes,
  },
  {
    type: 'gauge',
    name: 'memory_limit_bytes',
    help: 'Memory of the machine, or the limit of the container if that is less.',
    read: ({ node }) => node.vitals?.memoryLimitBytes,
  },
  {
    type: 'gauge',
    name: 'working_memory_bytes',
    help: 'What requests, replies, queries, scripts and transfers hold.',
    read: ({ memory }) => Math.round(memory.working.usedBytes),
  },
  {
    type: 'gauge',
    name: 'working_memory_limit_bytes',
    help: 'The working memory at which they wait or fail.',
    read: ({ memory: { working } }) =>
      Number.isFinite(working.limits.totalBytes) ? working.limits.totalBytes : undefined,
  },
  {
    type: 'histogram',
    name: 'disk_flush_duration_seconds',
    help: 'Time from the request for an fsync until the changes are durable.',
    read: ({ node }) => node.storage?.flushTimes,
  },
  {
    type: 'gauge',
    name: 'disk_pending_bytes',
    help: 'Changes that are not durable yet; limited by disk-queue-limit.',
    read: ({ node }) => node.storage?.disk.pendingBytes,
  },
  {
    type: 'gauge',
    name: 'disk_failing',
    help: '1 while the disk rejects writes or does not respond.',
    read: ({ node }) => node.storage?.disk.isFailing,
  },
  {
    type: 'gauge',
    name: 'disk_room_bytes',
    help: 'The largest write that the disk admits, beside its reserve. At 0, writes that grow the data are refused.',
    read: ({ node }) => node.storage?.disk.roomBytes,
  },
  {
    type: 'gauge',
    name: 'disk_size_bytes',
    help: 'Size of the file system with the data directory.',
    read: ({ node }) => node.vitals?.disk?.totalBytes,
  },
  {
    type: 'gauge',
    name: 'disk_free_bytes',
    help: 'Free space on the file system with the data directory.',
    read: ({ node }) => node.vitals?.disk?.freeBytes,
  },
  {
    type: 'gauge',
    name: 'archive_lag_seconds',
    help: 'Age of the last moment in the archive.',
    read: ({ node }) => ofArchive(node.server, ({ lagMs }) => lagMs / 1000),
  },
  {
    type: 'gauge',
    name: 'archive_first_time_seconds',
    help: 'The oldest moment in the archive of this node in Unix time, or 0.',
    read: ({ node }) => ofArchive(node.server, ({ firstMs }) => (firstMs ?? 0) / 1000),
  },
  {
    type: 'gauge',
    name: 'archive_failing',
    help: '1 while changes or a base cannot be written to the archive.',
    read: ({ node }) => ofArchive(node.server, ({ failure }) => failure !== undefined),
  },
  {
    type: 'gauge',
    name: 'archive_size_bytes',
    help: 'Size of the archive of this node.',
    read: ({ node }) => ofArchive(node.server, ({ bytes }) => bytes),
  },
  {
    type: 'gauge',
    name: 'tls_expiry_time_seconds',
    labels: ['setting'],
    help: 'When the first certificate in the file of this setting expires, in Unix time.',
    read: ({ node }) => node.vitals?.certificates().map(({ expiresMs, setting }) => [expiresMs / 1000, setting]),
  },
];

function ofArchive<T>({ archive }: StoragePort, read: (status: ArchiveStatus) => T): T | undefined {
  const status = archive?.();
  return status && read(status);
}
