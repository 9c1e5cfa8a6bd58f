import { bisect } from '../../lib/bisect.ts';
import { type Hash, isExpiring } from '../../types/collections/interfaces.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';

/** The number of fields that have not expired. */
export function liveSize(hash: Hash): number {
  return isExpiring(hash) ? hash.size - hash.expiredCount : hash.size;
}

/** A hash whose size and positions leave out expired fields. */
export type LiveFields = Pick<Hash, 'size' | 'visit'>;

/** Calls back, possibly in a later time slice. The work is proportional to the number of expired fields. */
export function withLiveFields(keys: DatasetKeys, hash: Hash, use: (live: LiveFields) => void): void {
  const size = liveSize(hash);
  if (!isExpiring(hash) || size === hash.size) return use(hash);
  const expired = new Uint32Array(hash.size - size);
  const visit: Hash['visit'] = (from, count, each) => {
    const [start, end] = [positionOf(from, expired), positionOf(from + count - 1, expired) + 1];
    hash.visit(start, end - start, each);
  };
  keys.inSlices(
    expired.length,
    (from, to) => expired.set(hash.expiredPositions(from, to - from), from),
    () => {
      expired.sort();
      use({ size, visit });
    },
  );
}

/** The position of the live field with this index. `expired[i] - i` live fields precede the i-th expired one. */
function positionOf(index: number, expired: Uint32Array): number {
  return index + bisect(expired.length, i => expired[i]! - i > index);
}
