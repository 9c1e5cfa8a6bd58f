import { setTimeout as sleep } from 'node:timers/promises';
import { Archive } from './archive.ts';
import { HEARTBEAT_MS } from './archiver.ts';

/** A running node has archived a moment after this time, even if it is idle. */
export const ARCHIVED_AFTER_MS = HEARTBEAT_MS + 3_000;
const POLL_MS = 250;

/** Opens an archive, and waits for a moment that is so recent that the nodes may still be archiving it. */
export async function archiveWith(directories: readonly string[], ms: number): Promise<Archive> {
  for (; ; await sleep(POLL_MS)) {
    const archive = new Archive(directories);
    if (ms > Date.now() || ms < Date.now() - ARCHIVED_AFTER_MS) return archive;
    const { chains, missing } = archive.coverageAt(ms);
    const awaited = chains.length === 0 ? archive.chains.map(({ node }) => node) : missing;
    const isBehind = (node: string): boolean => (archive.rangesOf(node).at(-1)?.toMs ?? ms) < ms;
    if (!awaited.some(isBehind) || archive.damage.length > 0) return archive;
  }
}
