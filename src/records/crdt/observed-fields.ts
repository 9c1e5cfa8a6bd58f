/**
 * A deletion that is written later than it was decided, as after the copy of a `RENAME` across slots. It names the
 * versions that it has observed, and so has the effect that it would have had on a node which knew nothing newer:
 *
 *     copied   since then    left
 *     100      nothing       nothing
 *     100      HINCRBY 3     3
 *     100      HSET 7        7
 */
import type { Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { afterFlush, withDeletionOf } from '../../storage/records/counter-writes.ts';
import { DELETED, dotsOf, type StoredRecord } from '../../storage/records/record.ts';
import { stampOf } from '../../storage/records/versions.ts';
import { idOfName } from './field-names.ts';
import type { FieldRecords, KeyState } from './field-records.ts';
import type { RecordChange } from './record-changes.ts';

/** `DUMP key VERSIONS`, which clients cannot send, replies with `observedFieldsOf` the key. */
export const VERSIONS = Buffer.from('versions');

/** For each field that has not expired: the `idOfName` of its name, and its record without the value. */
export function observedFieldsOf(records: FieldRecords, { key, stats, visible }: KeyState): Buffer {
  // The key may be too long to have fields.
  if (stats === undefined) return NO_BYTES;
  const [out, codec] = [new ByteWriter(), new RecordCodec(records.store.actors)];
  for (const { name } of records.unexpiredOf(key, visible.cutoffMs)) {
    out.bytes(Buffer.from(idOfName(name), 'latin1'));
    codec.writeVersion(out, records.recordOf(key, name)!);
    out.bytes(NO_BYTES);
  }
  return out.view();
}

/** The deletions of these fields, as far as `observedFieldsOf` has listed them. */
export function observedDeletions(
  records: FieldRecords,
  key: Buffer,
  names: Iterable<Buffer>,
  encoded: Buffer,
): readonly RecordChange[] {
  const [input, codec] = [new ByteReader(), new RecordCodec(records.store.actors)];
  const versions = new Map<string, StoredRecord>();
  input.open(encoded);
  while (input.remaining > 0) versions.set(input.bytes().toString('latin1'), codec.readPrefixed(input));
  return [...names].flatMap(name => {
    const observed = versions.get(idOfName(name));
    return (observed && observedDeletion(records, key, name, observed)?.change) ?? [];
  });
}

/** The deletion of one version, and the record that it would leave. Undefined if that version is overwritten or flushed. */
export function observedDeletion(
  records: FieldRecords,
  key: Buffer,
  name: Buffer,
  observed: StoredRecord,
): { readonly change: RecordChange; readonly left: StoredRecord } | undefined {
  const { actors, flushedUpTo } = records.store;
  const held = records.recordOf(key, name);
  if (held === undefined || lastStampOf(held) < lastStampOf(observed)) return undefined;
  if (afterFlush(actors, observed, flushedUpTo) !== observed) return undefined;
  const dot = { actor: held.dot.actor, stamp: lastStampOf(held) + 1 };
  const left = withDeletionOf(actors, held, observed, dot);
  if (stampOf(left) !== dot.stamp) return undefined;
  const mutation = { kind: 'expire', atMs: DELETED, condition: 'always', observed } as const;
  return { change: { key: fieldKeyOf(key, name), mutation }, left };
}

/** Unlike `stampOf`, it includes a deletion that a concurrent increment has survived. */
function lastStampOf(record: StoredRecord): Stamp {
  return Math.max(...dotsOf(record).map(({ stamp }) => stamp));
}
