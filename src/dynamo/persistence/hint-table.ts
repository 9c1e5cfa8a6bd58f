import { readerOf } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Clock } from '../../lib/ports/clock.ts';
import type { Disk } from '../../lib/ports/disk.ts';
import { DiskTable } from '../../lib/ports/disk-tables.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import type { Hint } from '../hinted-handoff/hint-queue.ts';
import type { HintJournal } from '../hinted-handoff/hints.ts';

/**
 * The hints on disk.
 *
 *     key    table u8 · peer (u16 length, UTF-8) · hint f64
 *     value  the hint's creation time in Unix seconds, u32
 */
export class HintTable implements HintJournal {
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #key = new ByteWriter(256);
  readonly #to = new ByteWriter(256);
  readonly #second = new ByteWriter(8);

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  hintAdded(peer: NodeName, hint: Hint): void {
    this.#second.reset();
    this.#second.u32(Math.floor(this.#clock.wallMs() / 1000));
    this.#disk.put(this.#keyOf(peer, hint), this.#second.view());
  }

  hintRemoved(peer: NodeName, hint: Hint): void {
    this.#disk.delete(this.#keyOf(peer, hint));
  }

  peerRemoved(peer: NodeName): void {
    const from = this.#key;
    from.reset();
    writePeer(from, peer);
    const to = this.#to;
    to.reset();
    writePeer(to, peer);
    // Hints are not negative, so the first byte of their f64 is below 0xff: this sorts after them.
    to.raw(ABOVE_ALL);
    this.#disk.deleteRange(from.view(), to.view());
  }

  #keyOf(peer: NodeName, hint: Hint): Buffer {
    const out = this.#key;
    out.reset();
    writePeer(out, peer);
    out.f64(hint);
    return out.view();
  }
}

const ABOVE_ALL = new Uint8Array(9).fill(0xff);

function writePeer(out: ByteWriter, peer: NodeName): void {
  out.u8(DiskTable.hint);
  out.text(peer);
}

/** Decodes a hint and its age. @throws MalformedMessageError */
export function readHint(
  key: Buffer,
  value: Buffer,
  wallMs: number,
): { readonly peer: NodeName; readonly hint: Hint; readonly ageSeconds: number } {
  const input = readerOf(key);
  input.u8();
  const peer = input.text();
  const hint = input.f64();
  const recordedSecond = readerOf(value).u32();
  return { peer, hint, ageSeconds: Math.max(0, Math.floor(wallMs / 1000) - recordedSecond) };
}
