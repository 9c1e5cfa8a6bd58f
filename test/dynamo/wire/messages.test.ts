import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ANY_LENGTH } from '../../../src/commands/core/key-operation.ts';
import {
  BatchedReadReply,
  BatchedReadWriter,
  BatchWriter,
  decodeBatchedRead,
  readStored,
  writeStored,
} from '../../../src/dynamo/wire/batch-messages.ts';
import {
  CountedKeys,
  CountKeys,
  emptyCounts,
  Flushed,
  LatestStampReply,
  LatestStampRequest,
  ListedKeys,
  ListKeys,
} from '../../../src/dynamo/wire/key-messages.ts';
import { FallbackRequest, Hinted, HintHandoff, LargeValueNotice } from '../../../src/dynamo/wire/replica-messages.ts';
import {
  ConvergenceReply,
  ConvergenceRequest,
  type KeyedRecord,
  SyncCompare,
  SyncDiffering,
  SyncOpen,
  SyncPage,
  SyncPageReply,
  SyncRoot,
} from '../../../src/dynamo/wire/sync-messages.ts';
import {
  BarrierReply,
  BarrierRequest,
  CollectReply,
  CollectRequest,
} from '../../../src/dynamo/wire/tombstone-messages.ts';
import { MessageType } from '../../../src/engine-host/wire/message-type.ts';
import { slotOf } from '../../../src/protocol/redis/slots.ts';
import { EMPTY_DIGEST } from '../../../src/storage/merkle/contribution.ts';
import { WRITTEN } from '../../../src/storage/operations/outcome.ts';
import { ENTRY_KINDS, type SlotVector } from '../../../src/storage/records/slot-vector.ts';
import { plain } from '../../storage/records/records.ts';
import { SLOW } from '../../support/long.ts';
import {
  ACTORS,
  aKey,
  anId,
  anOperation,
  anOutcome,
  aRecord,
  aStamp,
  aVersion,
  bytes,
  LINK,
  onTheWire,
  optional,
  plainOutcome,
  u8,
  u32,
} from '../wire.ts';

describe('A message is decoded as it was encoded:', () => {
  it('replicate, with any key and any record', async () => {
    await fc.assert(
      fc.property(anId, u32, u8, aKey, aRecord, (id, epoch, db, key, record) => {
        const { out, into } = LINK.replica;
        const { record: arrived, ...rest } = into.decodeReplicate(
          onTheWire(out.encodeReplicate(id, epoch, db, key, record)),
        );
        expect(rest).toEqual({ id, epoch, db, key });
        expect(plain(arrived)).toEqual(plain(LINK.moved(record)));
      }),
    );
  });

  it('replicated', async () => {
    const status = fc.constantFrom('stored' as const, 'behind' as const, 'rebuilding' as const);
    await fc.assert(
      fc.property(fc.record({ id: anId, status, stamp: aStamp }), message => {
        const { out, into } = LINK.replica;
        expect(into.decodeReplicated(onTheWire(out.encodeReplicated(message)))).toEqual(message);
      }),
    );
  });

  it('stored, with any acknowledgements', async () => {
    const writer = new BatchWriter(MessageType.stored);
    await fc.assert(
      fc.property(fc.array(fc.record({ id: anId, stamp: aStamp }), { minLength: 1 }), acks => {
        for (const { id, stamp } of acks) writeStored(writer.next(), id, stamp);
        const input = onTheWire(writer.take());
        for (const ack of acks) expect(readStored(input)).toEqual({ ...ack, status: 'stored' });
        expect(input.remaining).toBe(0);
      }),
    );
  });

  it('batched read, with any keys, and its response', async () => {
    const aRead = fc.record({ key: aKey, version: aVersion.map(({ dot, expiryDot }) => ({ dot, expiryDot })) });
    const positions = fc.uniqueArray(u32, { maxLength: 9 }).map(all => all.toSorted((a, b) => a - b));
    await fc.assert(
      fc.property(
        anId,
        u32,
        u8,
        fc.array(aRead, { minLength: 1, maxLength: 9 }),
        positions,
        (id, epoch, db, keys, others) => {
          const { out, into } = LINK.layouts;
          const writer = new BatchedReadWriter(out.records);
          writer.begin(id, epoch, db);
          for (const { key, version } of keys) writer.add(key, version);
          const moved = keys.map(({ key, version: { dot, expiryDot } }) => ({
            key,
            version: { dot: LINK.movedDot(dot), expiryDot: LINK.movedDot(expiryDot) },
          }));
          expect(decodeBatchedRead(onTheWire(writer.end()), into.records)).toEqual({ id, epoch, db, keys: moved });
          const reply = onTheWire(LINK.layouts.out.encode(BatchedReadReply, { id, others }));
          expect(LINK.layouts.into.decode(BatchedReadReply, reply)).toEqual({ id, others });
        },
      ),
    );
  });

  it('fallback request and hint, with any key and any record, and hinted', async () => {
    await fc.assert(
      fc.property(anId, u32, u8, aKey, aRecord, u32, (id, epoch, db, key, record, replicas) => {
        const { out, into } = LINK.layouts;
        const request = into.decode(
          FallbackRequest,
          onTheWire(out.encode(FallbackRequest, { id, epoch, db, key, record, replicas })),
        );
        const handover = into.decode(HintHandoff, onTheWire(out.encode(HintHandoff, { id, epoch, db, key, record })));
        const expected = plain(LINK.moved(record));
        expect({ ...request, record: plain(request.record) }).toEqual({
          id,
          epoch,
          db,
          key,
          record: expected,
          replicas,
        });
        expect({ ...handover, record: plain(handover.record) }).toEqual({ id, epoch, db, key, record: expected });
        expect(into.decode(Hinted, onTheWire(out.encode(Hinted, id)))).toBe(id);
      }),
    );
  });

  it('every step of collecting tombstones, with any tombstones, and delivery barriers', async () => {
    const anEntry = fc.record({ slot: fc.nat(16_383), hash: u32, version: aVersion });
    const aStep = fc.constantFrom('propose', 'barrier', 'remove');
    const aWatermark = fc.oneof(fc.constant(Number.POSITIVE_INFINITY), fc.nat());
    await fc.assert(
      fc.property(anId, u32, u8, aStep, aWatermark, fc.array(anEntry), (id, epoch, db, step, lowWatermark, drawn) => {
        const { out, into } = LINK.layouts;
        const { movedDot } = LINK;
        const entries = drawn.map(({ slot, hash, version }) => ({ slot, hash, ...version }));
        const expected = entries.map(each => ({
          ...each,
          dot: movedDot(each.dot),
          expiryDot: movedDot(each.expiryDot),
        }));
        const request = { id, epoch, db, step, lowWatermark } as const;
        const decoded = into.decode(CollectRequest, onTheWire(out.encode(CollectRequest, { ...request, entries })));
        expect(decoded).toEqual({ ...request, entries: expected });
        const reply = { id, step, lowWatermark, held: Buffer.from(entries.map(({ hash }) => hash & 1)) } as const;
        expect(into.decode(CollectReply, onTheWire(out.encode(CollectReply, reply)))).toEqual(reply);
        expect(into.decode(BarrierReply, onTheWire(out.encode(BarrierReply, { id, lowWatermark })))).toEqual({
          id,
          lowWatermark,
        });
        const barrier = { id, epoch, upTo: 4096 };
        expect(into.decode(BarrierRequest, onTheWire(out.encode(BarrierRequest, barrier)))).toEqual(barrier);
      }),
    );
  });

  it('read, with the version that the coordinator holds', async () => {
    await fc.assert(
      fc.property(anId, u32, u8, aKey, optional(aVersion), (id, epoch, db, key, known) => {
        const { out, into } = LINK.replica;
        const { movedDot } = LINK;
        const expected = known && { dot: movedDot(known.dot), expiryDot: movedDot(known.expiryDot) };
        const arrived = into.decodeRead(onTheWire(out.encodeRead(id, epoch, db, key, known)));
        expect(arrived).toEqual({ id, epoch, db, key, known: expected });
      }),
    );
  });

  it('read reply', async () => {
    await fc.assert(
      fc.property(
        anId,
        fc.boolean(),
        fc.constantFrom('same', 'absent'),
        optional(aRecord),
        (id, rebuilding, word, record) => {
          const { out, into } = LINK.replica;
          const status = record === undefined ? word : 'record';
          const { record: arrived, ...rest } = into.decodeReadReply(
            onTheWire(out.encodeReadReply({ id, rebuilding, status, record })),
          );
          expect(rest).toEqual({ id, rebuilding, status });
          expect(plain(arrived)).toEqual(record && plain(LINK.moved(record)));
        },
      ),
    );
  });

  it('largeValueNotice', async () => {
    const answers = fc.constantFrom('read' as const, 'forward' as const);
    await fc.assert(
      fc.property(fc.record({ id: anId, answers, bytes: anId }), message => {
        const { out, into } = LINK.layouts;
        expect(into.decode(LargeValueNotice, onTheWire(out.encode(LargeValueNotice, message)))).toEqual(message);
      }),
    );
  });

  it('forward, with every operation', SLOW, async () => {
    await fc.assert(
      fc.property(anId, fc.nat(ACTORS.length - 1), u32, anOperation, (id, actor, epoch, operation) => {
        const { out, into } = LINK.forward;
        const arrived = into.decodeForward(onTheWire(out.encodeForward({ id, actor, epoch, operations: [operation] })));
        expect(arrived).toEqual({ id, actor: LINK.indexThere(actor), epoch, operations: [operation], isLong: false });
      }),
      { numRuns: 300 },
    );
  });

  const anEntry = fc.record({ kind: fc.constantFrom(...ENTRY_KINDS), actor: fc.nat(ACTORS.length - 1), stamp: aStamp });
  const aVector = fc.array(anEntry, { maxLength: 3 });
  const vectorThere = (vector: SlotVector): SlotVector =>
    vector.map(entry => ({ ...entry, actor: LINK.indexThere(entry.actor) }));

  it('forward of a run and its reply, with the vectors of a session', async () => {
    const inRun = fc.array(fc.tuple(anOperation, aVector), { minLength: 1, maxLength: 5 });
    await fc.assert(
      fc.property(inRun, anId, (parts, sentAtMs) => {
        const { out, into } = LINK.forward;
        const operations = parts.map(([operation, session]) => ({ ...operation, db: 1, session }));
        const sent = { id: 7, actor: 0, epoch: 1, operations, sentAtMs, afterStamp: 9 };
        expect(into.decodeForward(onTheWire(out.encodeForward(sent)))).toMatchObject({
          sentAtMs,
          afterStamp: 9,
          operations: operations.map(each => ({ ...each, session: each.session[0] && vectorThere(each.session) })),
        });
        const [outcomes, seen] = [parts.map(() => WRITTEN), parts.map(([, vector]) => vector)];
        const reply = into.decodeReply(onTheWire(out.encodeReply({ id: 7, outcomes }, 0, seen, true)));
        expect(reply.outcomes).toEqual(seen.map(vector => ({ ...WRITTEN, seen: vectorThere(vector) })));
      }),
      { numRuns: 30 },
    );
  });

  it('forward for a session and its reply in the form of release 0.8.0, which has only holdings', async () => {
    await fc.assert(
      fc.property(anOperation, anEntry, aStamp, (operation, { actor, stamp }, afterStamp) => {
        const { out, into } = LINK.forward;
        const session = [{ kind: 'writes', actor, stamp }] as const;
        const holdings = (upTo: number): SlotVector => vectorThere([{ kind: 'holdings', actor, stamp: upTo }]);
        const sent = { id: 7, actor: 0, epoch: 1, operations: [{ ...operation, session }], afterStamp };
        const arrived = into.decodeSessionForward(onTheWire(out.encodeForward(sent)));
        expect([arrived.afterStamp, arrived.operations]).toEqual([
          afterStamp,
          [{ ...operation, session: holdings(afterStamp) }],
        ]);
        const reply = into.decodeSessionReply(onTheWire(out.encodeReply({ id: 7, outcomes: [WRITTEN] }, 0, [session])));
        expect(reply).toEqual({ id: 7, outcomes: [{ ...WRITTEN, seen: holdings(stamp) }] });
      }),
    );
  });

  it('forward reply, with the value only where the sender wants one of its length', async () => {
    await fc.assert(
      fc.property(anId, anOutcome, fc.constantFrom(0, 9, ANY_LENGTH), (id, outcome, maxValueBytes) => {
        const { out, into } = LINK.forward;
        const encoded = out.encodeReply({ id, outcomes: [outcome] }, maxValueBytes);
        if (maxValueBytes < ANY_LENGTH) expect(encoded.head.length).toBeLessThan(300);
        const found = outcome.status === 'read' ? outcome.found : outcome.status === 'written' && outcome.before;
        const wantsValue = !found || found.length <= maxValueBytes;
        const arrived = into.decodeReply(onTheWire(encoded));
        expect(arrived.id).toBe(id);
        expect(plainOutcome(arrived.outcomes[0]!, true)).toEqual(plainOutcome(outcome, wantsValue));
      }),
      { numRuns: 300 },
    );
  });

  it('sync open and sync root', async () => {
    const flags = fc.tuple(fc.boolean(), fc.boolean(), fc.boolean());
    const slots = fc
      .uniqueArray(fc.nat(16_383))
      .map(list => (list.length === 0 ? undefined : Uint16Array.from(list).sort()));
    await fc.assert(
      fc.property(
        anId,
        u32,
        u8,
        u32,
        u32,
        fc.nat(65_535),
        slots,
        flags,
        (round, epoch, db, low, high, owners, offered, [a, b, c]) => {
          const { out, into } = LINK.layouts;
          const open = { round, epoch, db, root: [low, high] as const, owners, offered };
          expect(into.decode(SyncOpen, onTheWire(out.encode(SyncOpen, open)))).toEqual(open);
          const root = { round, db, rebuilding: a, transferring: b, equal: c, report: undefined };
          expect(into.decode(SyncRoot, onTheWire(out.encode(SyncRoot, root)))).toEqual(root);
        },
      ),
    );
  });

  it('sync compare and sync differing', async () => {
    const aDigest = fc.oneof(fc.constant(EMPTY_DIGEST), fc.tuple(u32, u32));
    const digests = fc.array(aDigest, { minLength: 16, maxLength: 16 });
    const aBlock = fc.tuple(fc.nat(11), u32).map(([level, word]) => {
      const bits = 48 - 4 * level;
      return { bits, start: Math.floor((word * 2 ** 16) / 2 ** bits) * 2 ** bits };
    });
    const blocks = fc.array(fc.record({ block: aBlock, digests }), { maxLength: 5 });
    const masks = fc.array(fc.nat(0xffff), { maxLength: 70 });
    await fc.assert(
      fc.property(anId, u32, u8, u32, blocks, masks, (round, epoch, db, sequence, compared, children) => {
        const { out, into } = LINK.layouts;
        const compare = { round, epoch, db, sequence, blocks: compared };
        expect(into.decode(SyncCompare, onTheWire(out.encode(SyncCompare, compare)))).toEqual(compare);
        const differing = { round, db, sequence, children };
        expect(into.decode(SyncDiffering, onTheWire(out.encode(SyncDiffering, differing)))).toEqual(differing);
      }),
    );
  });

  it('convergence request and reply', async () => {
    const slots = fc.array(fc.tuple(fc.nat(16_383), u32, u32, fc.boolean()), { maxLength: 20 });
    await fc.assert(
      fc.property(anId, u32, u8, slots, (id, epoch, db, held) => {
        expect(
          LINK.layouts.into.decode(
            ConvergenceRequest,
            onTheWire(LINK.layouts.out.encode(ConvergenceRequest, { id, epoch, db })),
          ),
        ).toEqual({
          id,
          epoch,
          db,
        });
        const words = new Uint32Array(2 * 16_384);
        const rebuilding = new Uint8Array(16_384);
        for (const [slot, low, high, lacks] of held) {
          words.set([low, high], 2 * slot);
          if (lacks) rebuilding[slot] = 1;
        }
        const arrived = LINK.layouts.into.decode(
          ConvergenceReply,
          onTheWire(LINK.layouts.out.encode(ConvergenceReply, { id, words, rebuilding })),
        );
        expect(arrived.id).toBe(id);
        expect(Buffer.compare(Buffer.from(arrived.words.buffer), Buffer.from(words.buffer))).toBe(0);
        expect(Buffer.compare(arrived.rebuilding, rebuilding)).toBe(0);
      }),
      { numRuns: 50 },
    );
  });

  it('requests for keys and their counts, and the responses', async () => {
    const { out, into } = LINK.layouts;
    const aList = fc.record({ id: anId, epoch: u32, db: u8, from: anId, limit: u32 });
    const aListing = fc
      .record({ id: anId, next: anId, counts: fc.boolean(), placed: fc.array(fc.tuple(aKey, anId)) })
      .map(({ placed, ...rest }) => ({
        ...rest,
        keys: placed.map(([key]) => key),
        positions: placed.map(([, place]) => place),
      }));
    const slots = fc.array(fc.tuple(fc.nat(16_383), fc.integer({ min: 1 }), u32, fc.boolean()), { maxLength: 20 });
    await fc.assert(
      fc.property(aList, aListing, slots, (list, listed, held) => {
        const { id, epoch, db } = list;
        expect(into.decode(ListKeys, onTheWire(out.encode(ListKeys, list)))).toEqual(list);
        expect(into.decode(ListedKeys, onTheWire(out.encode(ListedKeys, listed)))).toEqual(listed);
        expect(into.decode(CountKeys, onTheWire(out.encode(CountKeys, { id, epoch, db })))).toEqual({ id, epoch, db });
        const counted = { id, ...emptyCounts() };
        for (const [slot, word, keys, lacks] of held) {
          counted.digests.set([word, word], 2 * slot);
          counted.keys[slot] = keys;
          if (lacks) counted.incomplete[slot] = 1;
        }
        const arrived = into.decode(CountedKeys, onTheWire(out.encode(CountedKeys, counted)));
        expect(arrived.id).toBe(id);
        for (const field of ['digests', 'keys', 'incomplete'] as const)
          expect(Buffer.compare(Buffer.from(arrived[field].buffer), Buffer.from(counted[field].buffer))).toBe(0);
      }),
      { numRuns: 50 },
    );
  });

  it('requests for the latest timestamp, the responses, and flushes', async () => {
    const { out, into } = LINK.layouts;
    const aRequest = fc.record({ id: anId, epoch: u32, db: u8 });
    const aReply = fc.record({ id: anId, stamp: aStamp, counts: fc.boolean() });
    const aFlush = fc.record({ db: u8, wantsAnswer: fc.boolean(), version: aVersion });
    await fc.assert(
      fc.property(aRequest, aReply, aFlush, (request, reply, { version, ...rest }) => {
        expect(into.decode(LatestStampRequest, onTheWire(out.encode(LatestStampRequest, request)))).toEqual(request);
        expect(into.decode(LatestStampReply, onTheWire(out.encode(LatestStampReply, reply)))).toEqual(reply);
        const arrived = into.decode(Flushed, onTheWire(out.encode(Flushed, { ...rest, flush: version.dot })));
        expect(arrived).toEqual({ ...rest, flush: LINK.movedDot(version.dot) });
      }),
    );
  });

  it('sync page', async () => {
    const entry = fc.tuple(u32, aVersion).map(([hash, version]) => ({ hash, ...version }));
    await fc.assert(
      fc.property(anId, u32, u8, fc.nat(16_383), u32, fc.array(entry), (round, epoch, db, slot, hash, entries) => {
        const { out, into } = LINK.layouts;
        const { movedDot } = LINK;
        const isOffer = epoch % 2 === 0;
        const page = { round, epoch, db, slot, fromHash: hash, toHash: 0xffff_ffff, isOffer, entries };
        const moved = entries.map(each => ({
          hash: each.hash,
          dot: movedDot(each.dot),
          expiryDot: movedDot(each.expiryDot),
        }));
        expect(into.decode(SyncPage, onTheWire(out.encode(SyncPage, page)))).toEqual({ ...page, entries: moved });
      }),
    );
  });

  it('sync page reply, with any number of records of one slot, the last one perhaps large', async () => {
    const key = bytes({ maxLength: 10 }).map(rest => Buffer.concat([Buffer.from('{tag}'), rest]));
    const keyed: fc.Arbitrary<KeyedRecord> = fc.record({ key, record: aRecord });
    const slot = slotOf(Buffer.from('{tag}'));
    const sizes = fc.array(keyed, { maxLength: 6 });
    await fc.assert(
      fc.property(anId, u8, fc.nat(1000), fc.array(u32), sizes, (round, db, fromHash, wanted, records) => {
        const { out, into } = LINK.layouts;
        const reply = { round, db, slot, fromHash, nextHash: 2 ** 32, wanted };
        const arrived = into.decode(SyncPageReply, onTheWire(out.encode(SyncPageReply, { ...reply, records })));
        expect({ ...arrived, records: [] }).toEqual({ ...reply, records: [] });
        const view = ({ key: each, record }: KeyedRecord) => [Buffer.from(each).toString('latin1'), plain(record)];
        expect(arrived.records.map(view)).toEqual(
          records.map(each => view({ ...each, record: LINK.moved(each.record) })),
        );
      }),
    );
  });
});
