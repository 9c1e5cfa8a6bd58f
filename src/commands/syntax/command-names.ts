import { assert } from '../../lib/assert.ts';

interface Entry<T> {
  /** Lower case. */
  readonly name: Buffer;
  readonly command: T;
}

/** Finds commands by name, ignoring case and without allocating. */
export class CommandNames<T extends { readonly name: string }> {
  /** In alphabetical order. */
  readonly all: readonly T[];
  readonly #buckets: readonly (readonly Entry<T>[])[];

  constructor(commands: readonly T[]) {
    this.all = commands.toSorted((a, b) => (a.name < b.name ? -1 : 1));
    const buckets: Entry<T>[][] = Array.from({ length: bucketCount(commands.length) }, () => []);
    for (const [index, command] of this.all.entries()) {
      assert(this.all[index + 1]?.name !== command.name, `Two commands are named ${command.name}`);
      assert(command.name === command.name.toLowerCase(), `Cannot register ${command.name}: it is not in lower case`);
      const name = Buffer.from(command.name, 'latin1');
      buckets[hashOf(name) & (buckets.length - 1)]!.push({ name, command });
    }
    this.#buckets = buckets;
  }

  find(name: Uint8Array): T | undefined {
    const bucket = this.#buckets[hashOf(name) & (this.#buckets.length - 1)]!;
    for (let i = 0; i < bucket.length; i++) {
      const entry = bucket[i]!;
      if (isSameName(entry.name, name)) return entry.command;
    }
    return undefined;
  }
}

/** Longer than any command's name. */
const MAX_HASHED_BYTES = 32;

/** FNV-1a of the name, without the bit that tells upper from lower case. */
function hashOf(name: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  const end = Math.min(name.length, MAX_HASHED_BYTES);
  for (let i = 0; i < end; i++) hash = Math.imul(hash ^ (name[i]! | 0x20), 0x01000193);
  return hash ^ (hash >>> 15);
}

function isSameName(name: Uint8Array, given: Uint8Array): boolean {
  if (name.length !== given.length) return false;
  for (let i = 0; i < name.length; i++) if (name[i] !== lower(given[i]!)) return false;
  return true;
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte;
}

/** A power of two with few collisions. */
function bucketCount(names: number): number {
  let count = 4;
  while (count < names * 4) count *= 2;
  return count;
}
