import type { Steps } from '../../lib/steps.ts';
import type { ModuleField, ModuleOutput } from '../../protocol/rdb/module-values.ts';
import type { ModuleTypeName } from '../../storage/records/value-type.ts';
import type { Meter } from '../../types/dataset/meter.ts';
import type { Command } from './command.ts';

/** A command without its key, which goes after the name. */
export type KeylessCommand = readonly [name: string, ...args: (string | Uint8Array)[]];

/**
 * A type that Redis implements as a module. Its value is a list of chunks (`Chunks`), whose content only the type knows.
 * The dataset does everything else: memory accounting, digests, pages on disk, snapshots, `COPY`, and moves between shards.
 */
export interface ModuleType {
  readonly name: ModuleTypeName;
  /** The name in `MODULE LIST`. */
  readonly module: string;
  readonly commands: readonly Command[];
  /** The versions of the type's RDB format that `fromRdb` reads. `toRdb` writes the first. */
  readonly rdbVersions: readonly [number, ...number[]];
  /** @returns the chunks. @throws CommandError or RdbFormatError if the value is malformed or beyond a limit. */
  fromRdb(fields: readonly ModuleField[], version: number, meter: Meter, logVersion: number): Steps<Iterable<Buffer>>;
  /** @param readChunks starts again with each call. */
  toRdb(readChunks: () => Iterable<Buffer>): Iterable<ModuleOutput>;
  /** The commands that recreate a value under a missing key, for imports and restores. @throws CommandError if it is damaged. */
  toCommands(chunks: Iterable<Buffer>): Iterable<KeylessCommand>;
}
