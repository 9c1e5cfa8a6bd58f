import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Archive, type ChainChoice, formatRanges, formatTime } from '../io/archive/archive.ts';
import { archiveWith } from '../io/archive/await-moment.ts';
import { MAX_STEP_BACK_MS } from '../io/archive/chain-writer.ts';
import { endsAhead } from '../io/archive/ends-ahead.ts';
import { endOf, RECENT } from '../io/archive/latest-moment.ts';
import { addPoint, pointsBeside, type RestorePoint, removePoint } from '../io/archive/pins.ts';
import { Failure } from '../io/process/failure.ts';
import type { Shell } from '../io/process/shell.ts';
import type { NodeName } from '../lib/ports/outbox.ts';

/** A moment may lack the writes of its last second, and a point must have all that precede its command. */
const PRECISION_MS = 1_000;

export function pointsIn({ chains }: Archive): readonly RestorePoint[] {
  return pointsBeside(chains.map(({ path }) => path));
}

/** A point means the chains that it has pinned, whatever the clocks have shown since. @throws Failure, or the system error. */
export function momentOfPoint(
  directories: readonly string[],
  name: string,
): { readonly until: number; readonly choice: ChainChoice } {
  const pins = pinsOf(directories, name);
  const times = [...new Set(pins.map(({ ms }) => ms))];
  const pinned = new Set(pins.map(({ chainPath }) => basename(chainPath)));
  const choice: ChainChoice = (history, ms) => {
    const own = history.chains.filter(({ path }) => pinned.has(basename(path)));
    const chain = history.chainAt(ms);
    // A neighbor in the same run has the same moments.
    const isMeant = own.length === 0 || history.runs.some(run => run.includes(chain!) && run.includes(own.at(-1)!));
    return own.findLast(each => each.covers(ms)) ?? (isMeant ? chain : undefined);
  };
  if (times.length === 1) return { until: times[0]!, choice };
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
  const before = new Archive(directories);
  const taken = pointsIn(before).find(point => point.name === name && point.ms !== atMs);
  if (taken !== undefined)
    throw new Failure(1, `${name} already names ${formatTime(taken.ms)}: choose another name, or use --unmark`);
  const { archive, ms, ahead } =
    atMs === undefined
      ? await awaitPresent(directories, before)
      : { archive: await archiveWith(directories, atMs), ms: atMs, ahead: [] };
  const { chains, missing } = archive.coverageAt(ms);
  if (chains.length === 0)
    throw new Failure(
      1,
      ...archive.damage,
      ...ahead.map(node => `the archive of ${node} is ahead of this machine's clock: correct the clocks, or use --at`),
      ...archive.gapsAt(ms),
      `${formatTime(ms)} is not in the archive`,
      `restorable: ${formatRanges(new Archive(archive.chains).ranges())}`,
    );
  const { ends, evidence } = endsAhead(archive, chains, ms, ms);
  for (const { path } of [...chains, ...ends.map(({ chain }) => chain), ...evidence])
    addPoint({ chainPath: path, name, ms });
  out(`point ${name}: ${formatTime(ms)} on ${chains.map(({ node }) => node).join(', ')}\n`);
  if (missing.length > 0)
    err(
      `coterie: warning: not marked on ${missing.join(', ')}: repeat this for their archives with --at ${formatTime(ms)}\n`,
    );
}

/**
 * The present is no moment that a node had already archived, so it is in no chain whose clock is ahead.
 *
 * @returns also the nodes whose clocks are too far ahead to wait for.
 */
async function awaitPresent(
  directories: readonly string[],
  { histories }: Archive,
): Promise<{ readonly archive: Archive; readonly ms: number; readonly ahead: readonly NodeName[] }> {
  const leads = histories.map(({ node, recent }) => ({ node, ms: endOf(recent) - Date.now() }));
  const ahead = leads.filter(({ ms }) => ms > MAX_STEP_BACK_MS).map(({ node }) => node);
  await sleep(PRECISION_MS + Math.max(0, ...leads.map(({ ms }) => ms).filter(ms => ms <= MAX_STEP_BACK_MS)));
  const ms = Date.now();
  const choice: ChainChoice = (history, atMs) => (ahead.includes(history.node) ? undefined : RECENT(history, atMs));
  return { archive: await archiveWith(directories, ms, choice), ms, ahead };
}

/** @throws Failure, or the system error. */
export function unmarkPoint(directories: readonly string[], name: string): void {
  for (const point of pinsOf(directories, name)) removePoint(point);
}

function pinsOf(directories: readonly string[], name: string): readonly RestorePoint[] {
  const points = pointsIn(new Archive(directories));
  const named = points.filter(point => point.name === name);
  if (named.length > 0) return named;
  const names = [...new Set(points.map(point => point.name))].join(', ') || 'none';
  throw new Failure(1, `the archive has no restore point ${name}; it has ${names}`);
}
