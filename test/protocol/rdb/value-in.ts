import { inspect } from 'node:util';
import { COLLECTION_ENCODINGS, elementsIn } from '../../../src/protocol/rdb/encodings.ts';
import { Payload } from '../../../src/protocol/rdb/payload.ts';
import { RdbInput } from '../../../src/protocol/rdb/rdb-input.ts';
import { isStream, streamParts } from '../../../src/protocol/rdb/streams.ts';

/**
 * The content of a `DUMP` payload as text, independent of Redis's element order and of the node layout of lists and
 * streams. The active times of consumers are left out, because only Redis's payloads have them.
 */
export function valueIn(payload: Buffer): string {
  const { value } = new Payload(payload);
  const encoding = value[0]!;
  const collection = COLLECTION_ENCODINGS[encoding];
  // As in a file, where strings may be longer than in a payload for RESTORE.
  const input = new RdbInput(value.subarray(1), true);
  if (isStream(encoding))
    return [...streamParts(input, encoding)].map(part => inspect({ ...part, activeMs: undefined })).join();
  if (collection === undefined) return input.string().toString('latin1');
  const elements = [...elementsIn(input, collection)].map(element => inspect(element));
  return collection.type === 'list' ? elements.join() : elements.toSorted().join();
}
