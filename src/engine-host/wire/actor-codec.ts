import type { ActorIndex, Actors } from '../../cluster/clocks/actors.ts';
import { type ByteReader, MalformedMessageError } from '../../lib/byte-reader.ts';
import { ownCopy } from '../../lib/own-bytes.ts';

/** A dot's length prefix for the actor's name is one byte. */
const MAX_NAME_BYTES = 255;

/** Every start of a node is a new actor, so the caches are emptied at this many entries. A counter has at most 1,000. */
const MAX_CACHED = 2_048;

/**
 * Encodes actors (`n1.00c0ffee00c0ffee`) by name and interns them on arrival.
 *
 * Reading is on the hot path, so no string is made for a name that was read before: it is found by its last four bytes
 * and then compared byte by byte. When two names end in the same four bytes, only the one read last is found this way;
 * the other takes the slow path and gets the same index.
 */
export class ActorCodec {
  readonly #actors: Actors;
  readonly #names: (Uint8Array | undefined)[] = [];
  readonly #byEnding = new Map<number, ActorIndex>();
  #nameCount = 0;

  constructor(actors: Actors) {
    this.#actors = actors;
  }

  /** The actor's name in UTF-8, without its length. */
  encode(actor: ActorIndex): Uint8Array {
    let name = this.#names[actor];
    if (name === undefined) {
      if (this.#nameCount === MAX_CACHED) this.#clearNames();
      name = ownCopy(Buffer.from(this.#actors.nameOf(actor)));
      this.#names[actor] = name;
      this.#nameCount++;
    }
    return name;
  }

  /** Reads the actor whose name is the next `length` bytes. */
  read(input: ByteReader, length: number): ActorIndex {
    const ending = input.ending(length);
    const known = this.#byEnding.get(ending);
    if (known !== undefined) {
      const name = this.encode(known);
      if (name.length === length && input.skip(name)) return known;
    }
    if (length > MAX_NAME_BYTES)
      throw new MalformedMessageError(
        `Cannot read an actor: its name has ${length} bytes, the limit is ${MAX_NAME_BYTES}`,
      );
    const name = input.raw(length).toString();
    // Bytes that are not UTF-8 would be encoded differently when this node passes the name on.
    if (name === '' || Buffer.byteLength(name) !== length)
      throw new MalformedMessageError('Cannot read an actor: its name is empty or not UTF-8');
    const actor = this.#actors.intern(name);
    if (this.#byEnding.size === MAX_CACHED) this.#byEnding.clear();
    this.#byEnding.set(ending, actor);
    return actor;
  }

  /** Keeps the array's length, because V8 would turn a sparse one into a slower dictionary. */
  #clearNames(): void {
    this.#names.fill(undefined);
    this.#nameCount = 0;
  }
}
