import { type ModuleOutput, moduleValueParts } from '../../../src/protocol/rdb/module-values.ts';
import type { RecordValue } from '../../../src/protocol/rdb/redis-indexes.ts';

/** Words that are not numbers become strings with a final zero byte, or without one if they begin with `'`. */
export function valuesOf(text: string): RecordValue[] {
  return text
    .trim()
    .split(/\s+/)
    .map(word => (/^\d/.test(word) ? Number(word) : word.startsWith("'") ? word.slice(1) : `${word}\0`));
}

/** A module's auxiliary record in an RDB file, with a list of entries for `valuesOf`. */
export function recordOf(name: string, version: number, ...entries: readonly string[]): Buffer {
  const fields = valuesOf(`1 ${entries.length} ${entries.join(' ')}`).flatMap((value): ModuleOutput[] => {
    if (typeof value === 'string') return [{ stringBytes: value.length }, Buffer.from(value, 'latin1')];
    return [Number.isInteger(value) ? BigInt(value) : value];
  });
  return Buffer.concat([
    Buffer.of(247),
    ...moduleValueParts({ name, version }, fields).filter(part => part !== undefined),
  ]);
}
