import { fieldKeyOf } from '../../lib/field-key.ts';
import { EXPIRY_NAME, nameOf } from '../../records/crdt/field-names.ts';
import type { CrdtType } from '../../storage/records/value-type.ts';
import { keyId, type SimKey } from '../checkers/stored-key.ts';
import type { Scope } from '../regions/quorum-scopes.ts';
import type { OperationOutcome } from '../workloads/operation.ts';

/**
 * `write` sets fields, `add` increments one, and `remove` deletes named fields. `delete` is a `DEL` of the key, and
 * `overwrite` a `SET`. `read` reads named fields, or all; `ttl` reads the key's expiry time.
 * `expireField` sets that of named fields.
 */
export type FieldCommand =
  'read' | 'write' | 'add' | 'remove' | 'delete' | 'overwrite' | 'expire' | 'expireField' | 'persist' | 'ttl' | 'flush';

/** An operation on a collection as its client saw it. Times are virtual milliseconds. */
export interface FieldOperation {
  readonly command: FieldCommand;
  /** The fields that it names. */
  readonly fields: readonly Field[];
  /** For `write` a unique value, for `add` the increment, for `expire` and `expireField` the expiry time. */
  readonly number: number;
  /** What `write` sets in a hash or sorted set, and the Unix time that `expire` sets; empty for other commands. */
  readonly value: string;
  readonly args: readonly string[];
  readonly connection: string;
  readonly node: string;
  /** Only with several regions. */
  readonly scope?: Scope | undefined;
  readonly startMs: number;
  /** Infinite until a successful reply; without one, the operation may still take effect. */
  acknowledgedMs: number;
  outcome: OperationOutcome | undefined;
  reply: unknown;
}

/** The field that clients only increment. */
export const SUM = 'sum';

/** Clients apply all operations to these fields concurrently. Only convergence is checked for them. */
export const CONTESTED = ['x', 'y'] as const;

/** A field of a hash, or a member of a set or a sorted set. */
export interface Field {
  readonly name: string;
  readonly collection: Collection;
  readonly record: SimKey;
  /** The operations that set or increment the field, and those that remove it by name. */
  readonly writes: FieldOperation[];
  readonly removals: FieldOperation[];
  /** The operations that set the field's own expiry. */
  readonly expiries: FieldOperation[];
  /** Operations started up to this time may have been lost with the only node that had them. */
  lostUpToMs: number;
  /** Like `lostUpToMs`, for sessions. In an `eventual` keyspace they must get `STALE` instead. */
  givenUpToMs: number;
}

/** The history of one workload key as one type. */
export class Collection {
  readonly key: SimKey;
  readonly type: CrdtType;
  /** Whether clients also write the key as other types. Only convergence is then checked. */
  readonly isContested: boolean;
  readonly fields = new Map<string, Field>();
  /** The key's expiry, whose writes are `expire` and `persist`. */
  readonly expiry: Field;
  readonly operations: FieldOperation[] = [];
  /** The operations that may remove any field. */
  readonly removals: FieldOperation[] = [];

  constructor(key: SimKey, type: CrdtType, isContested: boolean) {
    this.key = key;
    this.type = type;
    this.isContested = isContested;
    this.expiry = this.#newField(EXPIRY_NAME, '(expiry)');
  }

  field(name: string): Field {
    const field = this.fields.get(name) ?? this.#newField(nameOf(this.type, Buffer.from(name)), name);
    this.fields.set(name, field);
    return field;
  }

  /** @param name the record's name in reports. */
  #newField(nameOfRecord: Buffer, name: string): Field {
    const { db, slot, bytes } = this.key;
    const text = `${this.key.name} ${name}`;
    const record = { db, slot, name: text, id: keyId(db, text), bytes: fieldKeyOf(bytes, nameOfRecord) };
    return { name, collection: this, record, writes: [], removals: [], expiries: [], lostUpToMs: 0, givenUpToMs: 0 };
  }

  began(operation: FieldOperation): void {
    const { command, fields } = operation;
    this.operations.push(operation);
    if (command === 'delete' || command === 'expire' || command === 'flush') this.removals.push(operation);
    if (command === 'expire' || command === 'persist') this.expiry.writes.push(operation);
    if (command === 'read') return;
    for (const { writes, removals, expiries } of fields)
      (command === 'remove' ? removals : command === 'expireField' ? expiries : writes).push(operation);
  }
}

/** Reports truncate values and commands to this length. */
const SHOWN_CHARACTERS = 100;

export function shortened(text: string): string {
  return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text;
}

/** The operation as a line of text. */
export function describeOperation(operation: FieldOperation): string {
  const { connection, node, args, acknowledgedMs, outcome, reply } = operation;
  const answer = outcome === 'ok' ? `at ${(acknowledgedMs / 1000).toFixed(4)}` : (outcome ?? 'no reply yet');
  return `${connection}@${node} ${shortened(args.join(' '))} → ${reply ?? ''} (${answer})`;
}
