import type { Selection, StrongRequest } from '../../../engine-host/strong-request.ts';
import { INTERNAL_INDEX } from '../../../types/dataset/databases.ts';

/** A request that the keyspace issues itself. `complete` gets the reply in RESP2 by default. */
export function internalRequest(
  kind: 'read' | 'write',
  dbIndex: number,
  args: readonly Buffer[],
  complete: (reply: Buffer) => void = () => {},
): StrongRequest {
  const isRead = kind === 'read';
  const count = dbIndex === INTERNAL_INDEX ? 1 : dbIndex + 1;
  const selection: Selection | undefined = dbIndex === 0 ? undefined : { dbIndex, count };
  return {
    protocol: 2,
    isRead,
    commands: [args],
    watched: undefined,
    selection,
    mayGrow: false,
    complete,
  };
}

/** `remove-expired key…`: an internal command that deletes the keys if they have expired. */
export const REMOVE_EXPIRED = 'remove-expired';

/** `remove-expired-fields key…`: an internal command that deletes expired hash fields. From log version 3 on. */
export const REMOVE_EXPIRED_FIELDS = 'remove-expired-fields';

/** `evict version key…`: an internal command that deletes the keys, unless they have changed since that version. */
export const EVICT = 'evict';

/** An internal command that counts the keys of all databases. From log version 3 on. */
export const COUNT_ALL = 'count-all';

/** `record-index-bytes count`: an internal command that sets `ShardState.indexBytes`. From log version 5 on. */
export const RECORD_INDEX_BYTES = 'record-index-bytes';

/** An internal command that stores keys of an RDB file (`load-keys.ts`). From log version 6 on. */
export const LOAD_KEYS = 'load-keys';
