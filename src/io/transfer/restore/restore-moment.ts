import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMember } from '../../../cluster/topology/topology.ts';
import { Archive, formatRanges, formatTime } from '../../archive/archive.ts';
import { ARCHIVED_AFTER_MS, archiveWith } from '../../archive/await-moment.ts';
import type { Chain } from '../../archive/chain.ts';
import { endsAhead } from '../../archive/ends-ahead.ts';
import { endOf, latestMoment } from '../../archive/latest-moment.ts';
import { pin } from '../../archive/pins.ts';
import { Replay } from '../../archive/replay.ts';
import type { Backup } from '../../backup/backup.ts';
import { removerOf } from '../../backup/backup-store.ts';
import { Failure } from '../../process/failure.ts';
import type { Shell } from '../../process/shell.ts';
import type { Endpoint } from '../../redis-client/endpoint.ts';
import { reporting } from '../progress.ts';
import { refuseExistingKeys } from './key-selection.ts';
import { latestTopology, MissingSlots, type RestoreOptions, restoreBackups } from './restore-backups.ts';

/** The nodes are cut at slightly different instants, so a slot may have left one shard and not reached the other. */
const STEPS_BACK_MS = [0, 100, 300, 1_000, 3_000];

export interface MomentOptions extends RestoreOptions {
  /** Unix milliseconds. */
  readonly until: number | 'latest';
  readonly overwrite?: true;
  /** Where the nodes' stores are rebuilt. */
  readonly workDir?: string;
}

/** Writes the keys that an archive has for some moment to a running cluster. @throws Failure, or the system error. */
export async function restoreMoment(address: Endpoint, options: MomentOptions, shell: Shell): Promise<void> {
  const { from, until } = options;
  const archive = until === 'latest' ? new Archive(from, true) : await archiveWith(from, until);
  const untilMs = until === 'latest' ? latestIn(archive, options, shell) : until;
  chainsAt(archive, untilMs, options);
  if (!options.dryRun) await refuseToReplace(address, options);
  for (const backMs of STEPS_BACK_MS) {
    try {
      const ms = untilMs - backMs;
      const endsUntilMs = until === 'latest' && backMs === 0 ? Number.POSITIVE_INFINITY : ms;
      return await restoreExactly(archive, { ms, endsUntilMs }, address, options, shell);
    } catch (error) {
      if (!(error instanceof MissingSlots) || backMs === STEPS_BACK_MS.at(-1)) throw error;
      shell.err(`coterie: some slots are in no node's archive at ${formatTime(untilMs - backMs)}: stepping back\n`);
    }
  }
}

/** @throws Failure if the cluster has keys, and no option says what becomes of them. */
async function refuseToReplace(address: Endpoint, options: MomentOptions): Promise<void> {
  if (!options.overwrite && !options.onlyMissing) await refuseExistingKeys(address, options);
}

function latestIn(archive: Archive, { partial }: MomentOptions, { err }: Shell): number {
  const [ms, endMs] = [latestMoment(archive, partial === true), endOf(archive.chains)];
  if (endMs > ms + ARCHIVED_AFTER_MS)
    err(`coterie: warning: some nodes have later moments, up to ${formatTime(endMs)}: see coterie archive\n`);
  return ms;
}

/** @throws Failure if they are too few. */
function chainsAt(archive: Archive, ms: number, { partial }: MomentOptions): readonly Chain[] {
  const { chains, missing, isSufficient } = archive.coverageAt(ms);
  if (isSufficient || (partial && chains.length > 0)) return chains;
  const ranges = formatRanges(archive.ranges());
  const detail =
    chains.length === 0 ? '' : ` of ${missing.join(', ')}: add theirs, or use --partial to restore the rest`;
  throw new Failure(
    1,
    ...archive.damage,
    ...archive.gapsAt(ms),
    `${formatTime(ms)} is not in the archive${detail}`,
    `restorable: ${ranges}`,
  );
}

interface Moment {
  readonly ms: number;
  /** As for `endsAhead`. */
  readonly endsUntilMs: number;
}

/** A node's state. One from another time than the moment serves only for strong keyspaces. */
interface Cut {
  readonly chain: Chain;
  readonly ms: number;
}

/** @throws Failure if they are too few. */
function cutsFor(archive: Archive, { ms, endsUntilMs }: Moment, options: MomentOptions): readonly Cut[] {
  const current = chainsAt(archive, ms, options);
  const ends = endsAhead(archive, current, ms, endsUntilMs).map(chain => ({ chain, ms: chain.range!.toMs }));
  return [...current.map(chain => ({ chain, ms })), ...ends];
}

/** Rebuilds the state of each cut as a backup. @returns the cuts with their paths. */
async function replayAll(
  cutsNow: () => readonly Cut[],
  directory: string,
  { dryRun }: MomentOptions,
  shell: Shell,
): Promise<readonly (Cut & { readonly path: string })[]> {
  const replayed: (Cut & { readonly path: string })[] = [];
  // A replay that finds damage changes the choice of chains.
  const nextCut = (): Cut | undefined =>
    cutsNow().find(({ chain, ms }) => !replayed.some(done => done.chain === chain && done.ms === ms));
  if (!dryRun) for (const chain of new Set(cutsNow().map(({ chain }) => chain))) pinIfPossible(chain, shell);
  for (let cut = nextCut(); cut !== undefined; cut = nextCut()) {
    const [replay, path] = [new Replay(cut.chain, cut.ms), join(directory, `${cut.chain.node}.${replayed.length}`)];
    const progress = (): string => replay.progress;
    if (await reporting(shell, progress, () => replay.writeBackup(path))) replayed.push({ ...cut, path });
  }
  return replayed;
}

async function restoreExactly(
  archive: Archive,
  moment: Moment,
  address: Endpoint,
  options: MomentOptions,
  shell: Shell,
): Promise<void> {
  const { ms } = moment;
  const directory = mkdtempSync(join(options.workDir ?? tmpdir(), 'coterie-restore-'));
  const remove = removerOf(directory);
  try {
    const cuts = await replayAll(() => cutsFor(archive, moment, options), directory, options, shell);
    const [current, ends] = [cuts.filter(cut => cut.ms === ms), cuts.filter(cut => cut.ms !== ms)];
    for (const line of archive.damage) shell.err(`coterie: warning: ${line}\n`);
    await restoreBackups(address, { ...options, from: current.map(({ path }) => path) }, shell, {
      strongOnly: ends.map(({ path }) => path),
      // The archives of a cluster never end at the same instant.
      isExcused: node =>
        options.until === 'latest' &&
        endOf(archive.chains.filter(chain => chain.node === node)) > ms - ARCHIVED_AFTER_MS,
      choose: withoutFormerMembers,
      async beforeWriting(chosen) {
        // Clients may have written during a long replay.
        if (!options.dryRun) await refuseToReplace(address, options);
        const verb = options.dryRun ? 'would restore' : 'restoring';
        shell.out(`${verb} ${formatTime(ms)} from ${chosen.map(({ node }) => node).join(', ')}\n`);
        for (const end of ends)
          shell.out(
            `and shards of strong keyspaces from ${end.chain.node} at ${formatTime(end.ms)}, where it was ahead\n`,
          );
      },
    });
    // A dry run is refused too, but only after its counts, which show what is at stake.
    if (options.dryRun) await refuseToReplace(address, options);
  } finally {
    remove();
  }
}

function pinIfPossible({ path }: Chain, { err }: Shell): void {
  try {
    pin(path, Date.now());
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    err(`coterie: warning: cannot pin ${path} (${code}), so its node may remove it before a second attempt\n`);
  }
}

/** A node may go on archiving after its removal. It then has deleted keys whose tombstones the members have collected. */
function withoutFormerMembers(backups: readonly Backup[]): readonly Backup[] {
  const topology = latestTopology(backups);
  const members = backups.filter(({ node }) => isMember(topology, node));
  if (members.length === 0) throw new Failure(1, 'only nodes that had left the cluster have this moment');
  return members;
}
