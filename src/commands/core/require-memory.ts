import { OUT_OF_MEMORY } from '../../store/operations/outcome.ts';
import { CommandError } from './command-error.ts';
import type { DatasetKeys } from './context.ts';

/** @throws CommandError */
export function requireMemory(keys: DatasetKeys, bytes: number): void {
  if (!keys.hasMemoryFor(bytes)) throw new CommandError(OUT_OF_MEMORY.error);
}
