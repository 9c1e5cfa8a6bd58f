import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMember } from '../../../cluster/topology/topology.ts';
import { Archive, formatRanges, formatTime } from '../../archive/archive.ts';
import { HEARTBEAT_MS } from '../../archive/archiver.ts';
import type { Chain } from '../../archive/chain.ts';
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
/** A running node has archived a moment after this time, even if it is idle. */
const ARCHIVED_AFTER_MS = HEARTBEAT_MS + 3_000;
const POLL_MS = 250;

export interface MomentOptions extends RestoreOptions {
  /** Unix milliseconds. */
  readonly until: number | 'latest';
  readonly overwrite?: true;
  /** Where the nodes' stores are rebuilt. */
  readonly workDir?: string;
}

/** Writes the keys that an archive has for some moment to a running cluster. @throws Failure, or the system error. */
export async function restoreMoment(address: Endpoint, options: MomentOptions, shell: Shell): Promise<void> {
  const archive = await openArchive(options);
  const untilMs = options.until === 'latest' ? latestIn(archive, options, shell) : options.until;
  chainsAt(archive, untilMs, options);
  if (!options.dryRun) await refuseToReplace(address, options);
  for (const backMs of STEPS_BACK_MS) {
    try {
      return await restoreExactly(archive, untilMs - backMs, address, options, shell);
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

/** Waits for a moment that is so recent that the nodes may still be archiving it. */
async function openArchive({ from, until }: MomentOptions): Promise<Archive> {
  for (; ; await sleep(POLL_MS)) {
    const archive = new Archive(from, until === 'latest');
    if (until === 'latest' || until > Date.now() || until < Date.now() - ARCHIVED_AFTER_MS) return archive;
    const { chains, missing } = archive.coverageAt(until);
    const awaited = chains.length === 0 ? archive.chains.map(({ node }) => node) : missing;
    const isBehind = (node: string): boolean => (archive.rangesOf(node).at(-1)?.toMs ?? until) < until;
    if (!awaited.some(isBehind) || archive.damage.length > 0) return archive;
  }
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

async function restoreExactly(
  archive: Archive,
  ms: number,
  address: Endpoint,
  options: MomentOptions,
  shell: Shell,
): Promise<void> {
  const directory = mkdtempSync(join(options.workDir ?? tmpdir(), 'coterie-restore-'));
  const remove = removerOf(directory);
  try {
    const backups = new Map<Chain, string>();
    // A replay that finds damage changes the choice of chains.
    const nextChain = (): Chain | undefined => chainsAt(archive, ms, options).find(chain => !backups.has(chain));
    for (let chain = nextChain(); chain !== undefined; chain = nextChain()) {
      if (!options.dryRun) pinIfPossible(chain, shell);
      const [replay, path] = [new Replay(chain, ms), join(directory, chain.node)];
      const progress = (): string => replay.progress;
      if (await reporting(shell, progress, () => replay.writeBackup(path))) backups.set(chain, path);
    }
    for (const line of archive.damage) shell.err(`coterie: warning: ${line}\n`);
    await restoreBackups(address, { ...options, from: [...backups.values()] }, shell, {
      choose: withoutFormerMembers,
      async beforeWriting(chosen) {
        // Clients may have written during a long replay.
        if (!options.dryRun) await refuseToReplace(address, options);
        const verb = options.dryRun ? 'would restore' : 'restoring';
        shell.out(`${verb} ${formatTime(ms)} from ${chosen.map(({ node }) => node).join(', ')}\n`);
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
