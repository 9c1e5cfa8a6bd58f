import { z } from 'zod';
import { SCRIPT_KINDS } from '../../commands/ports/keyspaces.ts';
import type { Request } from '../../engine-host/strong-request.ts';
import { type Encoded, MessageType } from '../../engine-host/wire/message-type.ts';
import { type ByteReader, MalformedMessageError, readerOf } from '../../lib/byte-reader.ts';
import { GatherWriter } from '../../lib/gather-writer.ts';
import { actor, list, name, natural, type Parsed, parserOf } from '../../lib/message-schemas.ts';
import { LOG_VERSIONS } from '../../protocol/redis/log-version.ts';
import { MAX_MEMBERS } from '../../raft/configuration.ts';
import { hasBinaryForm, readAppend, writeAppend } from '../../raft/host/append-wire.ts';
import { LARGE_COMMAND_BYTES, packMessage, packToView, unpack, unpackInPlace } from '../../raft/host/packed.ts';
import { parseRaftMessage } from '../../raft/host/raft-wire.ts';
import type { Message } from '../../raft/messages.ts';
import type { LogTime } from '../../types/dataset/execution-context.ts';
import { awaitedBy } from '../machine/blocked-clients/readiness.ts';
import type { Generation } from '../machine/generation.ts';
import { readDbIndex, writeDbIndex } from '../machine/placements.ts';
import { type BatchOutcome, readRequests, writeRequests } from '../machine/requests/batch.ts';
import { decodeMap, encodeMap, ROOT_SHARD, type ShardId, type ShardMap } from '../machine/shards/shard-map.ts';
import { type CopyMessage, parseCopyMessage } from './copy-messages.ts';
import { parseRecoveryMessage, type RecoveryMessage } from './recovery-messages.ts';
import { scriptStatus } from './script-status.ts';

/** A blocked client, as its node reports it to the leader. */
export interface BlockedClient {
  /** Unique within the process of the client's node. */
  readonly id: number;
  /** As in `Selection`. */
  readonly dbIndex: number;
  readonly ageMs: number;
  readonly args: readonly Buffer[];
}

/**
 * The messages of one strong keyspace:
 * - `raft`: between the members of its group.
 * - `poll` → `report`: the leader sends the group's status to every node, which responds with its member id and
 *   progress.
 * - `run` → `ran`: a node forwards its clients' requests to a voter. During a search, `running` renews its timeout.
 * - `wait` → `call` → `wait` or `leave`: a node registers blocked clients, and the leader wakes them.
 * - `kill` → `killed`: a node asks the leader to kill a long script.
 * - `transfer`: a node asks the leader to transfer its leadership.
 * - `copy`: snapshots for RDB files, about the whole keyspace.
 * - `recovery`: `COTERIE GROUPS BOOTSTRAP`.
 * - `map-version` → `map`: the shard map, for a node that has an older one.
 * - `idle` → nothing, or `resume`: one heartbeat for all quiescent shards.
 * - `scripts-flushed`: to every node, after `SCRIPT FLUSH` in a keyspace with shards.
 *
 * All but `copy`, `recovery`, `map-version`, `map`, `idle` and `scripts-flushed` belong to one shard.
 */
export type StrongMessage =
  | { readonly type: 'raft'; readonly generation: Generation; readonly message: Message }
  | MapMessage
  | { readonly type: 'copy'; readonly message: CopyMessage }
  | { readonly type: 'recovery'; readonly message: RecoveryMessage }
  | { readonly type: 'map-version'; readonly version: number }
  | { readonly type: 'idle'; readonly shards: readonly IdleShard[] }
  | { readonly type: 'resume' }
  | { readonly type: 'scripts-flushed' }
  | Poll
  | ({ readonly type: 'report' } & Report)
  | ({ readonly type: 'run' } & ForwardedBatch)
  | { readonly type: 'running'; readonly id: number }
  | { readonly type: 'ran'; readonly id: number; readonly outcome: BatchOutcome }
  | {
      readonly type: 'wait';
      readonly actor: string;
      readonly areAll: boolean;
      readonly clients: readonly BlockedClient[];
    }
  | ({ readonly type: 'kill' } & KillRequest)
  | ({ readonly type: 'killed' } & Parsed<typeof killed>)
  | ({ readonly type: 'transfer' } & TransferRequest)
  | { readonly type: 'call'; readonly ids: readonly number[] }
  | { readonly type: 'leave'; readonly actor: string; readonly ids: readonly number[] };

export interface MapMessage {
  readonly type: 'map';
  readonly map: ShardMap;
  /** From the node that runs the resharding: whether a long transfer advances, or what has failed. */
  readonly status?: { readonly isAdvancing: boolean; readonly problem?: string | undefined } | undefined;
}

/** A quiescent group on its leader: the term, the last index and the log's clock. */
export interface IdleGroup {
  readonly term: number;
  readonly index: number;
  readonly time: LogTime;
}

export interface IdleShard {
  readonly id: ShardId;
  readonly group: IdleGroup;
}

/** A batch of requests that is forwarded to a voter. */
export interface ForwardedBatch {
  /** The sending process. It numbers its batches, so that duplicates are dropped. */
  readonly actor: string;
  readonly id: number;
  readonly isRead: boolean;
  readonly requests: readonly Request[];
}

const memberStatus = z.object({
  id: actor,
  isVoter: z.boolean(),
  /** The last log entry that the member has applied, as of its last report. */
  applied: natural,
});
export type MemberStatus = Parsed<typeof memberStatus>;

/** The group's status, as its leader sees it. */
const groupStatus = z.object({
  generation: z.object({ number: natural, by: actor.or(z.literal('')) }),
  term: natural,
  /** Whether the last configuration change is committed. */
  isSettled: z.boolean(),
  /** The leader comes first. */
  members: list(memberStatus, MAX_MEMBERS),
});
export type GroupStatus = Parsed<typeof groupStatus>;

/** Infinite limits count as absent. */
const workingLimits = z.object({ totalBytes: z.number(), heapBytes: z.number() }).optional().catch(undefined);

const report = z.object({
  actor,
  member: actor,
  keepsLog: z.boolean(),
  applied: natural,
  /** The member's digest at some index (`state-digests.ts`). */
  checkpoint: z.object({ index: natural, digest: natural }).optional().catch(undefined),
  leaderRegion: name.optional(),
  /** The node's memory limit for the keyspace; 0 means unlimited. */
  maxMemoryBytes: z.number().optional(),
  workingLimits,
  /** Whether the node has no member, and declines to become one. */
  isFull: z.boolean().optional(),
  /** Whether the member is `draining`, and no request waits for it any more. */
  isDrained: z.boolean().optional(),
  /** Whether the node takes no more clients, and so should not lead. Its last save may take minutes. */
  isStopping: z.boolean().optional(),
});
export type Report = Parsed<typeof report>;

const poll = groupStatus.extend({
  type: z.literal('poll'),
  /** The leader's log version. */
  commandVersion: z.literal(LOG_VERSIONS),
  /** The least of the members' limits. */
  workingLimits,
  /** The log's clock on the leader. */
  time: z.object({ ms: z.number(), offsetMs: z.number() }).optional(),
  /** Whether the leader is applying a long entry. */
  isApplying: z.boolean().optional(),
  /** The script that the leader is running. */
  script: scriptStatus.optional(),
  /** Whether the receiver's responses to the last polls have not arrived. */
  isUnheard: z.boolean().optional(),
  /** With shards: the memory of the leader's keys. */
  bytes: z.number().optional(),
  /** With shards: the version of the leader's map. */
  mapVersion: natural.optional(),
  /** The voter that is about to be removed (`VoterDrain`). */
  draining: actor.optional(),
});
export type Poll = Parsed<typeof poll>;

const kill = z.object({ id: natural, target: z.enum([...SCRIPT_KINDS, 'any']) });
export type KillRequest = Parsed<typeof kill>;

/** Without an error, a script has been killed. */
const killed = z.object({ id: natural, error: z.string().optional() });

/** For the leader of this term. Without `to`, that chooses its successor. */
const transfer = z.object({ term: natural, to: z.string().optional() });
export type TransferRequest = Parsed<typeof transfer>;

const parseKill = parserOf(kill.extend({ type: z.literal('kill') }));
const parseKilled = parserOf(killed.extend({ type: z.literal('killed') }));
const parseTransfer = parserOf(transfer.extend({ type: z.literal('transfer') }));
const parsePoll = parserOf(poll);
const parseReport = parserOf(report.extend({ type: z.literal('report') }));

const KIND = {
  raft: 0,
  poll: 1,
  report: 2,
  run: 3,
  ran: 4,
  wait: 8,
  call: 6,
  leave: 7,
  map: 10,
  'map-version': 11,
  idle: 12,
  resume: 13,
  running: 14,
  'binary-raft': 15,
  copy: 16,
  recovery: 20,
  'scripts-flushed': 21,
  kill: 32,
  killed: 33,
  transfer: 34,
} as const;
/** This byte and the shard's id u32 precede the kind, except in the root shard. */
const IN_SHARD = 9;
const STATUSES = ['applied', 'not-applied', 'unknown'] as const;
const out = new GatherWriter(LARGE_COMMAND_BYTES);

/**
 * Encodes the type byte, the number of the keyspace's first database and the kind, then the fields in the order of
 * `StrongMessage`.
 */
export function encodeStrong(db: number, message: StrongMessage, shard = ROOT_SHARD): Encoded {
  out.reset();
  out.u8(MessageType.strong);
  out.u8(db);
  if (shard !== ROOT_SHARD) {
    out.u8(IN_SHARD);
    out.u32(shard);
  }
  const binary = message.type === 'raft' && hasBinaryForm(message.message) ? message.message : undefined;
  out.u8(KIND[binary === undefined ? message.type : 'binary-raft']);
  switch (message.type) {
    case 'raft':
      out.f64(message.generation.number);
      out.text(message.generation.by);
      if (binary === undefined) writePacked(message.message);
      else writeAppend(out, binary);
      break;
    case 'poll':
    case 'report':
    case 'kill':
    case 'killed':
    case 'transfer':
      out.raw(packToView(message));
      break;
    case 'map':
      out.bytes(encodeMap(message.map));
      if (message.status === undefined) break;
      out.u8(Number(message.status.isAdvancing));
      out.raw(Buffer.from(message.status.problem ?? ''));
      break;
    case 'copy':
    case 'recovery':
      out.raw(packToView(message.message));
      break;
    case 'map-version':
      out.f64(message.version);
      break;
    case 'idle':
      for (const each of message.shards) writeIdle(each);
      break;
    case 'run':
      out.text(message.actor);
      out.f64(message.id);
      out.u8(message.isRead ? 1 : 0);
      writeRequests(out, message.requests);
      break;
    case 'running':
      out.f64(message.id);
      break;
    case 'ran':
      writeOutcome(message.id, message.outcome);
      break;
    case 'wait':
      out.text(message.actor);
      out.u8(message.areAll ? 1 : 0);
      for (const client of message.clients) writeWaiting(client);
      break;
    case 'call':
      for (const id of message.ids) out.f64(id);
      break;
    case 'leave':
      out.text(message.actor);
      for (const id of message.ids) out.f64(id);
  }
  if (!out.hasReferences) return { head: out.view(), body: undefined };
  // A large command, argument or reply at the end of the message is not copied at all.
  const [head, ...rest] = out.takeParts();
  return { head: head!, body: rest.length === 1 ? rest[0] : Buffer.concat(rest) };
}

function writePacked(message: Message): void {
  const { head, tail } = packMessage(message);
  out.raw(head);
  if (tail !== undefined) out.raw(tail);
}

function writeIdle({ id, group: { term, index, time } }: IdleShard): void {
  out.u32(id);
  out.f64(term);
  out.f64(index);
  out.f64(time.ms);
  out.f64(time.offsetMs);
}

function writeOutcome(id: number, outcome: BatchOutcome): void {
  out.f64(id);
  out.u8(STATUSES.indexOf(outcome.status));
  if (outcome.status === 'applied') for (const reply of outcome.replies) out.bytes(reply);
}

function writeWaiting({ id, dbIndex, ageMs, args }: BlockedClient): void {
  writeDbIndex(out, dbIndex);
  out.f64(id);
  out.f64(ageMs);
  out.list(args);
}

/** The database number of an encoded message. */
export function databaseOf(bytes: Buffer): number | undefined {
  return bytes[1];
}

/** @throws MalformedMessageError */
export function shardOf(bytes: Buffer): ShardId {
  return bytes[2] === IN_SHARD ? readerOf(bytes, 3).u32() : ROOT_SHARD;
}

/** @throws MalformedMessageError */
export function decodeStrong(bytes: Buffer): StrongMessage {
  const input = readerOf(bytes, shardOf(bytes) === ROOT_SHARD ? 2 : 7);
  const message = read(input, input.u8());
  if (message === undefined) throw new MalformedMessageError('Cannot read a message about a strong keyspace');
  return message;
}

function read(input: ByteReader, kind: number): StrongMessage | undefined {
  switch (kind) {
    case KIND.raft: {
      const generation = { number: input.f64(), by: input.text() };
      const packed = input.rest();
      const message = parseRaftMessage(packed.length >= LARGE_COMMAND_BYTES ? unpackInPlace(packed) : unpack(packed));
      return message && { type: 'raft', generation, message };
    }
    case KIND['binary-raft']:
      return { type: 'raft', generation: { number: input.f64(), by: input.name() }, message: readAppend(input) };
    case KIND.poll:
      return parsePoll(unpack(input.rest()));
    case KIND.report:
      return parseReport(unpack(input.rest()));
    case KIND.kill:
      return parseKill(unpack(input.rest()));
    case KIND.killed:
      return parseKilled(unpack(input.rest()));
    case KIND.transfer:
      return parseTransfer(unpack(input.rest()));
    case KIND.map: {
      const map = decodeMap(input.bytes());
      if (input.remaining === 0) return { type: 'map', map };
      const status = { isAdvancing: input.u8() === 1, problem: String(input.rest()) || undefined };
      return { type: 'map', map, status };
    }
    case KIND.copy: {
      const message = parseCopyMessage(unpack(input.rest()));
      return message && { type: 'copy', message };
    }
    case KIND.recovery: {
      const message = parseRecoveryMessage(unpack(input.rest()));
      return message && { type: 'recovery', message };
    }
    case KIND.running:
      return { type: 'running', id: input.f64() };
    case KIND['map-version']:
      return { type: 'map-version', version: input.f64() };
    case KIND.idle:
      return readIdle(input);
    case KIND.resume:
      return { type: 'resume' };
    case KIND['scripts-flushed']:
      return { type: 'scripts-flushed' };
    case KIND.run:
      return {
        type: 'run',
        actor: input.text(),
        id: input.f64(),
        isRead: input.u8() === 1,
        requests: readRequests(input),
      };
    case KIND.ran:
      return readOutcome(input);
    case KIND.wait:
      return {
        type: 'wait',
        actor: input.text(),
        areAll: input.u8() === 1,
        clients: [...readWaiting(input)],
      };
    case KIND.call:
      return { type: 'call', ids: [...readIds(input)] };
    case KIND.leave:
      return { type: 'leave', actor: input.text(), ids: [...readIds(input)] };
    default:
      return undefined;
  }
}

function readIdle(input: ByteReader): StrongMessage | undefined {
  const shards: IdleShard[] = [];
  while (input.remaining > 0) {
    const id = input.u32();
    const group = { term: input.f64(), index: input.f64(), time: { ms: input.f64(), offsetMs: input.f64() } };
    if (!Number.isFinite(group.time.ms + group.time.offsetMs)) return undefined;
    shards.push({ id, group });
  }
  return { type: 'idle', shards };
}

function* readIds(input: ByteReader): Generator<number> {
  while (input.remaining > 0) yield input.f64();
}

function* readWaiting(input: ByteReader): Generator<BlockedClient> {
  while (input.remaining > 0) {
    const dbIndex = readDbIndex(input);
    const [id, ageMs] = [input.f64(), input.f64()];
    const args = Array.from({ length: input.count(4) }, () => Buffer.from(input.bytes()));
    if (!(ageMs >= 0) || awaitedBy(args) === undefined)
      throw new MalformedMessageError('Cannot read a client that waits');
    yield { id, dbIndex, ageMs, args };
  }
}

function readOutcome(input: ByteReader): StrongMessage | undefined {
  const id = input.f64();
  const status = STATUSES[input.u8()];
  if (status !== 'applied') return status && { type: 'ran', id, outcome: { status } };
  const replies: Buffer[] = [];
  while (input.remaining > 0) replies.push(input.bytes());
  return { type: 'ran', id, outcome: { status, replies } };
}
