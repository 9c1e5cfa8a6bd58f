/**
 * The deletion of a large collection as one record (decision 0031). A *deletion register* holds a version vector: a
 * timestamp for each process that has written fields. A field whose last write it covers is dead at once, like an expired
 * one. Each process has a register of its own, and their join counts, so registers never conflict.
 *
 *     value   count × (1 for the fields that are counters, or 0 · dot)
 *
 * The register only summarizes tombstones that its writer still owes. That process writes them in slices, as observed
 * removes of what it holds, and the sweeper removes the register once no replica has a dead field.
 */
import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import { NO_STAMP, type Stamp } from '../../cluster/clocks/hybrid-clock.ts';
import type { Dot } from '../../cluster/clocks/vector-clock.ts';
import { RecordCodec } from '../../engine-host/wire/record-codec.ts';
import { ByteReader } from '../../lib/byte-reader.ts';
import { ByteWriter } from '../../lib/byte-writer.ts';
import type { Write } from './write-order.ts';

export type CoveredWrite = Omit<Write, 'type'>;

/** The writes that deletions have removed. Immutable. */
export class DeletedWrites {
  /** By `writerOf`. */
  readonly #upTo = new Map<number, CoveredWrite>();

  constructor(writes: Iterable<CoveredWrite>) {
    for (const write of writes) if (!this.covers(write)) this.#upTo.set(writerOf(write), write);
  }

  /** The last of each writer. */
  get writes(): readonly CoveredWrite[] {
    return [...this.#upTo.values()];
  }

  covers(write: CoveredWrite): boolean {
    return write.stamp <= (this.#upTo.get(writerOf(write))?.stamp ?? NO_STAMP);
  }
}

function writerOf({ actor, isIncremented }: CoveredWrite): number {
  return 2 * actor + (isIncremented ? 1 : 0);
}

export function valueOfDeletion(actors: Actors, { writes }: DeletedWrites): Buffer {
  const [out, codec] = [new ByteWriter(256), new RecordCodec(actors)];
  for (const { isIncremented, actor, stamp } of writes) {
    out.u8(isIncremented ? 1 : 0);
    codec.writeDot(out, actor, stamp);
  }
  return out.view();
}

export function writesInDeletion(actors: Actors, value: Buffer): readonly CoveredWrite[] {
  const [input, codec] = [new ByteReader(), new RecordCodec(actors)];
  const writes: CoveredWrite[] = [];
  input.open(value);
  while (input.remaining > 0) writes.push({ isIncremented: input.u8() === 1, ...codec.readDot(input) });
  return writes;
}

/** The live deletion registers of one key. */
export class Deletions {
  deleted = new DeletedWrites([]);
  readonly #registers = new Map<string, Dot & { readonly name: Buffer; readonly writes: readonly CoveredWrite[] }>();

  get names(): readonly Buffer[] {
    return Array.from(this.#registers.values(), ({ name }) => name);
  }

  get newestStamp(): Stamp {
    return Math.max(...this.#registers.values().map(({ stamp }) => stamp));
  }

  isWrittenBy(actor: ActorIndex): boolean {
    return this.#registers.values().some(register => register.actor === actor);
  }

  /** @param live undefined if the register has been deleted. */
  set(actors: Actors, name: Buffer, live: { readonly dot: Dot; readonly value: Buffer } | undefined): void {
    const id = name.toString('latin1');
    if (live === undefined) this.#registers.delete(id);
    else
      this.#registers.set(id, { ...live.dot, name: Buffer.from(name), writes: writesInDeletion(actors, live.value) });
    this.deleted = new DeletedWrites(this.#registers.values().flatMap(({ writes }) => writes));
  }
}
