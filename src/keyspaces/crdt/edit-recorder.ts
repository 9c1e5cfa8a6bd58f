import { keyName } from '../../protocol/redis/key-limits.ts';
import type { Origin } from '../../types/collections/interfaces.ts';
import type { ChangeListener, ElementChange } from '../../types/dataset/changes.ts';
import { idOfName, nameOf, valueOfScore } from './field-names.ts';
import { MAX_FIELD_BYTES } from './limits.ts';

export interface FieldEdit {
  readonly name: Buffer;
  /** Undefined if the command deleted the field, even a missing one. */
  readonly value: Uint8Array | undefined;
  readonly origin: Origin | undefined;
}

/** The changes of one command to one key. */
export interface KeyEdits {
  readonly key: Buffer;
  /** Whether the key was deleted or replaced as a whole. Then `fields` does not describe its content. */
  isReplaced: boolean;
  /** The last edit of each field, by the `idOfName` of its name. */
  readonly fields: Map<string, FieldEdit>;
}

/** Collects the fields that a command changes in the cache, so that they can be written as CRDT records. */
export class EditRecorder implements ChangeListener {
  #edits = new Map<string, KeyEdits>();
  /** Most commands change many fields of one key. */
  #last: KeyEdits | undefined;

  /** Returns the edits since the last call. */
  take(): readonly KeyEdits[] {
    const edits = [...this.#edits.values()];
    this.#edits = new Map();
    this.#last = undefined;
    return edits;
  }

  replaced(key: Buffer): void {
    this.#editsOf(key).isReplaced = true;
  }

  elementChanged({ key, type, element, value, origin }: ElementChange): void {
    const name = nameOf(type, element);
    const edit = { name, value: typeof value === 'number' ? valueOfScore(value) : value, origin };
    // An overlong field is never stored, so its start is enough to tell it from the valid ones.
    const id = idOfName(element.length > MAX_FIELD_BYTES ? name.subarray(0, MAX_FIELD_BYTES + 2) : name);
    this.#editsOf(key).fields.set(id, edit);
  }

  #editsOf(key: Buffer): KeyEdits {
    if (this.#last?.key === key) return this.#last;
    this.#last = this.#edits.get(keyName(key)) ?? { key, isReplaced: false, fields: new Map() };
    this.#edits.set(keyName(key), this.#last);
    return this.#last;
  }
}
