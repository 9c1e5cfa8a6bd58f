import { nameOf } from '../../keyspaces/fields/field-names.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import type { MergingType } from '../../store/value-type.ts';
import type { OperationOutcome } from '../operation.ts';
import { keyId, type SimKey } from '../stored-key.ts';

/**
 * `write` sets fields, `add` adds to one, and `remove` deletes those that it names. `delete` is a `DEL` of the key, and
 * `read` asks for all its fields.
 */
export type FieldCommand = 'read' | 'write' | 'add' | 'remove' | 'delete' | 'expire' | 'persist' | 'flush';

/** An operation on a collection as its client saw it. Times are virtual milliseconds. */
export interface FieldOperation {
  readonly command: FieldCommand;
  /** The fields that it names. */
  readonly fields: readonly Field[];
  /** What `write` sets, which no other operation does; what `add` adds; the time at which `expire` ends the key. */
  readonly number: number;
  readonly words: readonly string[];
  readonly connection: string;
  readonly node: string;
  readonly startMs: number;
  /** Infinite until a successful answer: otherwise the operation may still take effect. */
  acknowledgedMs: number;
  outcome: OperationOutcome | undefined;
  reply: unknown;
}

/** The field to which clients only add. */
export const SUM = 'sum';

/** Clients do everything to these fields at once. Replicas must agree on them, whatever they come to. */
export const CONTESTED = ['x', 'y'] as const;

/** A field of a hash, or a member of a set or a sorted set. */
export interface Field {
  readonly name: string;
  readonly collection: Collection;
  readonly record: SimKey;
  /** The operations that set it or add to it, and those that name it to remove it. */
  readonly writes: FieldOperation[];
  readonly removals: FieldOperation[];
  /** What began up to this time may have been lost with the only node that had it. */
  lostUpToMs: number;
  /** The same for sessions, which are told `STALE` while that node is down and still a member. */
  givenUpToMs: number;
}

/** A key of the workload, with all that clients have done to it. */
export class Collection {
  readonly key: SimKey;
  readonly type: MergingType;
  readonly fields = new Map<string, Field>();
  readonly operations: FieldOperation[] = [];
  /** The operations that may take any field. */
  readonly removals: FieldOperation[] = [];

  constructor(key: SimKey, type: MergingType) {
    this.key = key;
    this.type = type;
  }

  field(name: string): Field {
    let field = this.fields.get(name);
    if (field === undefined) {
      const record = this.recordOf(nameOf(this.type, Buffer.from(name)), name);
      field = { name, collection: this, record, writes: [], removals: [], lostUpToMs: 0, givenUpToMs: 0 };
      this.fields.set(name, field);
    }
    return field;
  }

  /** @param label stands for the name in reports. */
  recordOf(name: Buffer, label: string): SimKey {
    const { db, slot, bytes } = this.key;
    const text = `${this.key.name} ${label}`;
    return { db, slot, name: text, id: keyId(db, text), bytes: fieldKeyOf(bytes, name) };
  }

  began(operation: FieldOperation): void {
    const { command, fields } = operation;
    this.operations.push(operation);
    if (command === 'delete' || command === 'expire' || command === 'flush') this.removals.push(operation);
    for (const { writes, removals } of fields) (command === 'remove' ? removals : writes).push(operation);
  }
}

/** The operation as a line of text. */
export function describeOperation(operation: FieldOperation): string {
  const { connection, node, words, acknowledgedMs, outcome, reply } = operation;
  const answer = outcome === 'ok' ? `at ${(acknowledgedMs / 1000).toFixed(4)}` : (outcome ?? 'no answer yet');
  return `${connection}@${node} ${words.join(' ')} → ${reply ?? ''} (${answer})`;
}
