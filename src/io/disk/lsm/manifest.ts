/**
 * The file `MANIFEST` describes a whole store. It has the CRC-32 of a line of JSON in decimal, a space, and that line.
 * From schema 8 on it has a copy. Nothing is deleted until both are replaced, so either alone opens the store.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { STORE_SCHEMA } from '../../../lib/ports/disk-tables.ts';
import { exists } from '../blocking-files.ts';
import { StoreError } from '../disk-failure.ts';
import { DeletedRanges } from './deleted-ranges.ts';
import { SSTable, TABLE_NAME } from './sstable.ts';

export const MANIFEST_FILE = 'MANIFEST';
export const MANIFEST_FILES = [MANIFEST_FILE, 'MANIFEST.copy'] as const;

/** A sorted run: tables with disjoint keys, in key order. */
export interface Run {
  /** 0 for the output of a checkpoint. That of a merge is one above its oldest input. */
  readonly tier: number;
  readonly tables: readonly SSTable[];
  /** The entries of the first table that end at or before this offset have been merged into another run. */
  readonly start: number;
  /** Whether the run is older than damage that is being repaired, and so must not be merged. This is not stored. */
  readonly isStale?: boolean;
}

export interface LogPosition {
  readonly segment: number;
  readonly offset: number;
}

/** Where the WAL continues after the tables. */
export interface LogAnchor extends LogPosition {
  /** The number of the next record. Undefined up to schema 7, where each process numbers its records from 0. */
  readonly record?: number | undefined;
}

/** An immutable state of the tree. */
export interface Version {
  /** From old to new. */
  readonly runs: readonly Run[];
  /** Each hides its keys in the tables whose number is below its `at`. */
  readonly deleted: DeletedRanges;
  /** The runs have the WAL up to here. Undefined if the store has never had one. */
  readonly applied: LogAnchor | undefined;
}

export interface Manifest {
  readonly version: Version;
  readonly nextTable: number;
  /** Counts the changes of the tree. */
  readonly sequence: number;
}

interface StoredVersion extends Pick<Version, 'applied'> {
  readonly schema: number;
  readonly nextTable: number;
  readonly sequence?: number;
  readonly runs: readonly (Omit<Run, 'tables'> & { readonly tables: readonly number[] })[];
  /** `SSTable.checksum` by the table's number, from schema 8 on. */
  readonly checksums?: Readonly<Record<number, number | undefined>>;
  readonly deleted: readonly (readonly [at: number, fromHex: string, toHex: string])[];
}

export function tablesOf(runs: readonly Run[]): readonly SSTable[] {
  return runs.flatMap(run => run.tables);
}

export function bytesOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { tables, start }) => tables.reduce((sum, { bytes }) => sum + bytes, sum - start), 0);
}

export function encodeManifest({ version: { runs, deleted, applied }, nextTable, sequence }: Manifest): string {
  const hex = (key: Uint8Array): string => Buffer.from(key).toString('hex');
  const stored: StoredVersion = {
    schema: STORE_SCHEMA,
    nextTable,
    sequence,
    applied,
    runs: runs.map(({ tier, tables, start }) => ({ tier, tables: tables.map(table => table.number), start })),
    checksums: Object.fromEntries(tablesOf(runs).map(({ number, checksum }) => [number, checksum])),
    deleted: deleted.all.map(({ at, from, to }) => [at, hex(from), hex(to)]),
  };
  const line = `${JSON.stringify(stored)}\n`;
  return `${crc32(line)} ${line}`;
}

/** Reads the later of the intact manifests, and the indexes of its tables. @throws StoreError, or the system error. */
export function readManifest(directory: string): Manifest {
  const [latest] = intactManifestsIn(directory).sort((a, b) => (b.sequence ?? 0) - (a.sequence ?? 0));
  if (latest === undefined) throw new StoreError('corrupt', 'its manifest is damaged or missing');
  const { schema, nextTable, sequence = 0, applied, ...stored } = latest;
  if (schema > STORE_SCHEMA)
    throw new StoreError(
      'newer-schema',
      `its schema version is ${schema}, and this release supports up to ${STORE_SCHEMA}; start a newer one`,
    );
  const open = (number: number): SSTable => new SSTable(directory, number, stored.checksums?.[number]);
  const runs = stored.runs.map(run => ({ ...run, tables: run.tables.map(open) }));
  const ranges = stored.deleted.map(([at, from, to]) => ({
    at,
    from: Buffer.from(from, 'hex'),
    to: Buffer.from(to, 'hex'),
  }));
  return { version: { runs, deleted: new DeletedRanges(ranges), applied }, nextTable, sequence };
}

export function hasManifest(directory: string): boolean {
  return intactManifestsIn(directory).length > 0;
}

function intactManifestsIn(directory: string): StoredVersion[] {
  return MANIFEST_FILES.flatMap(name => {
    const path = join(directory, name);
    const [, sum, line = ''] = /^(\d+) (.+\n)$/.exec(exists(path) ? readFileSync(path, 'utf8') : '') ?? [];
    return Number(sum) === crc32(line) ? (JSON.parse(line) as StoredVersion) : [];
  });
}

/**
 * The best guess at a manifest that is lost: each table is a run, in the order of their creation. Deleted ranges are
 * forgotten, and a merge of older runs may hide newer entries.
 */
export function guessManifest(directory: string): Manifest {
  const numbers = readdirSync(directory).flatMap(name => TABLE_NAME.exec(name)?.slice(1).map(Number) ?? []);
  numbers.sort((a, b) => a - b);
  const runs = numbers.map(number => ({ tier: 0, tables: [new SSTable(directory, number)], start: 0 }));
  const version = { runs, deleted: new DeletedRanges(), applied: undefined };
  return { version, nextTable: (numbers.at(-1) ?? 0) + 1, sequence: 0 };
}
