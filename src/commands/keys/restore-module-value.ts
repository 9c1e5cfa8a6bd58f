import type { Steps } from '../../lib/steps.ts';
import { ModuleFields, readModuleTypeId } from '../../protocol/rdb/module-values.ts';
import { RdbFormatError, UnsupportedError } from '../../protocol/rdb/rdb-error.ts';
import type { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { MAX_STRING_BYTES } from '../../protocol/redis/key-limits.ts';
import { NEVER } from '../../storage/records/record.ts';
import type { DatasetKeys } from '../../types/dataset/dataset-keys.ts';
import type { Meter } from '../../types/dataset/meter.ts';
import { requireMemory } from '../../types/dataset/require-memory.ts';
import type { KeyCommandContext } from '../core/context.ts';
import { moduleTypeFor } from '../modules/module-types.ts';

/**
 * Restores a value of a module type, and replies.
 *
 * @param expiry Unix milliseconds, or `NEVER`.
 * @throws CommandError or RdbFormatError, before the key changes.
 */
export function* restoreModuleValue(
  { args, reply, server }: KeyCommandContext,
  keys: DatasetKeys,
  input: RdbInput,
  expiry: number,
  meter: Meter,
): Steps<void> {
  const id = readModuleTypeId(input);
  const type = moduleTypeFor(id);
  if (type === undefined)
    throw new UnsupportedError(`version ${id.version} of the module type ${id.name} is not supported`);
  const fields = new ModuleFields();
  for (let before = 0; fields.read(input); before = fields.bytes) {
    if (fields.bytes > MAX_STRING_BYTES) throw new RdbFormatError('a module value is too long');
    keys.memory.hold(fields.bytes - before);
    if (meter.spendLinear(fields.bytes - before)) yield;
  }
  if (input.remaining > 0) throw new RdbFormatError('there is more than one value');
  const restored = yield* type.fromRdb(fields.all, id.version, meter, keys.logVersion);
  requireMemory(keys, fields.bytes);
  if (expiry !== NEVER && expiry <= server.wallMs()) keys.remove(args[1]!);
  else {
    const chunks = keys.create(args[1]!, type.name, expiry);
    for (const chunk of restored) {
      chunks.insert(chunks.size, chunk);
      if (meter.spendLinear(chunk.length)) yield;
    }
  }
  reply.ok();
}
