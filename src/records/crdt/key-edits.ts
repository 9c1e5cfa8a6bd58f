import type { Origin } from '../../types/collections/interfaces.ts';
import type { ElementChange } from '../../types/dataset/changes.ts';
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

/** The fields of one key that a transaction has changed in the cache, so that they can be written as CRDT records. */
export class KeyEdits {
  readonly key: Buffer;
  /** Whether the key was deleted or replaced as a whole. Then `fields` has only the later edits. */
  isReplaced = false;
  /** The last edit of each field, by the `idOfName` of its name. */
  readonly fields = new Map<string, FieldEdit>();
  /** Whether the replacement left no field, so that later increments start from 0. */
  #isEmptied = false;

  constructor(key: Buffer) {
    this.key = key;
  }

  replaced(isEmptied: boolean): void {
    this.isReplaced = true;
    this.#isEmptied = isEmptied;
    this.fields.clear();
  }

  add({ type, element, value, origin }: ElementChange): void {
    const name = nameOf(type, element);
    const bytes = typeof value === 'number' ? valueOfScore(value) : value;
    // An overlong field is never stored, so its start is enough to tell it from the valid ones.
    const id = idOfName(element.length > MAX_FIELD_BYTES ? name.subarray(0, MAX_FIELD_BYTES + 2) : name);
    const { fields } = this;
    if (origin === undefined) return void fields.set(id, { name, value: bytes, origin });
    const edit = fields.get(id);
    // The expiry is read from the cache later, so it needs no edit besides another one.
    if (origin === 'expiry') return void fields.set(id, edit ?? { name, value: bytes, origin });
    const deletion = this.#isEmptied ? { name, value: undefined, origin: undefined } : undefined;
    const last = edit?.origin === 'expiry' ? undefined : (edit ?? deletion);
    const base = last?.origin === undefined ? last : last.base;
    // The increment of a field that was copied from another key is part of that copy.
    const isCopy = this.isReplaced && base === undefined;
    fields.set(id, { name, value: bytes && Buffer.from(bytes), origin: isCopy ? undefined : origin, base });
  }
}
