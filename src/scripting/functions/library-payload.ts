import { checkPayload } from '../../commands/keys/payload-check.ts';
import { LIBRARY } from '../../protocol/rdb/file-items.ts';
import { Payload } from '../../protocol/rdb/payload.ts';
import { RdbFormatError } from '../../protocol/rdb/rdb-error.ts';
import { RdbInput } from '../../protocol/rdb/rdb-input.ts';
import { RdbOutput } from '../../protocol/rdb/rdb-output.ts';
import { CommandError } from '../../protocol/resp/command-error.ts';
import { type CommandMemory, UNLIMITED_MEMORY } from '../../types/dataset/command-memory.ts';
import { HEAP_BYTES_PER_SCRIPT } from '../scripts/script-cache.ts';
import type { Library } from './libraries.ts';

/** The payload of `FUNCTION DUMP`, without its checksum. */
export function payloadOf(libraries: readonly Library[]): Payload {
  const output = new RdbOutput();
  for (const { code } of libraries) {
    output.u8(LIBRARY);
    output.string(code);
  }
  return Payload.containing([output.view()]);
}

/** The code of each library. @throws CommandError if the payload contains anything else. */
export function codesIn(
  payload: Payload,
  logVersion: number,
  memory: CommandMemory = UNLIMITED_MEMORY,
): readonly Buffer[] {
  checkPayload(payload, logVersion);
  const input = new RdbInput(payload.value);
  const codes: Buffer[] = [];
  try {
    while (input.remaining > 0) {
      if (input.u8() !== LIBRARY) throw new CommandError('ERR given type is not a function');
      codes.push(input.string());
      memory.hold(codes.at(-1)!.length);
      memory.require(HEAP_BYTES_PER_SCRIPT * codes.length, 'heap');
    }
  } catch (error) {
    throw error instanceof RdbFormatError ? new CommandError('ERR Failed loading library payload') : error;
  }
  return codes;
}
