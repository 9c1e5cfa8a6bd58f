import { ByteWriter } from './byte-writer.ts';

/** A `ByteWriter` that keeps long byte strings by reference. They must not change while `parts` is in use. */
export class GatherWriter extends ByteWriter {
  readonly #minReferencedBytes: number;
  /** Each belongs at the offset `at` of the copied bytes. */
  #references: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  #referencedBytes = 0;

  constructor(minReferencedBytes: number) {
    super();
    this.#minReferencedBytes = minReferencedBytes;
  }

  /** Unlike `length`, includes the referenced bytes. */
  get totalLength(): number {
    return this.length + this.#referencedBytes;
  }

  get hasReferences(): boolean {
    return this.#references.length > 0;
  }

  override reset(): void {
    super.reset();
    if (this.hasReferences) this.#references = [];
    this.#referencedBytes = 0;
  }

  override raw(bytes: Uint8Array, start = 0, end = bytes.length): void {
    if (end - start < this.#minReferencedBytes) return super.raw(bytes, start, end);
    this.#references.push({
      at: this.length,
      bytes: end - start === bytes.length ? bytes : bytes.subarray(start, end),
    });
    this.#referencedBytes += end - start;
  }

  /** Yields the content in order and resets the writer. The parts stay valid. */
  *takeParts(): Generator<Uint8Array> {
    const [copied, references] = [Buffer.from(this.view()), this.#references];
    this.reset();
    let from = 0;
    for (const { at, bytes } of references) {
      if (at > from) yield copied.subarray(from, at);
      yield bytes;
      from = at;
    }
    if (from < copied.length) yield copied.subarray(from);
  }
}
