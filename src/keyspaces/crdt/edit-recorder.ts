import { keyName } from '../../protocol/redis/key-limits.ts';
import type { Origin } from '../../types/collections/interfaces.ts';
import type { ChangeListener, ElementChange } from '../../types/dataset/changes.ts';
import { idOfName, nameOf, valueOfScore } from './field-names.ts';
import { MAX_FIELD_BYTES } from './limits.ts';

export interface FieldEdit {
  readonly name: Buffer;
  /** Undefined if the command deleted the field, even a missing one. */
  readonly value: Uint8Array | undefined;
  /** `expiry`: only that was changed, and the value means nothing. */
  readonly origin: Origin | undefined;
  /** When the field expires after the edit; by default `NEVER`. */
  readonly atMs?: number;
  /** For increments that follow a write or deletion of the field in the same transaction: that edit. */
  readonly base?: FieldEdit | undefined;
}

/** The changes of one command or transaction to one key. */
export interface KeyEdits {
  readonly key: Buffer;
  /** Whether the key was deleted or replaced as a whole. Then `fields` has only the later edits. */
  isReplaced: boolean;
  /** Whether that left no field, so that later increments start from 0. */
  isEmptied: boolean;
  /** The last edit of each field, by the `idOfName` of its name. */
  readonly fields: Map<string, FieldEdit>;
}

export const NO_EDITS: ReadonlyMap<string, KeyEdits> = new Map();

/** Collects the fields that a command changes in the cache, so that they can be written as CRDT records. */
export class EditRecorder implements ChangeListener {
  #edits = new Map<string, KeyEdits>();
  /** Most commands change many fields of one key. */
  #last: KeyEdits | undefined;

  /** Returns the edits since the last call, by `keyName`. */
  take(): ReadonlyMap<string, KeyEdits> {
    const edits = this.#edits;
    if (edits.size === 0) return NO_EDITS;
    this.#edits = new Map();
    this.#last = undefined;
    return edits;
  }

  replaced(key: Buffer, isEmptied = false): void {
    const edits = this.#editsOf(key);
    edits.isReplaced = true;
    edits.isEmptied = isEmptied;
    edits.fields.clear();
  }

  elementChanged({ key, type, element, value, origin }: ElementChange): void {
    const name = nameOf(type, element);
    const bytes = typeof value === 'number' ? valueOfScore(value) : value;
    // An overlong field is never stored, so its start is enough to tell it from the valid ones.
    const id = idOfName(element.length > MAX_FIELD_BYTES ? name.subarray(0, MAX_FIELD_BYTES + 2) : name);
    const { fields, isReplaced, isEmptied } = this.#editsOf(key);
    if (origin === undefined) return void fields.set(id, { name, value: bytes, origin });
    const edit = fields.get(id);
    // The expiry is read from the cache later, so it needs no edit besides another one.
    if (origin === 'expiry') return void fields.set(id, edit ?? { name, value: bytes, origin });
    const last =
      edit?.origin === 'expiry'
        ? undefined
        : (edit ?? (isEmptied ? { name, value: undefined, origin: undefined } : undefined));
    const base = last?.origin === undefined ? last : last.base;
    // The increment of a field that was copied from another key is part of that copy.
    const isCopy = isReplaced && base === undefined;
    fields.set(id, { name, value: bytes && Buffer.from(bytes), origin: isCopy ? undefined : origin, base });
  }

  #editsOf(key: Buffer): KeyEdits {
    if (this.#last?.key === key) return this.#last;
    this.#last = this.#edits.get(keyName(key)) ?? { key, isReplaced: false, isEmptied: false, fields: new Map() };
    this.#edits.set(keyName(key), this.#last);
    return this.#last;
  }
}
