/** The files of Redis that `coterie server` keeps current: the RDB file and the append-only file. */
export type DumpKind = 'rdb' | 'aof';

/** Says in the header of a saved file where it comes from. */
export interface SaveMark {
  readonly cluster: string;
  readonly node: string;
  /** The number of changes that the cluster had applied since its bootstrap. */
  readonly changes: number;
  /** The number of shards that the keyspace was to have. Undefined in a file of 0.5.0. */
  readonly shards?: number | undefined;
}

/** A file that was there when the process started. */
export interface FoundDump {
  readonly modifiedWallMs: number;
  /** Undefined unless Coterie has saved it. */
  readonly mark: SaveMark | undefined;
}

/** The names of the files, as the directives give them. */
export interface DumpNames {
  readonly dir: string;
  readonly dbfilename: string;
  readonly appenddirname: string;
  readonly appendfilename: string;
}

/** A snapshot on its way to the disk. */
export interface DumpWriter {
  /** Whether to wait for `drained` before writing more. */
  readonly isFull: boolean;
  /** Takes ownership of the bytes. */
  write(chunk: Uint8Array): void;
  /** Replaces the files, each atomically and durably. */
  commit(): void;
  /** Leaves the files as they are. No effect after `commit`. */
  abort(): void;
}

export interface DumpEvents {
  drained(): void;
  /** Called once, asynchronously, when no temporary file is left. @param failure undefined after a successful commit. */
  closed(failure: string | undefined): void;
}

export interface DumpFiles {
  readonly found: Readonly<Record<DumpKind, FoundDump | undefined>>;
  /** The previous writer must have closed. */
  create(names: DumpNames, kinds: readonly DumpKind[], mark: SaveMark, events: DumpEvents): DumpWriter;
}
