import { bisect } from '../../lib/bisect.ts';
import { readerOf } from '../../lib/byte-reader.ts';
import type { ScratchFile, ScratchSpace } from '../../lib/ports/scratch-space.ts';
import type { MemberId } from '../configuration.ts';
import { type Entry, entriesWithin } from '../entry.ts';
import type { Log } from '../log.ts';
import type { EntryRun, OlderEntries } from '../older-entries.ts';
import { packEntry, unpackInPlace } from './packed.ts';
import { parseEntry } from './raft-wire.ts';

/** The entries of one file, unless a single one is larger. A follower that catches up has one file in memory. */
const FILE_BYTES = 4 << 20;
/** A disk that lags further than this is given up on. */
const MAX_PENDING_BYTES = 32 << 20;
/** A file that no follower has read for this many ticks leaves memory. */
const IDLE_TICKS = 100;

interface LogFile {
  readonly first: number;
  readonly last: number;
  readonly prevTerm: number;
  /** The bytes of all earlier files, including deleted ones. */
  readonly offset: number;
  readonly content: ScratchFile;
}

interface OpenFile {
  readonly file: LogFile;
  /** Undefined until they are loaded. */
  entries?: readonly Entry[];
  idleTicks: number;
}

/**
 * Entries that have left a member's memory, in scratch files (decision 0052). They are all applied, so safety never
 * depends on them: if they are lost, a follower gets a snapshot instead.
 */
export class SpilledLog implements OlderEntries {
  readonly #space: ScratchSpace;
  readonly #loaded: () => void;
  /** Without gaps, in order. */
  readonly #files: LogFile[] = [];
  readonly #open = new Map<MemberId, OpenFile>();
  #endOffset = 0;

  /** @param loaded called when a `read` is worth repeating. */
  constructor(space: ScratchSpace, loaded: () => void) {
    this.#space = space;
    this.#loaded = loaded;
  }

  get first(): number {
    return this.#files[0]?.first ?? Number.POSITIVE_INFINITY;
  }

  get isEmpty(): boolean {
    return this.#files.length === 0;
  }

  /** The size that the disk has space for. */
  get capacityBytes(): number {
    return this.bytesAfter(0) + this.#space.freeBytes;
  }

  /** The size of the files that have entries after this index. */
  bytesAfter(index: number): number {
    return this.#endOffset - (this.#files[this.#countUpTo(index)]?.offset ?? this.#endOffset);
  }

  /** Adds the entries from `from` to `to`, both included. Earlier ones stay only if these continue them. */
  append(log: Pick<Log, 'slice' | 'termAt'>, from: number, to: number): void {
    if (this.#space.pendingBytes > MAX_PENDING_BYTES || this.capacityBytes <= 0) return this.clear();
    if (this.#files.at(-1)?.last !== from - 1) this.clear();
    for (let first = from; first <= to;) {
      const entries = log.slice(first, to, FILE_BYTES);
      const [parts, last] = [encode(entries), first + entries.length - 1];
      const content = this.#space.write(parts);
      this.#files.push({ first, last, prevTerm: log.termAt(first - 1)!, offset: this.#endOffset, content });
      for (const { length } of parts) this.#endOffset += length;
      first = last + 1;
    }
  }

  /** Deletes the files that have no entry after this index. */
  dropUpTo(index: number): void {
    for (const { content } of this.#files.splice(0, this.#countUpTo(index))) content.delete();
    for (const [member, { file }] of this.#open) if (file.last <= index) this.#open.delete(member);
  }

  clear(): void {
    this.dropUpTo(Number.POSITIVE_INFINITY);
  }

  read(from: number, maxBytes: number, to: MemberId): EntryRun | undefined {
    const file = this.#files[this.#countUpTo(from - 1)]!;
    const last = this.#open.get(to);
    const open = last?.file === file ? last : this.#load(file, to);
    open.idleTicks = 0;
    const [{ entries }, at] = [open, from - file.first];
    if (entries === undefined) return undefined;
    const prevTerm = entries[at - 1]?.term ?? file.prevTerm;
    return { prevTerm, entries: entriesWithin(entries, at, entries.length, maxBytes) };
  }

  #load(file: LogFile, member: MemberId): OpenFile {
    const open: OpenFile = { file, idleTicks: 0 };
    this.#open.set(member, open);
    file.content.read(content => {
      if (this.#open.get(member) !== open) return;
      if (content === undefined) this.dropUpTo(file.last);
      else open.entries = decode(content);
      this.#loaded();
    });
    return open;
  }

  tick(): void {
    for (const [member, open] of this.#open) if (++open.idleTicks >= IDLE_TICKS) this.#open.delete(member);
  }

  /** How many files end at or before this index. */
  #countUpTo(index: number): number {
    return bisect(this.#files.length, i => this.#files[i]!.last > index);
  }
}

/** For each entry: its length u32 · the entry, as `packEntry`. A large command is not copied. */
function encode(entries: readonly Entry[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  const small: Uint8Array[] = [];
  for (const entry of entries) {
    const { head, tail } = packEntry(entry);
    const length = Buffer.allocUnsafe(4);
    length.writeUInt32BE(head.length + (tail?.length ?? 0));
    small.push(length, head);
    if (tail !== undefined) parts.push(Buffer.concat(small.splice(0)), tail);
  }
  return [...parts, Buffer.concat(small)];
}

function decode(content: Buffer): Entry[] {
  const entries: Entry[] = [];
  for (const input = readerOf(content); input.remaining > 0;)
    entries.push(parseEntry(unpackInPlace(input.raw(input.u32())))!);
  return entries;
}
