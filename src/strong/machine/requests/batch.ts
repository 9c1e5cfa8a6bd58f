import type { Caller } from '../../../commands/core/caller.ts';
import { knownCommand } from '../../../commands/execution/command-lookup.ts';
import { Census } from '../../../commands/ports/census.ts';
import type { Request, WatchedKey } from '../../../engine-host/strong-request.ts';
import { type ByteReader, readerOf } from '../../../lib/byte-reader.ts';
import { ByteWriter } from '../../../lib/byte-writer.ts';
import { concatInSlices } from '../../../lib/concat-in-slices.ts';
import { GatherWriter } from '../../../lib/gather-writer.ts';
import { asBuffer } from '../../../lib/own-bytes.ts';
import { runAllSteps, type Steps } from '../../../lib/steps.ts';
import { PER_SLICE } from '../../../lib/time-slices.ts';
import { NO_WORKING_LIMITS, type WorkingLimits } from '../../../lib/working-memory.ts';
import {
  FIRST_VERSION,
  higherVersion,
  knownVersion,
  type LogVersion,
  SINCE,
} from '../../../protocol/redis/log-version.ts';
import type { Outcome } from '../../../raft/host/raft-member.ts';
import type { DiskLimits } from '../../../types/dataset/disk-quota.ts';
import type { LogTime } from '../../../types/dataset/execution-context.ts';
import { readDbIndex, writeDbIndex } from '../placements.ts';

/** The requests of one log entry. */
export interface Batch {
  readonly version: LogVersion;
  readonly time: LogTime;
  /** Memory limit in bytes; 0 means unlimited. */
  readonly limitBytes: number;
  /** From log version 6 on. */
  readonly workingLimits?: WorkingLimits | undefined;
  /** From log version 8 on, while the disks are tight. */
  readonly diskLimits?: DiskLimits | undefined;
  readonly requests: readonly Request[];
  /** From log version 7 on, and only if a script may ask for subscribers. */
  readonly census?: Census | undefined;
}

const RESP3 = 1;
const READ = 2;
const TRANSACTION = 4;
const OUT_OF_MEMORY = 8;
const CALLER = 16;
const SELECTION = 32;
const TTL = 64;
const SCRIPT_STEPS = 128;
/** Introduces a deadline. No request has all flags: a read has no default TTL, and is never out of memory. */
const DEADLINE = 0xff;

const NO_DISK_LIMITS: DiskLimits = { datasetBytes: Number.POSITIVE_INFINITY, writeBytes: Number.POSITIVE_INFINITY };

const out = new ByteWriter();

/** The fields of an entry that the leader sets. */
export type EntryHeader = Omit<Batch, 'requests' | 'census'>;

/**
 *     batch      version u8 · header · requests u32, then each request · [census, as `Census.write`]
 *     header     time f64 · offset f64 · limit f64 · [working memory f64 · its heap part f64, from log version 6 on] ·
 *                [`DiskLimits`, 2 × f64, infinite if there are none, from 8 on]; in log version 1 only Unix milliseconds f64
 *     caller     client id f64 · database u8 · user · permissions; not in log version 1
 *     selection  database index, as `writeDbIndex` · databases u8, 0 for 256; from log version 3 on
 *     watched    keys u32, each: version f64 · key · with a selection, its database index
 *     request    [`DEADLINE` u8 · Unix milliseconds f64, from log version 8 on] ·
 *                flags u8 · [default TTL f64, from log version 3 on] · [script steps f64, from 4 on] ·
 *                [caller] · [selection] · [watched] · commands u32, each: arguments u32, each bytes
 *
 * A request with several commands and no `watched` is a run, from log version 5 on.
 */
export function writeBatch(to: ByteWriter, batch: Batch): void {
  to.u8(batch.version);
  for (const field of fieldsOf(batch, batch.version)) to.f64(field);
  writeRequests(to, batch.requests);
  batch.census?.write(to);
}

function fieldsOf(
  { time, limitBytes, workingLimits = NO_WORKING_LIMITS, diskLimits = NO_DISK_LIMITS }: EntryHeader,
  version: LogVersion,
): readonly number[] {
  if (version < SINCE.entryLimits) return [time.ms];
  if (version < SINCE.workingLimits) return [time.ms, time.offsetMs, limitBytes];
  const fields = [time.ms, time.offsetMs, limitBytes, workingLimits.totalBytes, workingLimits.heapBytes];
  if (version >= SINCE.diskLimits) fields.push(diskLimits.datasetBytes, diskLimits.writeBytes);
  return fields;
}

export function encodeBatch(batch: Batch): Buffer {
  out.reset();
  writeBatch(out, batch);
  return Buffer.from(out.view());
}

/** Decodes a batch, yielding inside long commands. @throws MalformedMessageError */
export function* decodeBatch(bytes: Uint8Array): Steps<Batch> {
  const input = readerOf(asBuffer(bytes));
  const header = readHeader(input);
  const requests = yield* decodeRequests(input);
  const hasCensus = header.version >= SINCE.subscriberCounts && input.remaining > 0;
  return { ...header, requests, census: hasCensus ? Census.read(input) : undefined };
}

/** @throws MalformedMessageError */
export function headerOf(batch: Uint8Array): EntryHeader {
  return readHeader(readerOf(asBuffer(batch)));
}

function readHeader(input: ByteReader): EntryHeader {
  const version = knownVersion(input.u8());
  const hasLimits = version >= SINCE.entryLimits;
  const time = { ms: input.f64(), offsetMs: hasLimits ? input.f64() : 0 };
  const limitBytes = hasLimits ? input.f64() : 0;
  const workingLimits = version < SINCE.workingLimits ? undefined : { totalBytes: input.f64(), heapBytes: input.f64() };
  const disk = version < SINCE.diskLimits ? NO_DISK_LIMITS : { datasetBytes: input.f64(), writeBytes: input.f64() };
  return { version, time, limitBytes, workingLimits, diskLimits: Number.isFinite(disk.writeBytes) ? disk : undefined };
}

/**
 * Writes the leader's header into an encoded batch. A batch of log version 1 keeps its proposer's.
 *
 * @returns the batch, or a copy if it is raised to a version with a longer header.
 */
export function withHeader(batch: Uint8Array, header: EntryHeader): Uint8Array {
  const proposed = versionOf(batch);
  if (proposed === FIRST_VERSION) return batch;
  const version = higherVersion(proposed, header.version);
  const fields = fieldsOf(header, version);
  const missing = version === proposed ? 0 : fields.length - fieldsOf(header, proposed).length;
  const entry = missing === 0 ? asBuffer(batch) : Buffer.concat([Buffer.alloc(8 * missing), batch]);
  entry[0] = version;
  for (let i = 0; i < fields.length; i++) entry.writeDoubleBE(fields[i]!, 1 + 8 * i);
  return entry;
}

/** The time that the leader has written into an entry. Undefined in log version 1, which has no offset. */
export function timeOf(batch: Uint8Array): LogTime | undefined {
  if (batch.length < 17 || versionOf(batch) < SINCE.entryLimits) return undefined;
  const bytes = asBuffer(batch);
  return { ms: bytes.readDoubleBE(1), offsetMs: bytes.readDoubleBE(9) };
}

export function versionOf(batch: Uint8Array): LogVersion {
  return batch[0] as LogVersion;
}

export function writeRequests(to: ByteWriter, requests: readonly Request[]): void {
  to.u32(requests.length);
  for (const request of requests) {
    const { protocol, isRead, isOutOfMemory, commands, watched, caller, selection, ttlMs, scriptSteps } = request;
    const flags = (protocol === 3 ? RESP3 : 0) | (isRead ? READ : 0) | (isOutOfMemory ? OUT_OF_MEMORY : 0);
    if (request.deadlineMs !== undefined) {
      to.u8(DEADLINE);
      to.f64(request.deadlineMs);
    }
    to.u8(
      flags |
        (watched === undefined ? 0 : TRANSACTION) |
        (ttlMs === undefined ? 0 : TTL) |
        (scriptSteps === undefined ? 0 : SCRIPT_STEPS) |
        (caller === undefined ? 0 : CALLER) |
        (selection === undefined ? 0 : SELECTION),
    );
    if (ttlMs !== undefined) to.f64(ttlMs);
    if (scriptSteps !== undefined) to.f64(scriptSteps);
    if (caller !== undefined) writeCaller(to, caller);
    if (selection !== undefined) {
      writeDbIndex(to, selection.dbIndex);
      to.u8(selection.count % 256);
    }
    if (watched !== undefined) {
      to.u32(watched.length);
      for (const { dbIndex = 0, key, version } of watched) {
        to.f64(version);
        to.bytes(key);
        if (selection !== undefined) writeDbIndex(to, dbIndex);
      }
    }
    to.u32(commands.length);
    for (let i = 0; i < commands.length; i++) to.list(commands[i]!);
  }
}

/** The arguments are views of the input. @throws MalformedMessageError */
export function readRequests(input: ByteReader): readonly Request[] {
  return runAllSteps(decodeRequests(input));
}

function* decodeRequests(input: ByteReader): Steps<readonly Request[]> {
  const requests: Request[] = [];
  for (let left = input.count(5); left > 0; left--) {
    const first = input.u8();
    const deadlineMs = first === DEADLINE ? input.f64() : undefined;
    const flags = first === DEADLINE ? input.u8() : first;
    const ttlMs = flags & TTL ? input.f64() : undefined;
    const scriptSteps = flags & SCRIPT_STEPS ? input.f64() : undefined;
    const caller = flags & CALLER ? readCaller(input) : undefined;
    const selection = flags & SELECTION ? { dbIndex: readDbIndex(input), count: input.u8() || 256 } : undefined;
    const watched = flags & TRANSACTION ? readWatched(input, selection !== undefined) : undefined;
    const commands = new Array<readonly Buffer[]>(input.count(4));
    for (let c = 0; c < commands.length; c++) {
      const args = new Array<Buffer>(input.count(4));
      for (let i = 0; i < args.length; i++) {
        args[i] = input.bytes();
        if ((i + 1) % PER_SLICE.elements === 0) yield;
      }
      commands[c] = args;
    }
    requests.push({
      protocol: flags & RESP3 ? 3 : 2,
      isRead: (flags & READ) !== 0,
      isOutOfMemory: (flags & OUT_OF_MEMORY) !== 0,
      watched,
      caller,
      selection,
      ttlMs,
      scriptSteps,
      deadlineMs,
      commands,
      resolved: commands.map(args => args[0] && knownCommand(args)),
    });
  }
  return requests;
}

/** Renames, shards and the role follow the permissions, each after a line feed, which no ACL rule contains. */
function writeCaller(to: ByteWriter, { clientId, db, user, permissions, renames, shards, isOnReplica }: Caller): void {
  to.f64(clientId);
  to.u8(db);
  to.bytes(Buffer.from(user, 'latin1'));
  const lines = shards === undefined ? (renames ?? []) : [renames ?? '', shards.join(), isOnReplica ? 'replica' : ''];
  to.bytes(Buffer.from([permissions].concat(lines).join('\n'), 'latin1'));
}

function readCaller(input: ByteReader): Caller {
  const text = (): string => input.bytes().toString('latin1');
  const client = { clientId: input.f64(), db: input.u8(), user: text() };
  const [permissions = '', renames, shards, role] = text().split('\n');
  if (shards === undefined) return { ...client, permissions, renames };
  return {
    ...client,
    permissions,
    renames: renames || undefined,
    shards: shards.match(/\d+/g)?.map(Number) ?? [],
    isOnReplica: role === 'replica',
  };
}

function readWatched(input: ByteReader, hasDatabases: boolean): readonly WatchedKey[] {
  const watched: WatchedKey[] = [];
  for (let left = input.count(12); left > 0; left--)
    watched.push({ version: input.f64(), key: input.bytes(), dbIndex: hasDatabases ? readDbIndex(input) : 0 });
  return watched;
}

export interface BatchResult {
  /** The reply to each request of the batch. */
  readonly replies: readonly Buffer[];
}

/** Takes the place of a reply if a `READONLY` read has to be linearizable after all. Compare it by identity. */
export const NEEDS_LEADER = Buffer.from('needs a leader');

export type BatchOutcome = Outcome<BatchResult>;
export type BatchDone = (outcome: BatchOutcome) => void;

/** A shorter argument is cheaper to copy at once than to reference. */
const MIN_REFERENCED_BYTES = 128;

/** `encodeBatch` in time slices. The requests must not change meanwhile. */
export function* encodeLargeBatch(batch: Batch): Steps<Buffer> {
  const out = new GatherWriter(MIN_REFERENCED_BYTES);
  writeBatch(out, batch);
  const length = out.totalLength;
  return yield* concatInSlices(out.takeParts(), length);
}
