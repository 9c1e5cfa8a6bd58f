import { MAX_REPLY_BYTES, replyTooLong } from '../../commands/syntax/errors.ts';
import { REPLY_COPIES } from '../../lib/copy-factors.ts';
import type { Steps } from '../../lib/steps.ts';
import { Pace } from '../../lib/time-slices.ts';
import { printfG } from '../../protocol/redis/printf-g.ts';
import { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { Pipeline } from '../aggregate/pipeline.ts';
import { fail } from '../errors.ts';
import { scratchBytes } from '../index/scratch.ts';
import type { MemoryAccount } from '../memory-account.ts';
import { PAYLOAD, type SearchRequest } from '../query/search-request.ts';
import { asText, heapBytesOf, isList, type Row, type Value } from '../value.ts';
import { pageOfHits, totalOf, warningsOf } from './merge.ts';
import type { Part } from './part.ts';

/** Room for the framing of the values that the shards have returned. */
const MAX_BYTES = 2 * MAX_REPLY_BYTES;

/** The header and the line ends of a short bulk string. */
const FRAMING_BYTES = 8;
/** The headers and fixed names of a result, by protocol. */
const ROW_FRAMING_BYTES = { 2: 4, 3: 48 };

function writeString(reply: ReplyWriter, latin1: string, memory: MemoryAccount): void {
  memory.hold(REPLY_COPIES * (FRAMING_BYTES + latin1.length), 'external');
  reply.bulk(scratchBytes(latin1));
}

function writeScalar(reply: ReplyWriter, value: Value, memory: MemoryAccount): void {
  if (value === null) reply.nullBulk();
  else writeString(reply, asText(value), memory);
  if (reply.byteLength > MAX_BYTES) fail(replyTooLong(MAX_BYTES, reply.byteLength));
}

function* writeList(reply: ReplyWriter, values: readonly Value[], memory: MemoryAccount, pace: Pace): Steps<void> {
  reply.array(values.length);
  yield* writeElements(reply, values, memory, pace);
}

export function* writeElements(
  reply: ReplyWriter,
  values: readonly Value[],
  memory: MemoryAccount,
  pace: Pace,
): Steps<void> {
  for (const value of values) {
    if (isList(value)) yield* writeList(reply, value, memory, pace);
    else writeScalar(reply, value, memory);
    if (pace.spend(100 + heapBytesOf(value))) yield;
  }
}

function* writeRow(reply: ReplyWriter, row: Row, memory: MemoryAccount, pace: Pace): Steps<void> {
  memory.hold(REPLY_COPIES * ROW_FRAMING_BYTES[reply.protocol], 'external');
  reply.map(row.size);
  for (const [name, value] of row) {
    writeString(reply, name, memory);
    if (isList(value)) yield* writeList(reply, value, memory, pace);
    else writeScalar(reply, value, memory);
    if (pace.spend(200 + heapBytesOf(value))) yield;
  }
}

/** In RESP3, writes the name of the next value. */
function named(reply: ReplyWriter, name: string): ReplyWriter {
  if (reply.protocol === 3) reply.simple(name);
  return reply;
}

function writeEmpty(reply: ReplyWriter, name: string): void {
  if (reply.protocol === 2) return;
  reply.simple(name);
  reply.array(0);
}

/** Precedes the results. @param width the elements of each in RESP2. */
function beginResults(reply: ReplyWriter, total: number, count: number, width: number): void {
  if (reply.protocol === 2) {
    reply.array(1 + count * width);
    return reply.integer(total);
  }
  reply.map(5);
  writeEmpty(reply, 'attributes');
  for (const text of ['format', 'STRING', 'results']) reply.simple(text);
  reply.array(count);
}

function writeWarnings(reply: ReplyWriter, name: string, warnings: readonly string[]): void {
  reply.simple(name);
  reply.array(warnings.length);
  for (const warning of warnings) reply.simple(warning);
}

function endResults(reply: ReplyWriter, total: number, warnings: readonly string[]): void {
  if (reply.protocol === 2) return;
  reply.simple('total_results');
  reply.integer(total);
  writeWarnings(reply, 'warning', warnings);
}

/** The reply to `FT.SEARCH`. */
export function* writeHits(
  reply: ReplyWriter,
  request: SearchRequest,
  parts: readonly Part[],
  memory: MemoryAccount,
): Steps<void> {
  const { offset, limit, hasContent, hasScores, hasPayloads, hasSortKeys } = request;
  const pace = new Pace();
  const total = totalOf(parts);
  const width = 1 + Number(hasContent) + Number(hasScores) + Number(hasPayloads) + Number(hasSortKeys);
  beginResults(reply, total, Math.max(0, Math.min(limit, total - offset)), width);
  for (const hit of pageOfHits(request, parts, memory, pace)) {
    if (hit === undefined) {
      yield;
      continue;
    }
    if (reply.protocol === 3) reply.map(width + 1);
    writeString(named(reply, 'id'), hit.key, memory);
    if (hasScores) named(reply, 'score').double(hit.score);
    if (hasPayloads) {
      writeScalar(named(reply, 'payload'), hit.row.get(PAYLOAD) ?? null, memory);
      hit.row.delete(PAYLOAD);
    }
    if (hasSortKeys) writeScalar(named(reply, 'sortkey'), sortKeyText(hit.sortKey), memory);
    if (hasContent) yield* writeRow(named(reply, 'extra_attributes'), hit.row, memory, pace);
    writeEmpty(reply, 'values');
  }
  endResults(reply, total, warningsOf(parts));
}

function sortKeyText(value: Value): string | null {
  if (typeof value === 'number') return `#${printfG(value, 17)}`;
  return typeof value === 'string' ? `$${value}` : null;
}

/** The reply to `FT.AGGREGATE`, with the next rows of a pipeline. @returns whether there may be more. */
export function* writeRows(
  reply: ReplyWriter,
  pipeline: Pipeline,
  limit: number,
  memory: MemoryAccount,
): Steps<boolean> {
  const body = new ReplyWriter();
  body.protocol = reply.protocol;
  let count = 0;
  let firstTotal: number | undefined;
  const { sortKeyOf } = pipeline;
  const width = sortKeyOf ? 2 : 1;
  while (count < limit) {
    const { done, value: row } = pipeline.rows.next();
    if (done) break;
    if (row === undefined) {
      yield;
      continue;
    }
    count++;
    if (!pipeline.countsAll) firstTotal ??= pipeline.total;
    if (body.protocol === 3) body.map(width + 1);
    if (sortKeyOf) writeScalar(named(body, 'sortkey'), sortKeyText(sortKeyOf(row)), memory);
    yield* writeRow(named(body, 'extra_attributes'), row, memory, pipeline.pace);
    writeEmpty(body, 'values');
  }
  // In RESP2, Redis sends the count as soon as it has one row.
  beginResults(reply, firstTotal ?? pipeline.total, count, width);
  for (const segment of body.takeSegments()) reply.raw(segment);
  endResults(reply, pipeline.total, pipeline.warnings);
  // Each read of a cursor has its own count.
  pipeline.total = 0;
  return count === limit;
}

/** The reply to `FT.HYBRID`. Unlike the others, it has the same structure in both protocols. */
export function* writeHybrid(
  reply: ReplyWriter,
  pipeline: Pipeline,
  warnings: readonly string[],
  elapsedMs: () => number,
): Steps<void> {
  const body = new ReplyWriter();
  body.protocol = reply.protocol;
  let count = 0;
  for (const row of pipeline.rows) {
    if (row === undefined) {
      yield;
      continue;
    }
    count++;
    yield* writeRow(body, row, pipeline.memory, pipeline.pace);
  }
  reply.map(4);
  reply.simple('total_results');
  reply.integer(pipeline.total);
  reply.simple('results');
  reply.array(count);
  for (const segment of body.takeSegments()) reply.raw(segment);
  writeWarnings(reply, 'warnings', warnings);
  reply.simple('execution_time');
  reply.double(elapsedMs());
}
