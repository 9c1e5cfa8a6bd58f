import type { EncodedKey } from '../rdb/file-output.ts';

/** Why a copy of a keyspace cannot be completed. */
export class CopyError extends Error {
  override readonly name = 'CopyError';
}

/** A key and its database's number; or a request to yield to the event loop. */
export type CopyStep = (EncodedKey & { readonly db: number }) | undefined;

/** The content of a strong keyspace at one point in time, for an RDB file. */
export interface KeyspaceCopy {
  /** The code of each function library, by name. */
  readonly libraries: ReadonlyMap<string, Buffer>;
  /** Can be read once. @param isWanted selects databases by number. @throws CopyError */
  keys(isWanted: (db: number) => boolean): Iterable<CopyStep>;
  /** Stops copying on write. Call this in any case. */
  end(): void;
}
