import type { Disk, DiskFailure } from '../../ports/disk.ts';
import { DiskTable } from '../../store/disk-tables.ts';
import type { Cut, CutJournal } from './pending-cuts.ts';

const KINDS = ['key', 'expiry'] as const;
const PREFIX_BYTES = 3;

/**
 * The pending cuts of one keyspace on disk.
 *
 *     key    table u8 · db u8 · kind u8 · key
 *     value  `CutKey.newest` or `CutExpiry.atMs` f64
 */
export class CutTable implements CutJournal {
  readonly #disk: Disk;
  readonly #from: Uint8Array;
  readonly #to: Uint8Array;

  constructor(disk: Disk, db: number) {
    this.#disk = disk;
    this.#from = Uint8Array.of(DiskTable.mirrorCut, db);
    this.#to = Uint8Array.of(DiskTable.mirrorCut, db + 1);
  }

  added(cut: Cut): void {
    const value = Buffer.alloc(8);
    value.writeDoubleBE(cut.kind === 'key' ? cut.newest : cut.atMs);
    this.#disk.put(Buffer.concat([this.#from, Uint8Array.of(KINDS.indexOf(cut.kind)), cut.key]), value);
  }

  cleared(): void {
    this.#disk.deleteRange(this.#from, this.#to);
  }

  /** Skips corrupt entries, which no other node has. */
  read(done: (failure: DiskFailure | undefined, cuts: readonly Cut[]) => void): void {
    const cuts: Cut[] = [];
    this.#disk.scan(this.#from, this.#to, {
      entry: ({ key: diskKey, value }) => {
        const kind = KINDS[diskKey[PREFIX_BYTES - 1]!];
        const key = Buffer.from(diskKey.subarray(PREFIX_BYTES));
        if (kind === 'key') cuts.push({ kind, key, newest: value.readDoubleBE() });
        else if (kind === 'expiry') cuts.push({ kind, key, atMs: value.readDoubleBE() });
      },
      damaged: () => {},
      end: failure => done(failure, cuts),
    });
  }
}
