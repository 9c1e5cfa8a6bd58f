import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Archive, formatRanges, formatTime } from '../archive/archive.ts';
import { archiveWith } from '../archive/await-moment.ts';
import { addPoint, pointsBeside, type RestorePoint } from '../archive/pins.ts';
import { Failure } from '../process/failure.ts';
import type { Shell } from '../process/shell.ts';

/** A moment may lack the writes of its last second, and a point must have all that precede its command. */
const PRECISION_MS = 1_000;

export function pointsIn({ chains }: Archive): readonly RestorePoint[] {
  return pointsBeside(chains.map(({ path }) => path));
}

/** @throws Failure, or the system error. */
export function momentOfPoint(directories: readonly string[], name: string): number {
  const times = [...new Set(pinsOf(directories, name).map(({ ms }) => ms))];
  if (times.length === 1) return times[0]!;
  throw new Failure(
    1,
    `the nodes have different times for ${name}: use --until with one of ${times.map(formatTime).join(', ')}`,
  );
}

/**
 * Names a moment, and keeps its chains. Repeating that for the same moment adds the nodes that lack it.
 *
 * @param atMs by default the present.
 * @throws Failure, or the system error.
 */
export async function markPoint(
  directories: readonly string[],
  name: string,
  atMs: number | undefined,
  { out, err }: Shell,
): Promise<void> {
  const taken = pointsIn(new Archive(directories)).find(point => point.name === name && point.ms !== atMs);
  if (taken !== undefined)
    throw new Failure(1, `${name} already names ${formatTime(taken.ms)}: choose another name, or use --unmark`);
  if (atMs === undefined) await sleep(PRECISION_MS);
  const ms = atMs ?? Date.now();
  const archive = await archiveWith(directories, ms);
  const { chains, missing } = archive.coverageAt(ms);
  if (chains.length === 0)
    throw new Failure(
      1,
      ...archive.gapsAt(ms),
      `${formatTime(ms)} is not in the archive`,
      `restorable: ${formatRanges(archive.ranges())}`,
    );
  for (const { path } of chains) addPoint(path, name, ms);
  out(`point ${name}: ${formatTime(ms)} on ${chains.map(({ node }) => node).join(', ')}\n`);
  if (missing.length > 0)
    err(
      `coterie: warning: not marked on ${missing.join(', ')}: repeat this for their archives with --at ${formatTime(ms)}\n`,
    );
}

/** @throws Failure, or the system error. */
export function unmarkPoint(directories: readonly string[], name: string): void {
  for (const { path } of pinsOf(directories, name)) rmSync(path);
}

function pinsOf(directories: readonly string[], name: string): readonly RestorePoint[] {
  const points = pointsIn(new Archive(directories));
  const named = points.filter(point => point.name === name);
  if (named.length > 0) return named;
  const names = [...new Set(points.map(point => point.name))].join(', ') || 'none';
  throw new Failure(1, `the archive has no restore point ${name}; it has ${names}`);
}
