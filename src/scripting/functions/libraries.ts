import type { ByteReader } from '../../lib/byte-reader.ts';
import type { ByteWriter } from '../../lib/byte-writer.ts';
import { ownCopy } from '../../lib/own-bytes.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { SCRIPT_FLAGS, type ScriptFlag } from '../scripts/shebang.ts';

export interface LibraryFunction {
  readonly name: string;
  readonly description: Buffer | undefined;
  readonly flags: readonly ScriptFlag[];
}

export interface Library {
  readonly name: string;
  /** Includes the shebang line with the name. */
  readonly code: Buffer;
  /** The SHA-1 of the code. */
  readonly sha: string;
  /** The steps that loading the code took. */
  readonly steps: number;
  readonly functions: readonly LibraryFunction[];
}

/** `name · code · steps u32 · functions u32, each: name · flags u8 · 1 u8 and its description, or 0 u8 if it has none` */
export function writeLibrary(out: ByteWriter, { name, code, steps, functions }: Library): void {
  out.text(name);
  out.bytes(code);
  out.u32(steps);
  out.u32(functions.length);
  for (const { name, description, flags } of functions) {
    out.text(name);
    out.u8(SCRIPT_FLAGS.reduce((bits, flag, i) => bits | (flags.includes(flag) ? 1 << i : 0), 0));
    out.u8(description === undefined ? 0 : 1);
    if (description !== undefined) out.bytes(description);
  }
}

export function readLibrary(input: ByteReader): Library {
  const name = input.text();
  const code = ownCopy(input.bytes());
  const steps = input.u32();
  const functions = Array.from({ length: input.count(4) }, () => readFunction(input));
  return { name, code, sha: sha1Hex(code), steps, functions };
}

function readFunction(input: ByteReader): LibraryFunction {
  const name = input.text();
  const bits = input.u8();
  const flags = SCRIPT_FLAGS.filter((_, i) => bits & (1 << i));
  const description = input.u8() === 1 ? ownCopy(input.bytes()) : undefined;
  return { name, description, flags };
}

export interface FoundFunction extends LibraryFunction {
  readonly library: Library;
}

export const MAX_LIBRARIES_BYTES = 16 << 20;
export const TOO_LARGE = `the libraries have more than ${MAX_LIBRARIES_BYTES >> 20} MiB`;

/** A library's size in the replicated state. */
function sizeOf({ code, functions }: Library): number {
  return functions.reduce((sum, { name, description }) => sum + name.length + (description?.length ?? 0), code.length);
}

/** A replica's function libraries. They are replicated state, so they are snapshotted and persisted with the keys. */
export class Libraries {
  readonly #byName = new Map<string, Library>();
  /** By lower-case function name, since lookup is case-insensitive. */
  readonly #functions = new Map<string, FoundFunction>();
  #bytes = 0;
  /** Libraries added or removed since they were last persisted. */
  readonly unsaved = new Set<string>();

  get count(): number {
    return this.#byName.size;
  }

  get functionCount(): number {
    return this.#functions.size;
  }

  get(name: string): Library | undefined {
    return this.#byName.get(name);
  }

  /** Sorted by name, so that the order is the same on all replicas. */
  all(): readonly Library[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  findFunction(name: string): FoundFunction | undefined {
    return this.#functions.get(name.toLowerCase());
  }

  /** Adds libraries, replacing those with the same names. @returns an error if they are rejected, with no change. */
  add(libraries: readonly Library[]): string | undefined {
    const replaced = new Set(libraries.map(({ name }) => name));
    for (const { functions } of libraries) {
      for (const { name } of functions) {
        const other = this.findFunction(name);
        if (other !== undefined && !replaced.has(other.library.name)) return `Function ${name} already exists`;
      }
    }
    const before = [...replaced].flatMap(name => this.get(name) ?? []);
    const sum = (of: readonly Library[]): number => of.reduce((bytes, library) => bytes + sizeOf(library), 0);
    if (this.#bytes - sum(before) + sum(libraries) > MAX_LIBRARIES_BYTES) return TOO_LARGE;
    for (const library of libraries) {
      this.delete(library.name);
      this.restore(library);
      this.unsaved.add(library.name);
    }
    return undefined;
  }

  /** @returns false if there is no such library. */
  delete(name: string): boolean {
    const library = this.#byName.get(name);
    if (library === undefined) return false;
    this.#byName.delete(name);
    for (const { name } of library.functions) this.#functions.delete(name.toLowerCase());
    this.#bytes -= sizeOf(library);
    this.unsaved.add(name);
    return true;
  }

  clear(): void {
    for (const name of [...this.#byName.keys()]) this.delete(name);
  }

  /** Restores a library from a snapshot or from disk. */
  restore(library: Library): void {
    this.#byName.set(library.name, library);
    for (const each of library.functions) this.#functions.set(each.name.toLowerCase(), { ...each, library });
    this.#bytes += sizeOf(library);
  }
}
