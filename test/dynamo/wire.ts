import * as fc from 'fast-check';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import { MAX_STAMP } from '../../src/cluster/clocks/hybrid-clock.ts';
import type { KeyOperation } from '../../src/commands/core/key-operation.ts';
import { type Declined, ForwardMessages } from '../../src/dynamo/wire/forward-messages.ts';
import { LayoutCodec } from '../../src/dynamo/wire/layout.ts';
import { ReplicaMessages } from '../../src/dynamo/wire/replica-messages.ts';
import { BODY_THRESHOLD_BYTES, type Encoded } from '../../src/engine-host/wire/message-type.ts';
import { RecordCodec } from '../../src/engine-host/wire/record-codec.ts';
import { ByteReader } from '../../src/lib/byte-reader.ts';
import { slotOf } from '../../src/protocol/redis/slots.ts';
import { bytesOf, DetachedValue } from '../../src/storage/operations/detached-value.ts';
import type { Mutation } from '../../src/storage/operations/mutation.ts';
import type { LiveValue, Outcome } from '../../src/storage/operations/outcome.ts';
import { NEVER, type StoredRecord } from '../../src/storage/records/record.ts';

export const ACTORS = ['n1.00c0ffee00c0ffee', 'n2.ffffffffffffffff', 'närrisch.0', `long-${'x'.repeat(200)}`];

/** Encoders and decoders for both ends of a link. The ends assign different indexes to actors. */
function ends() {
  const [here, there] = [new Actors(), new Actors()];
  for (const name of ACTORS) here.intern(name);
  for (const name of ['someone.else', ...ACTORS.toReversed()]) there.intern(name);
  const [out, into] = [new RecordCodec(here), new RecordCodec(there)];
  const indexThere = (actor: number) => there.intern(here.nameOf(actor));
  return {
    replica: { out: new ReplicaMessages(out), into: new ReplicaMessages(into) },
    forward: { out: new ForwardMessages(out), into: new ForwardMessages(into) },
    layouts: { out: new LayoutCodec(out), into: new LayoutCodec(into) },
    indexThere,
    /** The record with the actor indexes of the other end. */
    moved(record: StoredRecord): StoredRecord {
      const dot = { ...record.dot, actor: indexThere(record.dot.actor) };
      const { expiry } = record;
      return {
        dot,
        value: record.value,
        vector: new Map([...record.vector].map(([actor, stamp]) => [indexThere(actor), stamp])),
        expiry: expiry && { atMs: expiry.atMs, dot: { ...expiry.dot, actor: indexThere(expiry.dot.actor) } },
      };
    },
    movedDot: <D extends { actor: number; stamp: number } | undefined>(dot: D): D =>
      dot && { ...dot, actor: indexThere(dot.actor) },
  };
}

export const LINK = ends();

/** The message as it arrives: head and body joined, after the type byte. */
export function onTheWire({ head, body }: Encoded): ByteReader {
  const reader = new ByteReader();
  reader.open(Buffer.concat(body === undefined ? [head] : [head, body]), 1);
  return reader;
}

export const bytes = (options: fc.IntArrayConstraints) => fc.uint8Array(options).map(array => Buffer.from(array));
const aCount = fc.oneof(
  fc.constantFrom(...(['quorum', 'all', 'local-one', 'local-quorum'] as const)),
  fc.integer({ min: 1, max: 252 }),
);
export const aKey = bytes({ maxLength: 40 });
const largeBody = fc
  .integer({ min: BODY_THRESHOLD_BYTES - 2, max: BODY_THRESHOLD_BYTES + 2 })
  .map(n => Buffer.alloc(n, n));
const aValue = fc.oneof({ weight: 9, arbitrary: bytes({ maxLength: 60 }) }, { weight: 1, arbitrary: largeBody });
export const anId = fc.nat({ max: Number.MAX_SAFE_INTEGER });
export const aStamp = fc.integer({ min: 1, max: MAX_STAMP });
const aDot = fc.record({ actor: fc.nat(ACTORS.length - 1), stamp: aStamp });
const anExpiryTime = fc.oneof(fc.constant(NEVER), fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }));
export const u32 = fc.nat(0xffff_ffff);
export const u8 = fc.nat(255);
export const optional = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined });

export const aRecord: fc.Arbitrary<StoredRecord> = fc
  .record({
    dot: aDot,
    value: optional(aValue),
    vector: fc.array(fc.tuple(fc.nat(ACTORS.length - 1), aStamp), { maxLength: 8 }),
    expiry: optional(fc.record({ dot: optional(aDot), atMs: anExpiryTime })),
  })
  .map(({ dot, value, vector, expiry }) => ({
    dot,
    value,
    vector: new Map(vector),
    expiry: expiry && { dot: expiry.dot ?? dot, atMs: expiry.atMs },
  }));

export const aVersion = fc.record({ dot: aDot, expiryDot: optional(aDot) });

const aMutation: fc.Arbitrary<Mutation> = fc.oneof(
  fc.record({
    kind: fc.constant('set' as const),
    value: aValue,
    expiry: fc.oneof(fc.constant('keep' as const), anExpiryTime),
    condition: fc.constantFrom('always', 'absent', 'present'),
    returnBefore: fc.boolean(),
    isAbsolute: fc.constant(false),
    isAdmitted: fc.constant(false),
  }),
  fc.record({ kind: fc.constant('delete' as const), returnBefore: fc.boolean() }),
  fc.record({
    kind: fc.constant('expire' as const),
    atMs: anExpiryTime,
    condition: fc.constantFrom('always', 'not-expiring', 'expiring', 'later', 'sooner', 'expiring-sooner'),
    returnBefore: fc.boolean(),
    isAbsolute: fc.constant(false),
  }),
);

export const anOperation: fc.Arbitrary<KeyOperation> = fc.oneof(
  fc
    .record({ kind: fc.constant('read' as const), db: u8, key: aKey, need: aCount, maxValueBytes: u32 })
    .map(fields => ({ ...fields, slot: slotOf(fields.key) })),
  fc
    .record({
      kind: fc.constant('write' as const),
      db: u8,
      key: aKey,
      need: aCount,
      readNeed: aCount,
      mutation: aMutation,
    })
    .map(fields => ({ ...fields, slot: slotOf(fields.key) })),
);

const aFound: fc.Arbitrary<LiveValue | undefined> = optional(
  fc
    .record({ value: aValue, expiryAtMs: anExpiryTime })
    .map(({ value, expiryAtMs }) => new DetachedValue(value.length, expiryAtMs, value)),
);
export const anOutcome: fc.Arbitrary<Outcome | Declined> = fc.oneof(
  aFound.map(found => ({ status: 'read' as const, found })),
  fc.tuple(fc.boolean(), aFound).map(([applied, before]) => ({ status: 'written' as const, applied, before })),
  fc.string({ maxLength: 50 }).map(reason => ({ status: 'unavailable' as const, reason })),
  fc.string({ maxLength: 50 }).map(error => ({ status: 'refused' as const, error })),
  fc.string({ maxLength: 50 }).map(reason => ({ status: 'declined' as const, reason })),
);

const plainFound = (found: LiveValue | undefined, withValue: boolean) =>
  found && [found.length, found.expiryAtMs, withValue ? Buffer.from(bytesOf(found)).toString('latin1') : ''];

export function plainOutcome(outcome: Outcome | Declined, withValue: boolean) {
  if (outcome.status === 'read') return ['read', plainFound(outcome.found, withValue)];
  if (outcome.status === 'written') return ['written', outcome.applied, plainFound(outcome.before, withValue)];
  return outcome;
}
