import { z } from 'zod';
import { BUCKETS } from '../../lib/histogram.ts';
import { DEFAULT_DATABASES, MAX_DB, MAX_SHARDS } from '../../protocol/redis/databases.ts';

/** Size limits of a report. With 16 keyspaces it stays below 32 KiB. */
export const REPORT_LIMITS = { text: 256, names: 8, regions: 16, slowCommands: 5, minutes: 60 } as const;

/** Error codes that indicate a server-side failure, not a client error. */
export const FAILURE_CODES = ['UNAVAILABLE', 'INDETERMINATE', 'STALE', 'CLUSTERDOWN', 'MISCONF', 'OOM'] as const;

/** Some file systems claim 2^63 bytes. */
const amount = z
  .number()
  .min(0)
  .max(2 ** 64);
const text = z.string().max(REPORT_LIMITS.text);
const names = z.array(text).max(REPORT_LIMITS.names);
const db = z.int().min(0).max(MAX_DB);

/** Averages over the last ten seconds. */
const load = z.object({
  commandsPerSecond: amount,
  /** Key lookups per second. */
  reads: z.object({ hits: amount, misses: amount }).optional(),
  /** Event-loop utilization, from 0 to 1. */
  busyShare: amount.optional(),
  failures: z.array(z.object({ code: text, perSecond: amount })).max(FAILURE_CODES.length),
});

const health = z.object({
  upForMs: amount,
  clients: amount,
  /** Undefined in the first second. */
  load: load.optional(),
  memory: z.object({ usedBytes: amount, totalBytes: amount }),
  dataDir: text,
  /** The file system of the data directory. */
  disk: z.object({ usedBytes: amount, totalBytes: amount }).optional(),
  /** As `SpaceAccount.roomBytes`, but 0 while the disk counts as full. */
  diskRoomBytes: amount.optional(),
  /** The error that clients get while the disk rejects writes. */
  refusal: z.object({ error: text, forMs: amount.optional() }).optional(),
  archive: z.object({ lagMs: amount, failure: text.optional() }).optional(),
  /** Relative to the median of the members' clocks. Undefined while unknown. */
  clockOffsetMs: z.number().optional(),
  hints: amount,
  quarantined: amount,
  /** The certificate that expires first. */
  certificate: z.object({ setting: text, leftMs: z.number() }).optional(),
  /** Live members to which the node has no link; may be truncated. */
  unlinked: names,
});

const keyspace = z.object({
  db,
  usedBytes: amount,
  maxMemoryBytes: amount,
  /** Only for a keyspace with an eviction policy. `mayRefuse`: nothing can be evicted now. */
  eviction: z.object({ keys: amount, mayRefuse: z.boolean() }).optional(),
  rebuildingSlots: amount,
  commandsPerSecond: amount,
  /** Over the last ten seconds, in the format of `Histogram.counts`. */
  latencies: z.array(amount).length(BUCKETS),
  /** The p99 latency of each minute, the current one last; null without commands. */
  p99MicrosByMinute: z.array(amount.nullable()).max(REPORT_LIMITS.minutes),
});

const group = z.object({
  /** Undefined for the placement group. */
  db: db.optional(),
  shard: amount.optional(),
  /** 0 if the node has no log for the group and only relays what a leader reported. */
  term: amount,
  commit: amount,
  leader: text.optional(),
  voters: names,
  /** The log entry at which the node's replica has halted. */
  failedIndex: amount.optional(),
});

const slowCommand = z.object({
  agoMs: amount,
  micros: amount,
  /** The command's name and keys. */
  call: z.instanceof(Uint8Array).refine(bytes => bytes.length <= REPORT_LIMITS.text),
  address: text,
  clientName: text,
});

/** Replication from the node to another region. */
const region = z.object({
  name: text,
  lagMs: amount.optional(),
  hints: amount,
  tombstones: amount,
  tombstoneBytes: amount,
});

const report = z.object({
  health,
  keyspaces: z.array(keyspace).max(DEFAULT_DATABASES),
  groups: z.array(group).max(DEFAULT_DATABASES * MAX_SHARDS + 1),
  /** Absent in a cluster with one region. */
  regions: z.array(region).max(REPORT_LIMITS.regions).optional(),
  slow: z.array(slowCommand).max(REPORT_LIMITS.slowCommands),
});

const message = z.discriminatedUnion('type', [
  z.object({ type: z.literal('ask'), id: amount }),
  z.object({ type: z.literal('answer'), id: amount, report }),
]);

export type Load = z.output<typeof load>;
export type Health = z.output<typeof health>;
export type KeyspaceReport = z.output<typeof keyspace>;
export type GroupReport = z.output<typeof group>;
export type SlowReport = z.output<typeof slowCommand>;
/** A node's status report. */
export type Report = z.output<typeof report>;
export type ReportMessage = z.output<typeof message>;

/** Returns undefined if the message is malformed. Fields added by later versions are dropped. */
export function parseReportMessage(value: unknown): ReportMessage | undefined {
  return message.safeParse(value).data;
}
