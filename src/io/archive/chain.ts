import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { NodeName } from '../../lib/ports/outbox.ts';
import {
  ArchiveError,
  type ArchiveFile,
  type FileHeader,
  type FileName,
  formatFileName,
  parseFileName,
  readArchiveFile,
} from './archive-file.ts';

const CHAIN_NAME = /^(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d\.\d{3}Z)-[\da-f]{8}$/;

/** Unix milliseconds, inclusive. */
export interface TimeRange {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * Names sort by age, even if the clock was set back. The random part keeps a node that has lost its archive from
 * reusing one.
 */
export function newChainName(nowMs: number, previousPath: string | undefined): string {
  const previousMs = previousPath ? Date.parse(basename(previousPath).replace(CHAIN_NAME, '$1-$2-$3:$4:$5')) : 0;
  const time = new Date(Math.max(nowMs, previousMs + 1));
  return `${time.toISOString().replace(/[-:]/g, '')}-${randomBytes(4).toString('hex')}`;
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
  /** The moments that it can restore; undefined if its base is incomplete. */
  range: TimeRange | undefined;
  /** Names the file at which it ends early. */
  damage: string | undefined;
  /** From the file with the first timestamp. Defined if `range` is. */
  readonly firstHeader: FileHeader | undefined;
  #count: number;

  /** @throws the system error */
  constructor(path: string) {
    this.path = path;
    this.node = basename(dirname(resolve(path)));
    const files = filesIn(path);
    const gap = files.findIndex(({ number }, i) => number !== i + 1);
    this.#count = gap < 0 ? files.length : gap;
    if (gap >= 0) this.damage = `${join(path, String(gap + 1).padStart(8, '0'))}* is missing`;
    const first = files.find(({ lastMs }) => lastMs !== undefined);
    this.firstHeader = first && this.read(first)?.header;
    this.#endAt(files[this.#count - 1]);
  }

  /** Reads the directory at each call, because all chains together may have millions. */
  files(): readonly FileName[] {
    return filesIn(this.path).slice(0, this.#count);
  }

  covers(ms: number): boolean {
    return this.range !== undefined && this.range.fromMs <= ms && ms <= this.range.toMs;
  }

  /** The header of the file that has this moment. */
  headerAt(ms: number): FileHeader | undefined {
    const file = this.files().find(({ lastMs = 0 }) => lastMs >= ms);
    return file && this.read(file)?.header;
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
      this.#endAt(this.files().at(-1));
      return undefined;
    }
  }

  #endAt(last: FileName | undefined): void {
    const [fromMs, toMs] = [this.firstHeader?.firstMs, last?.lastMs];
    this.range = fromMs === undefined || toMs === undefined ? undefined : { fromMs, toMs };
  }
}
