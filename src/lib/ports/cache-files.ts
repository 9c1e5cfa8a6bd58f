/** No chunk is longer, or empty. */
export const MAX_CHUNK_BYTES = 1 << 20;

/**
 * Named files that outlive the process, but that the node can do without. A file is a sequence of chunks. It is never
 * synced, its failures are not failures of the disk, and it may vanish if the data needs its space.
 *
 * Operations run one at a time, in the order of their calls, with at most one chunk in each event-loop iteration.
 */
export interface CacheFiles {
  /** The names of the files that earlier processes have left. */
  readonly inherited: readonly string[];
  /**
   * @param accept gets each intact chunk, in a buffer of its own. It returns false to stop.
   * @param done gets the reason unless the whole file was accepted.
   */
  read(name: string, accept: (chunk: Uint8Array) => boolean, done: (failure: string | undefined) => void): void;
  /**
   * Replaces a file atomically. Fails rather than take space that the data may need.
   *
   * @param bytes about the size of the file.
   * @param chunks each is valid until the next is requested.
   */
  write(name: string, bytes: number, chunks: Iterable<Uint8Array>, done: (failure: string | undefined) => void): void;
  delete(name: string): void;
}
