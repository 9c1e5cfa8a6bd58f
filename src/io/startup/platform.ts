/**
 * Why a node cannot use this data directory on this operating system; undefined if it can, or has none. A new or renamed
 * file is durable only after an fsync of its directory, which fails on Windows.
 */
export function whyDataDirIsUnsupported(dataDir: string | undefined): string | undefined {
  if (dataDir === undefined || process.platform !== 'win32') return undefined;
  return 'a data directory is not supported on Windows: use WSL 2 or the Docker image';
}
