import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { transactionOf } from '../../src/commands/core/key-operation.ts';
import { Census } from '../../src/commands/ports/census.ts';
import { BatchedReadReply, BatchedReadWriter, BatchWriter, writeStored } from '../../src/dynamo/wire/batch-messages.ts';
import { Claim, Heartbeat } from '../../src/dynamo/wire/claim-messages.ts';
import {
  CompareFields,
  CompareRanges,
  DifferingFields,
  DifferingRanges,
} from '../../src/dynamo/wire/field-messages.ts';
import { ForwardMessages } from '../../src/dynamo/wire/forward-messages.ts';
import {
  CountedKeys,
  CountKeys,
  emptyCounts,
  Flushed,
  LatestStampReply,
  LatestStampRequest,
  ListedKeys,
  ListKeys,
} from '../../src/dynamo/wire/key-messages.ts';
import { LayoutCodec } from '../../src/dynamo/wire/layout.ts';
import {
  BaseMissing,
  FallbackRequest,
  Hinted,
  HintHandoff,
  LargeValueNotice,
  ReplicaMessages,
  ReplicateDelta,
} from '../../src/dynamo/wire/replica-messages.ts';
import { VectorQuery, VectorReply } from '../../src/dynamo/wire/session-messages.ts';
import {
  ConvergenceReply,
  ConvergenceRequest,
  SyncCompare,
  SyncDiffering,
  SyncOpen,
  SyncPage,
  SyncPageReply,
  SyncRoot,
} from '../../src/dynamo/wire/sync-messages.ts';
import {
  BarrierReply,
  BarrierRequest,
  Collected,
  CollectReply,
  CollectRequest,
} from '../../src/dynamo/wire/tombstone-messages.ts';
import { type Encoded, MessageType } from '../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../src/engine-host/wire/record-codec.ts';
import { encodeControl } from '../../src/node/member/control-messages.ts';
import { PubSubMessages } from '../../src/node/messages/pubsub-messages.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { nameOf } from '../../src/records/crdt/field-names.ts';
import { EMPTY_DIGEST } from '../../src/storage/merkle/contribution.ts';

/** The examples of docs/internals/bus.md, without line breaks and spaces. */
const DOCUMENT = readFileSync(new URL('../../docs/internals/bus.md', import.meta.url), 'utf8').replaceAll(/\s+/g, '');

const actors = new Actors();
const n1 = actors.intern('n1.00c0ffee00c0ffee');
const records = new RecordCodec(actors);
const replica = new ReplicaMessages(records);
const forward = new ForwardMessages(records);
const layouts = new LayoutCodec(records);
const pubsub = new PubSubMessages();

const key = Buffer.from('k');
const value = Buffer.from('v');
const slot = slotOf(key);
const dot = { actor: n1, stamp: 4096 };
const record = { dot, value, vector: new Map(), expiry: undefined };
const entry = { slot: 12_706, hash: 9, dot, expiryDot: undefined };
const seen = [{ kind: 'holdings', ...dot }] as const;
const written = { status: 'written', applied: true, before: undefined } as const;
const get = { kind: 'read', db: 0, slot, key, need: 1, maxValueBytes: 9, session: seen } as const;
const call = { command: undefined, args: [Buffer.from('HLEN'), key] };
const set = { kind: 'set', value, expiry: 0, condition: 'always', returnBefore: false } as const;

/** The example of each message. An encoder reuses its buffer, so each message is encoded on demand. */
const EXAMPLES: Readonly<Record<string, () => Encoded>> = {
  control: () => encodeControl({ kind: 'swim', message: { type: 'nack', seq: 7 } }),
  replicate: () => replica.encodeReplicate(7, 1, 0, key, record),
  claim: () =>
    layouts.encode(Claim, {
      epoch: 1,
      term: 7,
      isWilling: true,
      seenTerm: 2,
      isBypassing: false,
      wantsReply: true,
      pauseMs: 0,
    }),
  heartbeat: () => layouts.encode(Heartbeat, { isReply: false }),
  'replicate delta': () => {
    const delta = { base: { ...dot, stamp: 2048 }, length: 16_384, ranges: [{ offset: 9, bytes: value }] };
    const empty = { ...record, value: Buffer.alloc(0) };
    return layouts.encode(ReplicateDelta, { id: 7, epoch: 1, db: 0, key, delta, record: empty });
  },
  'base missing': () => layouts.encode(BaseMissing, { id: 7, db: 0, key }),
  relay: () => replica.encodeRelay(1, 0, key, record),
  replicated: () => replica.encodeReplicated({ id: 7, status: 'behind', stamp: 8192 }),
  read: () => replica.encodeRead(7, 1, 0, key, { dot, expiryDot: undefined }),
  'read reply': () => replica.encodeReadReply({ id: 7, rebuilding: false, status: 'record', record }),
  'batched read': () => {
    const writer = new BatchedReadWriter(records);
    writer.begin(7, 1, 0);
    writer.add(key, { dot, expiryDot: undefined });
    return writer.end();
  },
  'batched writes': () => {
    const writer = new BatchWriter(MessageType.batchedWrites);
    writer.next().bytes(replica.encodeReplicated({ id: 7, status: 'stored', stamp: 4096 }).head);
    return writer.take();
  },
  stored: () => {
    const writer = new BatchWriter(MessageType.stored);
    for (const id of [7, 8]) writeStored(writer.next(), id, 4096);
    return writer.take();
  },
  'batched reply': () => layouts.encode(BatchedReadReply, { id: 7, others: [2] }),
  forward: () =>
    forward.encodeForward({
      id: 7,
      actor: n1,
      epoch: 1,
      operations: [
        {
          kind: 'write',
          db: 1,
          slot,
          key,
          need: 2,
          readNeed: 2,
          mutation: set,
        },
      ],
    }),
  'forward reply': () => forward.encodeReply({ id: 7, outcomes: [written] }, 0),
  'forward of a run': () =>
    forward.encodeForward({ id: 7, actor: n1, epoch: 1, operations: [get], sentAtMs: 2, afterStamp: 8192 }),
  'reply to a run': () => forward.encodeReply({ id: 7, outcomes: [written] }, 0, [seen], true),
  'session forward': () => forward.encodeForward({ id: 7, actor: n1, epoch: 1, operations: [get], afterStamp: 8192 }),
  'session reply': () => forward.encodeReply({ id: 7, outcomes: [written] }, 0, [seen]),
  'vector query': () =>
    layouts.encode(VectorQuery, { id: 7, db: 0, purpose: 'proof', slots: [{ slot, vector: seen }] }),
  'vector reply': () =>
    layouts.encode(VectorReply, { id: 7, holder: dot, slots: [{ missing: [], mayBeLost: false, state: 'complete' }] }),
  'forward of a call': () =>
    forward.encodeForward({
      id: 7,
      actor: n1,
      epoch: 1,
      operations: [transactionOf(call, 2, { db: 0, slot, key, need: 1, readNeed: 1 })],
    }),
  'reply to a call': () =>
    forward.encodeReply({ id: 7, outcomes: [{ status: 'replied', reply: Buffer.from(':1\r\n'), expiryAtMs: 0 }] }, 0),
  'read reply with fields': () =>
    replica.encodeReadReply({
      id: 7,
      rebuilding: false,
      status: 'absent',
      record: undefined,
      fields: { digest: [1, 2], type: 'set' },
    }),
  'compare fields': () => layouts.encode(CompareFields, { id: 7, epoch: 1, db: 1, key, digests: [[1, 2]] }),
  'differing fields': () =>
    layouts.encode(DifferingFields, { id: 7, buckets: [0], fields: [{ name: nameOf('set', value), digest: [1, 2] }] }),
  'compare ranges': () =>
    layouts.encode(CompareRanges, {
      id: 7,
      epoch: 1,
      db: 1,
      key,
      bits: 32,
      ranges: [{ fromHash: 0, digests: [[1, 2]] }],
    }),
  'differing ranges': () => layouts.encode(DifferingRanges, { id: 7, compared: 1, differing: [1 << 24], fields: [] }),
  largeValueNotice: () => layouts.encode(LargeValueNotice, { answers: 'read', id: 7, bytes: 1 << 20 }),
  fallback: () => layouts.encode(FallbackRequest, { id: 7, replicas: 6, epoch: 1, db: 4, key, record }),
  hint: () => layouts.encode(HintHandoff, { id: 7, epoch: 1, db: 0, key, record }),
  hinted: () => layouts.encode(Hinted, 7),
  barrier: () => layouts.encode(BarrierRequest, { id: 7, epoch: 1, upTo: 4096 }),
  barrierReply: () => layouts.encode(BarrierReply, { id: 7, lowWatermark: 4096 }),
  collect: () =>
    layouts.encode(CollectRequest, { id: 7, epoch: 1, db: 0, step: 'remove', lowWatermark: 8192, entries: [entry] }),
  'collect reply': () =>
    layouts.encode(CollectReply, {
      id: 7,
      step: 'propose',
      lowWatermark: Number.POSITIVE_INFINITY,
      held: Uint8Array.of(1),
    }),
  collected: () => layouts.encode(Collected, { epoch: 1, db: 0, entry }),
  'sync open': () =>
    layouts.encode(SyncOpen, { round: 7, epoch: 1, db: 0, root: [1, 2], owners: 3, offered: undefined }),
  publish: () => pubsub.encodePublish({ space: 'channel', stream: 7, longBefore: 0, channel: key, payload: value }),
  interest: () =>
    pubsub.encodeInterest({ id: 7, replaces: true, everything: false, slots: [12_706], hasMissed: false }),
  'census query': () => pubsub.encodeCensusQuery(7, { maxBytes: 2_048, channels: ['k'], listsZeros: false }),
  census: () => pubsub.encodeCensus(7, new Census()),
  'interest reply': () => pubsub.encodeInterestReply(7),
  'counted publish': () =>
    pubsub.encodePublish({
      id: 7,
      space: 'channel',
      stream: 7,
      longBefore: 0,
      channel: Buffer.from('k'),
      payload: Buffer.from('v'),
    }),
  receivers: () => pubsub.encodeReceivers(7, 2),
  convergence: () => layouts.encode(ConvergenceRequest, { id: 7, epoch: 1, db: 0 }),
  convergenceReply: () => {
    const words = new Uint32Array(2 * 16_384);
    words.set([1, 2, 3, 4], 2 * 12_706);
    return layouts.encode(ConvergenceReply, { id: 7, words, rebuilding: new Uint8Array(16_384).fill(1, 5, 7) });
  },
  listKeys: () => layouts.encode(ListKeys, { id: 7, epoch: 1, db: 0, from: 0, limit: 10 }),
  listedKeys: () =>
    layouts.encode(ListedKeys, { id: 7, next: 2 ** 46, counts: true, keys: [key], positions: [2 ** 45] }),
  countKeys: () => layouts.encode(CountKeys, { id: 7, epoch: 1, db: 0 }),
  countedKeys: () => {
    const counted = { id: 7, ...emptyCounts() };
    counted.digests.set([1, 2], 2 * 12_706);
    counted.keys[12_706] = 3;
    counted.incomplete.fill(1, 5, 7);
    return layouts.encode(CountedKeys, counted);
  },
  latestStamp: () => layouts.encode(LatestStampRequest, { id: 7, epoch: 1, db: 0 }),
  latestStampReply: () => layouts.encode(LatestStampReply, { id: 7, stamp: 4096, counts: true }),
  flushed: () => layouts.encode(Flushed, { db: 0, wantsAnswer: true, flush: dot }),
  'sync root': () => {
    const report = {
      mark: dot,
      merged: undefined,
      floor: 2048,
      losses: [{ node: 'n2', from: 2048, to: 4096 }],
      isHeir: true,
    };
    return layouts.encode(SyncRoot, { round: 7, db: 0, rebuilding: true, transferring: false, equal: false, report });
  },
  'sync compare': () => {
    const digests = Array.from({ length: 16 }, (_, i) => (i === 3 ? ([1, 2] as const) : EMPTY_DIGEST));
    const block = { start: 2 ** 36, bits: 36 };
    return layouts.encode(SyncCompare, { round: 7, epoch: 1, db: 0, sequence: 2, blocks: [{ block, digests }] });
  },
  'sync differing': () => layouts.encode(SyncDiffering, { round: 7, db: 0, sequence: 2, children: [8] }),
  'sync page': () =>
    layouts.encode(SyncPage, {
      round: 7,
      epoch: 1,
      db: 0,
      slot,
      fromHash: 0,
      toHash: 0xffff_ffff,
      isOffer: false,
      entries: [{ hash: 9, dot, expiryDot: undefined }],
    }),
  'sync page reply': () =>
    layouts.encode(SyncPageReply, {
      round: 7,
      db: 0,
      slot,
      fromHash: 0,
      nextHash: 0x1_0000_0000,
      wanted: [9],
      records: [{ key, record }],
    }),
};

describe('docs/internals/bus.md', () => {
  it.each(Object.keys(EXAMPLES))('shows the correct bytes of the message %s', name => {
    const { head, body } = EXAMPLES[name]!();
    const hex = Buffer.concat([head, body ?? new Uint8Array(0)]).toString('hex');
    expect(DOCUMENT.includes(hex), hex).toBe(true);
  });
});
