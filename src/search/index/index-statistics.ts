import type { Field } from '../schema/field.ts';

/** The documents that were left out because they are invalid. */
export interface Rejections {
  readonly count: number;
  readonly problem: string;
  readonly key: string;
}

export const NO_REJECTIONS: Rejections = { count: 0, problem: 'N/A', key: 'N/A' };

/** Each of 1,024 fields may keep a key. */
const MAX_KEY_BYTES = 1_024;

/** What one replica has counted for `FT.INFO` since it began to build an index. */
export class IndexStatistics {
  uses = 0;
  /** Bit n is set once a query in dialect n has succeeded. */
  dialects = 0;
  rejections = NO_REJECTIONS;
  /** By the position of the field. */
  readonly fieldRejections: Record<number, Rejections> = {};

  /** @param field undefined if no field of the schema is the cause. */
  reject(key: Buffer, problem: string, field: Field | undefined): void {
    this.rejections = { count: this.rejections.count + 1, problem, key: key.toString('latin1') };
    if (field === undefined) return;
    const { count } = this.fieldRejections[field.position] ?? NO_REJECTIONS;
    this.fieldRejections[field.position] = { count: count + 1, problem, key: key.toString('latin1', 0, MAX_KEY_BYTES) };
  }
}
