import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { bisect } from '../../lib/bisect.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import {
  ArchiveError,
  type ArchiveFile,
  type Break,
  type FileHeader,
  type FileName,
  formatFileName,
  parseFileName,
  readArchiveFile,
} from './archive-file.ts';
import type { Positions } from './positions.ts';
import { includes, type TimeRange } from './time-range.ts';

const CHAIN_NAME = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d\.\d{3}Z)-[\da-f]{8}$/;

/**
 * Names sort by age, even if the clock was set back. The random part keeps a node that has lost its archive from
 * reusing one.
 */
export function newChainName(nowMs: number, previousPath: string | undefined): string {
  const previousMs = previousPath ? Date.parse(basename(previousPath).replace(CHAIN_NAME, '$1-$2-$3:$4:$5')) : 0;
  const time = new Date(Math.max(nowMs, previousMs + 1));
  return `${time.toISOString().replace(/[-:]/g, '')}-${randomBytes(4).toString('hex')}`;
}

export function isChainPath(path: string): boolean {
  return CHAIN_NAME.test(basename(resolve(path)));
}

/** The paths of the chains in a node's directory, from old to new. @throws the system error */
export function chainPathsIn(directory: string): readonly string[] {
  const names = readdirSync(directory).filter(name => CHAIN_NAME.test(name));
  return names.sort().map(name => join(directory, name));
}

/** In order. @throws the system error */
export function filesIn(chainPath: string): readonly FileName[] {
  return readdirSync(chainPath)
    .flatMap(name => parseFileName(name) ?? [])
    .sort((a, b) => a.number - b.number);
}

/** A chain opened for reading. It ends before the first file that is found to be missing or damaged. */
export class Chain {
  readonly path: string;
  readonly node: NodeName;
  /** Names the file at which it ends early. */
  damage: string | undefined;
  /** From the file with the first timestamp. Defined if `range` is. */
  readonly firstHeader: FileHeader | undefined;
  readonly breaks: readonly Break[];
  /** The last timestamp or 0, and the last number, in the names of its files, even after damage. */
  readonly writtenMs: number;
  readonly writtenFiles: number;
  readonly hasTwoWriters: boolean;
  #count: number;
  #ringChanges: readonly TimeRange[] | undefined;
  /** The parts of the files' names, with 0 for no timestamp. All chains together may have millions. */
  readonly #lastMs: Float64Array;
  readonly #hasFlush: Uint8Array;
  readonly #hasBreak: Uint8Array;

  /** @throws the system error */
  constructor(path: string) {
    this.path = path;
    this.node = basename(dirname(resolve(path)));
    const files = filesIn(path);
    this.#lastMs = Float64Array.from(files, ({ lastMs = 0 }) => lastMs);
    this.#hasFlush = Uint8Array.from(files, ({ hasFlush }) => Number(hasFlush));
    this.#hasBreak = Uint8Array.from(files, ({ hasBreak }) => Number(hasBreak));
    const gap = files.findIndex(({ number }, i) => number !== i + 1);
    // Of two files with one number, either may be that of another writer.
    const isTwice = gap > 0 && files[gap]!.number === gap;
    this.#count = gap < 0 ? files.length : gap - Number(isTwice);
    this.writtenMs = files.at(-1)?.lastMs ?? 0;
    this.writtenFiles = files.at(-1)?.number ?? 0;
    this.hasTwoWriters = isTwice;
    if (gap >= 0)
      this.damage = `${join(path, String(this.#count + 1).padStart(8, '0'))}* ${isTwice ? 'has two writers' : 'is missing'}`;
    const first = files.find(({ lastMs }) => lastMs !== undefined);
    this.firstHeader = first && this.read(first)?.header;
    this.breaks = files.flatMap(file => (file.hasBreak && this.read(file)?.header.breaks) || []);
  }

  /** From its first moment to its last, including its breaks; undefined if its base is incomplete. */
  get range(): TimeRange | undefined {
    const [fromMs, toMs] = [this.firstHeader?.firstMs, this.#lastMs[this.#count - 1]];
    return fromMs && toMs ? { fromMs, toMs } : undefined;
  }

  get lastHeader(): FileHeader | undefined {
    return this.#headerOf(this.#count - 1);
  }

  /** The moments of each file whose header has other members than that of the file before it. */
  get ringChanges(): readonly TimeRange[] {
    if (this.range === undefined) return [];
    this.#ringChanges ??= this.#ringChangesBetween(this.#lastMs.findIndex(Boolean), this.#count - 1);
    return this.#ringChanges;
  }

  #ringChangesBetween(first: number, last: number): readonly TimeRange[] {
    const [before, after] = [first, last].map(index => {
      const { members, owners, hasSingleCopies } = this.#headerOf(index) ?? {};
      return JSON.stringify([members, owners, hasSingleCopies]);
    });
    if (before === after || first === last) return [];
    if (last === first + 1) return [{ fromMs: this.#lastMs[first]! + 1, toMs: this.#lastMs[last]! }];
    const middle = (first + last) >> 1;
    return [...this.#ringChangesBetween(first, middle), ...this.#ringChangesBetween(middle, last)];
  }

  files(): readonly FileName[] {
    return Array.from({ length: this.#count }, (_, index) => this.#file(index));
  }

  covers(ms: number): boolean {
    return this.range !== undefined && includes(this.range, ms) && this.breakAt(ms)?.cause !== 'clock';
  }

  breakAt(ms: number): Break | undefined {
    return this.breaks.find(each => includes(each, ms));
  }

  /** The header of the file that has this moment; undefined if there is none. */
  headerAt(ms: number): FileHeader | undefined {
    if (!this.covers(ms)) return undefined;
    return this.#headerOf(bisect(this.#count, index => this.#lastMs[index]! >= ms));
  }

  /** The positions of the last file that is not after this moment. */
  positionsAt(ms: number): Positions {
    return this.#headerOf(bisect(this.#count, index => this.#lastMs[index]! > ms) - 1)?.positions ?? {};
  }

  /** @returns undefined if the chain ends before this file, or does so from now on. */
  read(file: FileName): ArchiveFile | undefined {
    if (file.number > this.#count) return undefined;
    try {
      return readArchiveFile(join(this.path, formatFileName(file)));
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      this.damage = error.message;
      this.#count = file.number - 1;
      return undefined;
    }
  }

  #headerOf(index: number): FileHeader | undefined {
    return index < 0 ? undefined : this.read(this.#file(index))?.header;
  }

  #file(index: number): FileName {
    return {
      number: index + 1,
      lastMs: this.#lastMs[index] || undefined,
      hasFlush: this.#hasFlush[index] === 1,
      hasBreak: this.#hasBreak[index] === 1,
    };
  }
}
