import type { Call } from '../../commands/core/key-operation.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { Reservation, type WorkingMemory } from '../../lib/working-memory.ts';
import { errorReply } from '../../protocol/resp/encoded-reply.ts';
import type { RecordRef, RecordStore } from '../../storage/record-store.ts';
import { CollectionSnapshot } from './collection-snapshot.ts';
import type { FieldRecords, KeyState } from './field-records.ts';

/*
 * An export reads a large collection from one replica with forms of `DUMP` that clients cannot send:
 *
 *     DUMP key PAGED      replies with the ID of a new snapshot, as a simple string.
 *     DUMP key PLAIN      the same, without the expiries of hash fields.
 *     DUMP key id page    replies with `=` and the page's bytes, from page 0 on. The last page is empty.
 */
export const PAGED = Buffer.from('paged');
export const PLAIN = Buffer.from('plain');
export const PAGE_MARK = Buffer.from('=');

export const NO_SUCH_DUMP = 'the collection was flushed or moved, or changed too much meanwhile: try again';

/** Longer than an export waits for its client. */
const MAX_IDLE_TICKS = 5_000;
/** Snapshots that are complete, or that a hedged request has opened in vain, end when there are more than this many. */
const MAX_UNUSED = 8;
/** Giving up snapshots with less than this share of the working memory would not help. */
const SMALL_SHARE = 1 / 16;

interface Dump {
  readonly snapshot: CollectionSnapshot;
  /** The last page and its bytes, for a retry. */
  page: number;
  bytes: Uint8Array;
  idleTicks: number;
}

/** Whether the call is one of these forms. */
export function isPagedDump({ args, command }: Call): boolean {
  return args.length > 2 && command?.fullName === 'dump';
}

/** The snapshots of collections that exports are reading from this replica. */
export class PagedDumps {
  readonly #dumps = new Map<string, Dump>();
  readonly #store: RecordStore;
  readonly #records: FieldRecords;
  readonly #memory: WorkingMemory;
  readonly #preserved: Reservation;
  #count = 0;

  constructor(store: RecordStore, records: FieldRecords, memory: WorkingMemory) {
    this.#store = store;
    this.#records = records;
    this.#memory = memory;
    this.#preserved = new Reservation(memory, 'external');
  }

  /**
   * @param state undefined unless clients see a collection under the key.
   * @param actor identifies this process.
   * @returns the reply; undefined if there is nothing to take a snapshot of.
   */
  replyTo(args: readonly Buffer[], state: KeyState | undefined, actor: string): Buffer | undefined {
    if (args.length > 3) return this.#read(String(args[2]), Number(args[3]));
    return (
      state && this.#open(new CollectionSnapshot(this.#store, this.#records, state, !PLAIN.equals(args[2]!)), actor)
    );
  }

  #open(snapshot: CollectionSnapshot, actor: string): Buffer {
    const unused = [...this.#dumps].filter(([, { bytes }]) => bytes.length === 0);
    if (unused.length >= MAX_UNUSED) this.#dumps.delete(unused[0]![0]);
    const id = `${actor}:${this.#count++}`;
    this.#dumps.set(id, { snapshot, page: -1, bytes: NO_BYTES, idleTicks: 0 });
    return Buffer.from(`+${id}\r\n`);
  }

  /** Whether the call reads a snapshot that this replica does not have. Another one may. */
  lacks(call: Call): boolean {
    return isPagedDump(call) && call.args.length > 3 && !this.#dumps.has(String(call.args[2]));
  }

  #read(id: string, page: number): Buffer {
    const dump = this.#dumps.get(id);
    if (dump?.page === page - 1) Object.assign(dump, { page, bytes: dump.snapshot.take(), idleTicks: 0 });
    return dump?.page === page ? Buffer.concat([PAGE_MARK, dump.bytes]) : errorReply(`ERR ${NO_SUCH_DUMP}`);
  }

  willChange(hash: number, ref: RecordRef): void {
    if (this.#dumps.size > 0) for (const { snapshot } of this.#dumps.values()) snapshot.willChange(hash, ref);
  }

  changed(key: Buffer, fields: readonly { readonly name: Buffer }[]): void {
    if (this.#dumps.size === 0) return;
    for (const { snapshot } of this.#dumps.values()) for (const { name } of fields) snapshot.changed(key, name);
  }

  /** @param slot by default all. */
  drop(slot?: number): void {
    for (const [id, { snapshot }] of this.#dumps) if (snapshot.slot === (slot ?? snapshot.slot)) this.#dumps.delete(id);
  }

  tick(): void {
    let bytes = 0;
    for (const [id, dump] of this.#dumps)
      if (++dump.idleTicks > MAX_IDLE_TICKS) this.#dumps.delete(id);
      else bytes += dump.snapshot.preservedBytes;
    this.#preserved.resize(bytes);
    if (bytes > SMALL_SHARE * this.#memory.limitOf('external') && this.#memory.freeBytesOf('external') < 0) this.drop();
  }
}
