import type { Disk, DiskFailure } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import { type FlushRepair, type FlushRepairJournal, newRepairList, type RepairList } from './flush-repairs.ts';

const KINDS = ['key', 'expiry'] as const;
const PREFIX_BYTES = 3;

/**
 * The pending flush repairs of one keyspace on disk.
 *
 *     key    table u8 · db u8 · kind u8 · key
 *     value  `PartlyFlushedKey.newest` or `FlushedExpiry.atMs` f64
 */
export class FlushRepairTable implements FlushRepairJournal {
  readonly #disk: Disk;
  readonly #from: Uint8Array;
  readonly #to: Uint8Array;

  constructor(disk: Disk, db: number) {
    this.#disk = disk;
    this.#from = Uint8Array.of(DiskTable.mirrorFlushRepair, db);
    this.#to = Uint8Array.of(DiskTable.mirrorFlushRepair, db + 1);
  }

  added(repair: FlushRepair): void {
    const value = Buffer.alloc(8);
    value.writeDoubleBE(repair.kind === 'key' ? repair.newest : repair.atMs);
    this.#disk.put(Buffer.concat([this.#from, Uint8Array.of(KINDS.indexOf(repair.kind)), repair.key]), value);
  }

  cleared(): void {
    this.#disk.deleteRange(this.#from, this.#to);
  }

  /** Skips corrupt entries, which no other node has. */
  read(done: (failure: DiskFailure | undefined, repairs: RepairList) => void): void {
    const repairs = newRepairList();
    this.#disk.scan(this.#from, this.#to, {
      entry: ({ key: diskKey, value }) => {
        const kind = KINDS[diskKey[PREFIX_BYTES - 1]!];
        const key = Buffer.from(diskKey.subarray(PREFIX_BYTES));
        if (kind === 'key') repairs.push({ kind, key, newest: value.readDoubleBE() });
        else if (kind === 'expiry') repairs.push({ kind, key, atMs: value.readDoubleBE() });
      },
      damaged: () => {},
      end: failure => done(failure, repairs),
    });
  }
}
