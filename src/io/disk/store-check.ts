import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ReadProgress } from '../../ports/disk.ts';
import { HEAD_BYTES, type LogReading, readLog } from './level-log.ts';
import { versionOf } from './level-manifest.ts';
import { faultOfTable } from './level-table.ts';

/** Descriptions of damage in a store: see `Disk.lost` and `Disk.torn`. `DamageMarkers` persists and compares them. */
export interface Findings {
  readonly lost: string | undefined;
  readonly torn: string | undefined;
}

/** Called after each table that has been checked. */
export type OnChecked = (progress: ReadProgress) => void;

/** Limit on the gap between the sequence numbers of consecutive records, which count entries. */
const MAX_SEQUENCE_STEP = 2 ** 32;
/** No store lives long enough to reach higher numbers. */
const MAX_SEQUENCE = 2 ** 48;
/** Limit on the tables named in one description. */
const MAX_NAMED = 3;

/**
 * Checks the files of a store that is unchanged since its last process exited. LevelDB itself detects a missing table
 * and an unreadable manifest.
 *
 * @param withTables whether to check the tables too, which reads the whole store.
 * @throws the system error if a file is unreadable, which does not prove damage.
 */
export function findingsIn(path: string, withTables: boolean, onChecked?: OnChecked): Findings {
  const version = versionOf(path);
  const logs = readLogs(path, version.firstLog);
  const faults = [version.isBroken ? 'its manifest is damaged' : undefined, logs.lost];
  if (withTables) faults.push(faultOfTables(path, version.tables, onChecked));
  const lost = faults.filter(fault => fault !== undefined);
  return { lost: lost.length === 0 ? undefined : lost.join('; '), torn: logs.torn };
}

function faultOfTables(path: string, tables: ReadonlyMap<number, number>, onChecked?: OnChecked): string | undefined {
  const faults: string[] = [];
  const totalBytes = tables.values().reduce((sum, bytes) => sum + bytes, 0);
  let readBytes = 0;
  for (const [number, bytes] of tables) {
    const name = fileName(number, 'ldb');
    const fault = faultOfTable(join(path, name), bytes);
    if (fault !== undefined) faults.push(`${name} is damaged: ${fault}`);
    readBytes += bytes;
    onChecked?.({ readBytes, totalBytes });
  }
  const named = faults.slice(0, MAX_NAMED).join('; ');
  if (faults.length <= MAX_NAMED) return named || undefined;
  return `${named}; and ${faults.length - MAX_NAMED} other tables are damaged`;
}

/**
 * Checks LevelDB's logs. They form one sequence, so a torn tail is mid-log damage if a later log has an intact record.
 */
function readLogs(path: string, firstLog: number): Findings {
  const numbers = readdirSync(path)
    .map(name => /^(\d+)\.log$/.exec(name)?.[1])
    .filter(digits => digits !== undefined)
    .map(Number)
    .filter(number => number >= firstLog)
    .sort((a, b) => a - b);
  if (firstLog > 0 && numbers[0] !== firstLog)
    return { lost: `${fileName(firstLog, 'log')} is missing`, torn: undefined };
  let sequence = 0;
  let torn: string | undefined;
  for (const number of numbers) {
    const name = fileName(number, 'log');
    const isLater = (next: number): boolean =>
      next > sequence && next < (sequence === 0 ? MAX_SEQUENCE : sequence + MAX_SEQUENCE_STEP);
    const reading: LogReading = {
      mayBegin: head => head.length < HEAD_BYTES || isLater(Number(head.readBigUInt64LE(0))),
      wantedBytes: HEAD_BYTES,
      take: head => {
        if (head.length === HEAD_BYTES) sequence = Number(head.readBigUInt64LE(0));
      },
    };
    const found = readLog(join(path, name), reading, torn !== undefined);
    if (found.end === 'broken')
      return {
        lost: `${torn ?? `${name} is damaged at ${found.at}`}, and more was written after it`,
        torn: undefined,
      };
    if (found.end === 'torn') torn ??= `${name} is truncated at ${found.at}`;
  }
  return { lost: undefined, torn };
}

/** The name of a file of LevelDB. */
export function fileName(number: number, kind: 'log' | 'ldb'): string {
  return `${String(number).padStart(6, '0')}.${kind}`;
}
