import { setTimeout as sleep } from 'node:timers/promises';
import { Archive, type ChainChoice } from './archive.ts';
import { HEARTBEAT_MS } from './archiver.ts';
import type { NodeHistory } from './node-history.ts';

/** The default, for format 1. */
const INTERVAL_MS = 1_000;
const WRITE_MS = 2_000;
const POLL_MS = 250;

/** A running node has archived a moment after this time, even if it is idle. */
export function archivedAfterMs({ histories }: Archive): number {
  const intervals = histories.flatMap(({ chains }) => chains.at(-1)?.lastHeader?.intervalMs ?? []);
  return HEARTBEAT_MS + Math.max(INTERVAL_MS, ...intervals) + WRITE_MS;
}

/** Whether a moment is so recent that the nodes may still be archiving it. */
export function isPending(archive: Archive, ms: number, nowMs: number): boolean {
  if (ms > nowMs || ms < nowMs - archivedAfterMs(archive)) return false;
  const { chains, missing } = archive.coverageAt(ms);
  const isAwaited = ({ node }: NodeHistory): boolean =>
    chains.length === 0 || missing.includes(node) || chains.some(chain => chain.node === node);
  const isBehind = ({ recent }: NodeHistory): boolean =>
    recent.length > 0 && recent.every(({ writtenMs }) => writtenMs < ms) && recent.at(-1)!.damage === undefined;
  return archive.histories.some(history => isAwaited(history) && isBehind(history));
}

/** Opens an archive, and waits while the moment is pending. */
export async function archiveWith(directories: readonly string[], ms: number, choice?: ChainChoice): Promise<Archive> {
  for (; ; await sleep(POLL_MS)) {
    const archive = new Archive(directories, choice);
    if (!isPending(archive, ms, Date.now())) return archive;
  }
}
