/**
 * Files for data that is too large for memory, and that the node can do without. They are never synced, and do not
 * outlive the process. Their failures are not failures of the disk.
 */
export interface ScratchSpace {
  /** How many more bytes the files may take. Negative if some should be deleted, to leave space for the data. */
  readonly freeBytes: number;
  /** Bytes that are not written yet, and so are still in memory. The node must limit them. */
  readonly pendingBytes: number;
  /** @param parts the content. They are kept by reference and must never change again. */
  write(parts: readonly Uint8Array[]): ScratchFile;
}

export interface ScratchFile {
  /** Calls back asynchronously, with undefined if the content could not be written or read, or is damaged. */
  read(done: (content: Buffer | undefined) => void): void;
  /** Call this once. */
  delete(): void;
}
