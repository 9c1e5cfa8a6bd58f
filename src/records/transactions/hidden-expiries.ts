/**
 * A command judges a counter by its value and its longest TTL, so it may see nothing to change although a generation
 * needs the write (`storage/records/generations.ts`). The reply stays that of the command.
 */

import { TIME_UNITS, type TimeUnit } from '../../commands/core/expiry-time.ts';
import type { Call } from '../../commands/core/key-operation.ts';
import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import {
  type FieldList,
  parseAccessOptions,
  parseExpireOptions,
  parseFieldExpiry,
  parseOnlyFields,
} from '../../commands/hashes/field-arguments.ts';
import { isKeyword } from '../../commands/syntax/arguments.ts';
import { fieldKeyOf } from '../../lib/field-key.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { isCommutative } from '../../storage/operations/mutation.ts';
import { plainMs } from '../../storage/records/deadline.ts';
import { NEVER } from '../../storage/records/record.ts';
import { idOfName, nameOf } from '../crdt/field-names.ts';
import { MAX_COLLECTION_KEY_BYTES, MAX_FIELD_BYTES } from '../crdt/limits.ts';
import type { RecordChange } from '../crdt/record-changes.ts';
import type { AccessedKey } from './accessed-key.ts';

const FIELD_EXPIRY_UNITS = new Map<string | undefined, TimeUnit>([
  ['hexpire', TIME_UNITS.ex],
  ['hpexpire', TIME_UNITS.px],
  ['hexpireat', TIME_UNITS.exat],
  ['hpexpireat', TIME_UNITS.pxat],
]);

/** Call this before each command that may write the key. */
export function noteAskedExpiries({ askedExpiries, collections, state }: AccessedKey, call: Call): void {
  if (!collections.records.store.records.hasCounters) return;
  const { key, nowMs } = state;
  if (persistsKey(call)) return void askedExpiries.push({ key, atMs: NEVER });
  const asked = askedOfFields(call, nowMs);
  if (asked === undefined || key.length > MAX_COLLECTION_KEY_BYTES) return;
  for (const field of call.args.slice(asked.first, asked.first + asked.count))
    if (field.length <= MAX_FIELD_BYTES)
      askedExpiries.push({ key: fieldKeyOf(key, nameOf('hash', field)), atMs: asked.atMs });
}

/** Call this when a command has changed the key. `INCREX` removes no TTL if its bounds refuse the increment. */
export function noteChangedKey(
  { askedExpiries, state }: AccessedKey,
  { name }: RegisteredCommand,
  args: readonly Buffer[],
): void {
  // The values of its other options are numbers.
  if (name === 'increx' && args.some((arg, i) => i > 1 && isKeyword(arg, 'persist')))
    askedExpiries.push({ key: state.key, atMs: NEVER });
}

function persistsKey({ command, args }: Call): boolean {
  const name = command?.fullName;
  return name === 'persist' || (name === 'getex' && args.length === 3 && isKeyword(args[2]!, 'persist'));
}

/** Undefined also for invalid arguments, which the command reports. */
function askedOfFields({ command, args }: Call, nowMs: number): (FieldList & { readonly atMs: number }) | undefined {
  const name = command?.fullName;
  try {
    if (name === 'hpersist') return { ...parseOnlyFields(args), atMs: NEVER };
    if (name === 'hgetex') {
      const options = parseAccessOptions(args, name, nowMs);
      return options.expiry === 'persist' ? { ...options, atMs: NEVER } : undefined;
    }
    const unit = FIELD_EXPIRY_UNITS.get(name);
    if (unit === undefined) return undefined;
    const options = parseExpireOptions(args);
    if (options.condition === 'xx' || options.condition === 'gt') return undefined;
    return { ...options, atMs: plainMs(parseFieldExpiry(args[2]!, unit, nowMs, name!)) };
  } catch (error) {
    if (error instanceof CommandError) return undefined;
    throw error;
  }
}

/** Adds the expiries that were asked for and that a generation needs, unless the changes replace them. */
export function withHiddenExpiries(accessed: AccessedKey, changes: readonly RecordChange[]): readonly RecordChange[] {
  if (accessed.askedExpiries.length === 0) return changes;
  const { isIncremented, isRaised, isOverwritten } = accessed.history;
  const isUpdated = (isIncremented || isRaised) && !isOverwritten;
  if (accessed.edits.isReplaced && !isUpdated) return changes;
  const { store } = accessed.collections.records;
  const changed = new Map(changes.map(({ key, mutation }) => [idOfName(key), mutation]));
  const added = new Map<string, RecordChange>();
  for (const { key, atMs } of accessed.askedExpiries) {
    const last = changed.get(idOfName(key));
    const isNeeded =
      atMs === NEVER
        ? (last === undefined || isCommutative(last)) && store.awaitsPersist(key, accessed.wallMs)
        : last === undefined && store.awaitsExpiry(key, accessed.state.nowMs);
    if (isNeeded) added.set(idOfName(key), { key, mutation: { kind: 'expire', atMs, condition: 'always' } });
  }
  return [...changes, ...added.values()];
}
