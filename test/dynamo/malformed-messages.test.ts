import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { MAX_STAMP } from '../../src/cluster/clocks/hybrid-clock.ts';
import { ANY_LENGTH, type KeyOperation, transactionOf } from '../../src/commands/core/key-operation.ts';
import {
  BatchedReadReply,
  BatchedReadWriter,
  BatchWriter,
  decodeBatchedRead,
  decodeBatchedWrites,
  readStored,
  writeStored,
} from '../../src/dynamo/wire/batch-messages.ts';
import { CompareFields, DifferingFields } from '../../src/dynamo/wire/field-messages.ts';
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
import { ROOT_BLOCK } from '../../src/dynamo/wire/merkle-tree.ts';
import {
  FallbackRequest,
  Hinted,
  HintHandoff,
  LargeValueNotice,
  ReplicaMessages,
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
import { MessageType } from '../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../src/engine-host/wire/record-codec.ts';
import { ByteReader, MalformedMessageError } from '../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../src/lib/byte-writer.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { DetachedValue } from '../../src/storage/operations/detached-value.ts';
import { NEVER, type StoredRecord } from '../../src/storage/records/record.ts';
import { LINK, u8 } from './wire.ts';

type Decode = (input: ByteReader) => unknown;
const { replica, forward, layouts } = LINK;
const DECODERS: readonly (readonly [string, Decode])[] = [
  ['replicate', input => replica.into.decodeReplicate(input)],
  ['replicated', input => replica.into.decodeReplicated(input)],
  ['read', input => replica.into.decodeRead(input)],
  ['read reply', input => replica.into.decodeReadReply(input)],
  ['batched read', input => decodeBatchedRead(input, layouts.into.records)],
  ['batched reply', input => layouts.into.decode(BatchedReadReply, input)],
  ['batched writes', decodeBatchedWrites],
  ['stored', readStored],
  ['forward', input => forward.into.decodeForward(input)],
  ['forward reply', input => forward.into.decodeReply(input)],
  ['sync open', input => layouts.into.decode(SyncOpen, input)],
  ['sync root', input => layouts.into.decode(SyncRoot, input)],
  ['sync page', input => layouts.into.decode(SyncPage, input)],
  ['sync page reply', input => layouts.into.decode(SyncPageReply, input)],
  ['largeValueNotice', input => layouts.into.decode(LargeValueNotice, input)],
  ['convergence', input => layouts.into.decode(ConvergenceRequest, input)],
  ['convergenceReply', input => layouts.into.decode(ConvergenceReply, input)],
  ['sync compare', input => layouts.into.decode(SyncCompare, input)],
  ['sync differing', input => layouts.into.decode(SyncDiffering, input)],
  ['fallback', input => layouts.into.decode(FallbackRequest, input)],
  ['hint', input => layouts.into.decode(HintHandoff, input)],
  ['hinted', input => layouts.into.decode(Hinted, input)],
  ['barrier', input => layouts.into.decode(BarrierRequest, input)],
  ['barrierReply', input => layouts.into.decode(BarrierReply, input)],
  ['collect', input => layouts.into.decode(CollectRequest, input)],
  ['collect reply', input => layouts.into.decode(CollectReply, input)],
  ['collected', input => layouts.into.decode(Collected, input)],
  ['listKeys', input => layouts.into.decode(ListKeys, input)],
  ['listedKeys', input => layouts.into.decode(ListedKeys, input)],
  ['countKeys', input => layouts.into.decode(CountKeys, input)],
  ['countedKeys', input => layouts.into.decode(CountedKeys, input)],
  ['latestStamp', input => layouts.into.decode(LatestStampRequest, input)],
  ['latestStampReply', input => layouts.into.decode(LatestStampReply, input)],
  ['flushed', input => layouts.into.decode(Flushed, input)],
  ['forward of a call', input => forward.into.decodeForward(input)],
  ['compare fields', input => layouts.into.decode(CompareFields, input)],
  ['differing fields', input => layouts.into.decode(DifferingFields, input)],
  ['vector query', input => layouts.into.decode(VectorQuery, input)],
  ['vector reply', input => layouts.into.decode(VectorReply, input)],
];

/** The decoded message or its MalformedMessageError. Any other error is thrown. */
function attempt(decode: Decode, message: Buffer): 'decoded' | 'refused' {
  const reader = new ByteReader();
  reader.open(message, 1);
  try {
    decode(reader);
    return 'decoded';
  } catch (error) {
    if (!(error instanceof MalformedMessageError)) throw error;
    return 'refused';
  }
}

const RECORD: StoredRecord = {
  dot: { actor: 0, stamp: 2 ** 50 },
  value: undefined,
  vector: new Map([[1, 7]]),
  expiry: { atMs: 99, dot: { actor: 2, stamp: 2 ** 50 + 1 } },
};
const KEY = Buffer.from('key');
const countsOf = (slot: number) => {
  const counted = { id: 1, ...emptyCounts() };
  counted.digests.set([1, 2], 2 * slot);
  counted.keys[slot] = 3;
  counted.incomplete[slot] = 1;
  return counted;
};
const ENTRY = { slot: 5, hash: 9, dot: RECORD.dot, expiryDot: RECORD.expiry!.dot };
const VERSION = { dot: RECORD.dot, expiryDot: RECORD.expiry!.dot };
const samples = (): readonly Buffer[] => {
  const slot = slotOf(KEY);
  const page = { round: 1, db: 1, slot, fromHash: 0 };
  const set: KeyOperation = {
    kind: 'write',
    db: 1,
    slot,
    key: KEY,
    need: 2,
    readNeed: 2,
    mutation: { kind: 'expire', atMs: 5, condition: 'later' },
  };
  const vector = [{ kind: 'writes', ...RECORD.dot }] as const;
  const copies = [
    () => replica.out.encodeReplicate(1, 1, 1, KEY, RECORD),
    () => replica.out.encodeReplicated({ id: 1, status: 'stored', stamp: 7 }),
    () => replica.out.encodeRead(1, 1, 1, KEY, VERSION),
    () => replica.out.encodeReadReply({ id: 1, rebuilding: true, status: 'record', record: RECORD }),
    () => {
      const writer = new BatchedReadWriter(layouts.out.records);
      writer.begin(1, 1, 1);
      writer.add(KEY, VERSION);
      return writer.end();
    },
    () => layouts.out.encode(BatchedReadReply, { id: 1, others: [3] }),
    () => {
      const writer = new BatchWriter(MessageType.batchedWrites);
      writer.next().bytes(replica.out.encodeReplicate(1, 1, 1, KEY, RECORD).head);
      return writer.take();
    },
    () => {
      const writer = new BatchWriter(MessageType.stored);
      writeStored(writer.next(), 1, 4096);
      return writer.take();
    },
    () => forward.out.encodeForward({ id: 1, actor: 0, epoch: 1, operations: [set] }),
    () => forward.out.encodeReply({ id: 1, outcomes: [{ status: 'unavailable', reason: 'none' }] }, ANY_LENGTH),
    () =>
      layouts.out.encode(SyncOpen, {
        round: 1,
        epoch: 1,
        db: 1,
        root: [1, 2],
        owners: 3,
        offered: Uint16Array.of(1, 2),
      }),
    () =>
      layouts.out.encode(SyncRoot, {
        round: 1,
        db: 1,
        rebuilding: true,
        transferring: true,
        equal: false,
        report: undefined,
      }),
    () =>
      layouts.out.encode(SyncPage, {
        ...page,
        epoch: 1,
        toHash: 9,
        isOffer: false,
        entries: [{ hash: 1, ...VERSION }],
      }),
    () =>
      layouts.out.encode(SyncPageReply, { ...page, nextHash: 9, wanted: [1], records: [{ key: KEY, record: RECORD }] }),
    () => layouts.out.encode(LargeValueNotice, { id: 1, answers: 'forward', bytes: 5 }),
    () => layouts.out.encode(ConvergenceRequest, { id: 1, epoch: 1, db: 1 }),
    () => {
      const words = new Uint32Array(2 * 16_384).fill(7, 10, 14);
      return layouts.out.encode(ConvergenceReply, { id: 1, words, rebuilding: new Uint8Array(16_384).fill(1, 3, 5) });
    },
    () =>
      layouts.out.encode(SyncCompare, {
        round: 1,
        epoch: 1,
        db: 1,
        sequence: 1,
        blocks: [{ block: ROOT_BLOCK, digests: [[1, 2]] }],
      }),
    () => layouts.out.encode(SyncDiffering, { round: 1, db: 1, sequence: 1, children: [3] }),
    () => layouts.out.encode(FallbackRequest, { id: 1, epoch: 1, db: 1, key: KEY, record: RECORD, replicas: 6 }),
    () => layouts.out.encode(HintHandoff, { id: 1, epoch: 1, db: 1, key: KEY, record: RECORD }),
    () => layouts.out.encode(Hinted, 1),
    () => layouts.out.encode(BarrierRequest, { id: 1, epoch: 1, upTo: 7 }),
    () => layouts.out.encode(BarrierReply, { id: 1, lowWatermark: 7 }),
    () =>
      layouts.out.encode(CollectRequest, {
        id: 1,
        epoch: 1,
        db: 1,
        step: 'propose',
        lowWatermark: 7,
        entries: [ENTRY],
      }),
    () => layouts.out.encode(CollectReply, { id: 1, step: 'barrier', lowWatermark: 7, held: new Uint8Array(0) }),
    () => layouts.out.encode(Collected, { epoch: 1, db: 1, entry: ENTRY }),
    () => layouts.out.encode(ListKeys, { id: 1, epoch: 1, db: 1, from: 7, limit: 9 }),
    () => layouts.out.encode(ListedKeys, { id: 1, next: 7, counts: true, keys: [KEY, KEY], positions: [5, 6] }),
    () => layouts.out.encode(CountKeys, { id: 1, epoch: 1, db: 1 }),
    () => layouts.out.encode(CountedKeys, countsOf(5)),
    () => layouts.out.encode(LatestStampRequest, { id: 1, epoch: 1, db: 1 }),
    () => layouts.out.encode(LatestStampReply, { id: 1, stamp: 7, counts: true }),
    () => layouts.out.encode(Flushed, { db: 1, wantsAnswer: true, flush: RECORD.dot }),
    () =>
      forward.out.encodeForward({
        id: 1,
        actor: 0,
        epoch: 1,
        operations: [transactionOf({ command: undefined, args: [KEY, KEY] }, 3, { ...set, key: KEY })],
      }),
    () => layouts.out.encode(CompareFields, { id: 1, epoch: 1, db: 1, key: KEY, digests: [[1, 2]] }),
    () => layouts.out.encode(DifferingFields, { id: 1, buckets: [3], fields: [{ name: KEY, digest: [1, 2] }] }),
    () => layouts.out.encode(VectorQuery, { id: 1, db: 1, purpose: 'proof', slots: [{ slot, vector }] }),
    () =>
      layouts.out.encode(VectorReply, {
        id: 1,
        holder: RECORD.dot,
        slots: [{ missing: vector, mayBeLost: true, state: 'empty' }],
      }),
  ];
  return copies.map(encode => Buffer.from(encode().head));
};
const SAMPLES = samples();

function messageOf(name: string): { readonly decode: Decode; readonly sample: Buffer } {
  const at = DECODERS.findIndex(([each]) => each === name);
  return { decode: DECODERS[at]![1], sample: SAMPLES[at]! };
}

/** A copy of the message with another number in place of the first one that has this value. */
function forged(message: Buffer, type: 'u16' | 'f64', value: number, by: number): Buffer {
  const [before, after] = [value, by].map(number => {
    const out = new ByteWriter();
    out[type](number);
    return out.view();
  });
  const copy = Buffer.from(message);
  copy.set(after!, message.indexOf(before!));
  return copy;
}

describe('Bytes that no encoder has written', () => {
  it.each(DECODERS)('are decoded or rejected as malformed, without any other error: %s', async (name, decode) => {
    const { sample } = messageOf(name);
    const garbage = fc.uint8Array({ maxLength: 200 }).map(array => Buffer.from(array));
    const flips = fc.array(fc.tuple(fc.nat(sample.length - 1), u8), { minLength: 1, maxLength: 3 });
    const damaged = flips.map(list => {
      const copy = Buffer.from(sample);
      for (const [at, byte] of list) copy[at] = byte;
      return copy;
    });
    await fc.assert(
      fc.property(fc.oneof(garbage, damaged), message => {
        attempt(decode, message);
      }),
      { numRuns: 2000 },
    );
  });

  it.each(DECODERS)('are rejected if they end too early: %s', (name, decode) => {
    const { sample } = messageOf(name);
    expect(attempt(decode, sample)).toBe('decoded');
    for (let length = 1; length < sample.length; length++) {
      expect([length, attempt(decode, sample.subarray(0, length))]).toEqual([length, 'refused']);
    }
  });

  it('are rejected if they continue after the last run of a convergence reply', () => {
    const { decode, sample } = messageOf('convergenceReply');
    expect(attempt(decode, Buffer.concat([sample, Buffer.of(0)]))).toBe('refused');
  });

  it('are rejected before memory is allocated if they announce more entries than they can hold', () => {
    const page = Buffer.from(messageOf('sync page').sample);
    page.writeUInt32BE(0xffff_ffff, 1 + 8 + 1 + 4 + 2 + 4 + 4);
    expect(attempt(input => layouts.into.decode(SyncPage, input), page)).toBe('refused');
    const reply = Buffer.from(messageOf('sync page reply').sample);
    reply.writeUInt32BE(0xffff_ffff, 1 + 8 + 1 + 2 + 4 + 8);
    expect(attempt(input => layouts.into.decode(SyncPageReply, input), reply)).toBe('refused');
  });

  it.each([Number.NaN, Number.POSITIVE_INFINITY, -1, 0.5, 2 ** 53])(
    'contain no valid number, timestamp or length: %d',
    number => {
      const at = (name: string, offset: number) => {
        const { decode, sample } = messageOf(name);
        const copy = Buffer.from(sample);
        copy.writeDoubleBE(number, offset < 0 ? sample.length + offset : offset);
        return attempt(decode, copy);
      };
      for (const [name] of DECODERS) {
        if (name !== 'collected' && name !== 'flushed') expect([name, at(name, 1)]).toEqual([name, 'refused']);
      }
      expect(at('replicated', -8)).toBe('refused');
      expect(at('forward', -8)).toBe('refused');
      const found = new DetachedValue(3, NEVER, KEY);
      for (const offset of [1 + 8 + 1 + 1, 1 + 8 + 1 + 1 + 8]) {
        const copy = Buffer.from(
          forward.out.encodeReply({ id: 1, outcomes: [{ status: 'read', found }] }, ANY_LENGTH).head,
        );
        copy.writeDoubleBE(number, offset);
        expect(attempt(input => forward.into.decodeReply(input), copy)).toBe('refused');
      }
    },
  );

  it('contain no valid timestamp above the maximum, which no clock could exceed', () => {
    const replicated = (stamp: number) =>
      attempt(
        input => replica.into.decodeReplicated(input),
        Buffer.from(replica.out.encodeReplicated({ id: 1, status: 'stored', stamp }).head),
      );
    expect([replicated(MAX_STAMP), replicated(MAX_STAMP + 1)]).toEqual(['decoded', 'refused']);
  });

  it('contain no valid status, outcome or condition with an unknown code', () => {
    const at = (name: string, offset: number) => {
      const { decode, sample } = messageOf(name);
      const copy = Buffer.from(sample);
      copy[offset < 0 ? sample.length + offset : offset] = 200;
      return attempt(decode, copy);
    };
    expect(at('replicated', 9)).toBe('refused');
    expect(at('read reply', 10)).toBe('refused');
    expect(at('forward reply', 9)).toBe('refused');
    expect(at('forward', -9)).toBe('refused');
  });

  it('contain no valid actor with an empty name or one that is not UTF-8', () => {
    const replicated = (name: Buffer) => {
      const head = messageOf('replicate').sample.subarray(0, 1 + 8 + 4 + 1 + 4 + KEY.length);
      const record = Buffer.concat([Buffer.of(1, name.length), name, Buffer.alloc(8)]);
      return attempt(
        input => new ReplicaMessages(new RecordCodec(new Actors())).decodeReplicate(input),
        Buffer.concat([head, record]),
      );
    };
    expect(replicated(Buffer.from('n1.0'))).toBe('decoded');
    expect(replicated(Buffer.alloc(0))).toBe('refused');
    expect(replicated(Buffer.of(0xff, 0xfe))).toBe('refused');
  });

  it('contain no valid run of slots that is empty, overlaps another or ends after the last slot', () => {
    const rebuildingRuns = (...runs: number[][]) => {
      const words = [0, runs.length, ...runs.flat()];
      const message = Buffer.alloc(9 + 2 * words.length);
      words.forEach((word, i) => {
        message.writeUInt16BE(word, 9 + 2 * i);
      });
      return attempt(input => layouts.into.decode(ConvergenceReply, input), message);
    };
    expect(rebuildingRuns([0, 5], [5, 16_379])).toBe('decoded');
    for (const run of [
      [5, 0],
      [4, 1],
      [16_383, 2],
    ])
      expect(rebuildingRuns([0, 5], run)).toBe('refused');
  });

  it('contain no valid slot above 16,383, and no version with more than two dots', () => {
    const page = { round: 1, epoch: 1, db: 1, slot: 16_383, fromHash: 0, toHash: 9, isOffer: false, entries: [ENTRY] };
    const asked = (changes: object) => Buffer.from(layouts.out.encode(SyncPage, { ...page, ...changes }).head);
    const decode = (message: Buffer) => attempt(input => layouts.into.decode(SyncPage, input), message);
    expect(() => asked({ slot: 16_384 })).toThrow('Cannot write');
    expect([decode(asked({})), decode(forged(asked({}), 'u16', 16_383, 16_384))]).toEqual(['decoded', 'refused']);
    for (const count of [0, 3]) {
      const message = asked({});
      const empty = asked({ entries: [] }).length;
      message[empty + 4] = count;
      expect(decode(message)).toBe('refused');
    }
  });

  it('contain no valid page with a key of another slot, and none that continues where it began', () => {
    const page = { round: 1, db: 1, slot: slotOf(KEY), fromHash: 5, nextHash: 9, wanted: [] };
    const reply = (changes: object) =>
      Buffer.from(
        layouts.out.encode(SyncPageReply, { ...page, records: [{ key: KEY, record: RECORD }], ...changes }).head,
      );
    const decode = (message: Buffer) => attempt(input => layouts.into.decode(SyncPageReply, input), message);
    expect(decode(reply({}))).toBe('decoded');
    for (const [field, type, value] of [
      ['slot', 'u16', page.slot + 1],
      ['nextHash', 'f64', 5],
      ['nextHash', 'f64', 2 ** 32 + 1],
    ] as const) {
      expect(() => reply({ [field]: value })).toThrow('Cannot write');
      expect(decode(forged(reply({}), type, page[field], value))).toBe('refused');
    }
  });
});
