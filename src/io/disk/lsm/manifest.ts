/** The file `MANIFEST` describes a whole store. It has the CRC-32 of a line of JSON in decimal, a space, and that line. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { STORE_SCHEMA } from '../../../lib/ports/disk-tables.ts';
import { requireFile } from '../blocking-files.ts';
import { StoreError } from '../disk-failure.ts';
import { DeletedRanges } from './deleted-ranges.ts';
import { SSTable } from './sstable.ts';

export const MANIFEST_FILE = 'MANIFEST';

/** A sorted run: tables with disjoint keys, in key order. */
export interface Run {
  /** 0 for the output of a checkpoint. That of a merge is one above its oldest input. */
  readonly tier: number;
  readonly tables: readonly SSTable[];
  /** The entries of the first table that end at or before this offset have been merged into another run. */
  readonly start: number;
}

export interface LogPosition {
  readonly segment: number;
  readonly offset: number;
}

/** An immutable state of the tree. */
export interface Version {
  /** From old to new. */
  readonly runs: readonly Run[];
  /** Each hides its keys in the tables whose number is below its `at`. */
  readonly deleted: DeletedRanges;
  /** The runs have the WAL up to here. Undefined if the store has never had one. */
  readonly applied: LogPosition | undefined;
}

interface StoredVersion extends Pick<Version, 'applied'> {
  readonly schema: number;
  readonly nextTable: number;
  readonly runs: readonly (Omit<Run, 'tables'> & { readonly tables: readonly number[] })[];
  readonly deleted: readonly (readonly [at: number, fromHex: string, toHex: string])[];
}

export function tablesOf(runs: readonly Run[]): readonly SSTable[] {
  return runs.flatMap(run => run.tables);
}

export function bytesOf(runs: readonly Run[]): number {
  return runs.reduce((sum, { tables, start }) => tables.reduce((sum, { bytes }) => sum + bytes, sum - start), 0);
}

export function encodeManifest({ runs, deleted, applied }: Version, nextTable: number): string {
  const hex = (key: Uint8Array): string => Buffer.from(key).toString('hex');
  const stored: StoredVersion = {
    schema: STORE_SCHEMA,
    nextTable,
    applied,
    runs: runs.map(run => ({ ...run, tables: run.tables.map(table => table.number) })),
    deleted: deleted.all.map(({ at, from, to }) => [at, hex(from), hex(to)]),
  };
  const line = `${JSON.stringify(stored)}\n`;
  return `${crc32(line)} ${line}`;
}

/** Reads the manifest and the indexes of its tables. @throws StoreError, or the system error. */
export function readManifest(directory: string): readonly [Version, nextTable: number] {
  const path = join(directory, MANIFEST_FILE);
  requireFile(path);
  const [, sum, line = ''] = /^(\d+) (.+\n)$/.exec(readFileSync(path, 'utf8')) ?? [];
  if (Number(sum) !== crc32(line)) throw new StoreError('corrupt', 'its manifest is damaged');
  const { schema, nextTable, applied, ...stored } = JSON.parse(line) as StoredVersion;
  if (schema > STORE_SCHEMA)
    throw new StoreError(
      'newer-schema',
      `its schema version is ${schema}, and this release supports up to ${STORE_SCHEMA}; start a newer one`,
    );
  const runs = stored.runs.map(run => ({ ...run, tables: run.tables.map(number => new SSTable(directory, number)) }));
  const ranges = stored.deleted.map(([at, from, to]) => ({
    at,
    from: Buffer.from(from, 'hex'),
    to: Buffer.from(to, 'hex'),
  }));
  return [{ runs, deleted: new DeletedRanges(ranges), applied }, nextTable];
}
