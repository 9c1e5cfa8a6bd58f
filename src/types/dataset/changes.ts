import type { RecordRef } from '../../storage/record-store.ts';
import type { CrdtType, ValueType } from '../../storage/records/value-type.ts';
import type { Origin } from '../collections/interfaces.ts';

/** A field of a hash, or a member of a set or sorted set, that a command sets or removes. */
export interface ElementChange {
  readonly key: Buffer;
  readonly type: CrdtType;
  readonly element: Uint8Array;
  /** A field's value, a score, or empty for a set member. Undefined for a removal, even of a missing element. */
  readonly value: Uint8Array | number | undefined;
  readonly origin: Origin | undefined;
}

/**
 * The one way to observe a `Dataset`. Snapshots, blocked clients, client tracking, change feeds and CRDT collections
 * are all listeners. Calls are synchronous, and a listener must not modify the dataset or look up its keys.
 */
export interface ChangeListener {
  /** Whether the listener is reading the store and the pages. Clearing the dataset then leaves those intact. */
  readonly readsStore?: boolean;
  /** Precedes `changed` and `expiryChanged`, for copy-on-write. @param ref the current record, or `NO_RECORD`. */
  beforeChange?(slot: number, hash: number, ref: RecordRef): void;
  /** A command opens a collection. It may change a large one's pages before `beforeChange`. */
  opening?(ref: RecordRef): void;
  /** The value that is about to be overwritten or deleted has expired. */
  expired?(key: Buffer): void;
  /**
   * A key has been written or deleted.
   *
   * @param previous the type of the old value, even an expired one; undefined if there was none.
   * @param type undefined for a deletion.
   */
  changed?(slot: number, key: Buffer, previous: ValueType | undefined, type: ValueType | undefined): void;
  expiryChanged?(slot: number, key: Buffer): void;
  /** All keys are about to be deleted. This call may look them up. */
  beforeClear?(): void;
  /** All keys have been deleted. */
  cleared?(): void;
  /** The dataset now belongs to another database. */
  swapped?(): void;
  /** A lookup found no live value. */
  missed?(key: Buffer): void;
  /** A command deletes the key or replaces its whole collection, without an `elementChanged` for each old element. */
  replaced?(key: Buffer): void;
  /** Costs an allocation per element, so it is only reported while some listener has this method. */
  elementChanged?(change: ElementChange): void;
}

/** A dataset's listeners. Frequent calls have their own lists, so that they cost nothing while no listener wants them. */
export type Listeners = Readonly<
  Record<'all' | 'opening' | 'beforeChange' | 'changed' | 'missed' | 'elementChanged', readonly ChangeListener[]>
>;

export function listenersOf(all: readonly ChangeListener[]): Listeners {
  const having = (method: keyof ChangeListener) => all.filter(listener => listener[method] !== undefined);
  return {
    all,
    opening: having('opening'),
    beforeChange: having('beforeChange'),
    changed: having('changed'),
    missed: having('missed'),
    elementChanged: having('elementChanged'),
  };
}

/**
 * The disk buffers one copy of a value of at least this size, however often it changes among this many keys. A script's
 * write limit depends on both, so they are part of log version 4.
 */
export const MIN_COALESCED_BYTES = 256;
export const COALESCED_KEYS = 65_536;
