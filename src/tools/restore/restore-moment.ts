import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMember } from '../../cluster/topology/topology.ts';
import { Archive, type ChainChoice, formatRanges, formatTime } from '../../io/archive/archive.ts';
import { archivedAfterMs, archiveWith } from '../../io/archive/await-moment.ts';
import type { Chain } from '../../io/archive/chain.ts';
import { endsAhead } from '../../io/archive/ends-ahead.ts';
import { endOf, type LatestMoment, latestMoment } from '../../io/archive/latest-moment.ts';
import { pin } from '../../io/archive/pins.ts';
import { Replay } from '../../io/archive/replay.ts';
import { Failure } from '../../io/process/failure.ts';
import type { Shell } from '../../io/process/shell.ts';
import type { Backup } from '../backup/backup.ts';
import { removerOf } from '../backup/backup-store.ts';
import { reporting } from '../progress.ts';
import type { Endpoint } from '../redis-client/endpoint.ts';
import { refuseExistingKeys } from './key-selection.ts';
import { latestTopology, MissingSlots, type RestoreOptions, restoreBackups } from './restore-backups.ts';

/** The nodes are cut at slightly different instants, so a slot may have left one shard and not reached the other. */
const STEPS_BACK_MS = [0, 100, 300, 1_000, 3_000];

export interface MomentOptions extends RestoreOptions {
  /** Unix milliseconds. */
  readonly until: number | 'latest';
  /** What that time means, if a restore point says so. */
  readonly choice?: ChainChoice;
  readonly overwrite?: true;
  /** Where the nodes' stores are rebuilt. */
  readonly workDir?: string;
}

/** Writes the keys that an archive has for some moment to a running cluster. @throws Failure, or the system error. */
export async function restoreMoment(address: Endpoint, options: MomentOptions, shell: Shell): Promise<void> {
  const { from, until, choice } = options;
  const { archive, ms: untilMs } =
    until === 'latest' ? latestIn(options, shell) : { archive: await archiveWith(from, until, choice), ms: until };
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

function latestIn({ from, partial }: MomentOptions, { err }: Shell): LatestMoment {
  const { archive, ms } = latestMoment(new Archive(from), partial === true);
  const marginMs = archivedAfterMs(archive);
  const endMs = Math.max(...archive.histories.map(({ recent }) => endOf(recent)));
  const wasSetBack = archive.histories.some(
    ({ chains, recent }) => endOf(recent) < ms - marginMs && chains.some(chain => chain.covers(ms)),
  );
  if (wasSetBack || endMs > ms + marginMs) {
    const detail = wasSetBack ? 'after a clock was set back' : `up to ${formatTime(endMs)}`;
    err(`coterie: warning: some nodes have later moments, ${detail}: see coterie archive\n`);
  }
  return { archive, ms };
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

/** A node's state. */
interface Cut {
  readonly chain: Chain;
  readonly ms: number;
  /** As in `End`; undefined if the node counts in full. */
  readonly shards?: readonly string[];
}

/** @throws Failure if they are too few. */
function cutsFor(archive: Archive, { ms, endsUntilMs }: Moment, options: MomentOptions): readonly Cut[] {
  const current = chainsAt(archive, ms, options);
  const ends = endsAhead(archive, current, ms, endsUntilMs).ends.map(end => ({ ...end, ms: end.chain.range!.toMs }));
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
  const pathOf = ({ chain, ms }: Cut): string | undefined =>
    replayed.find(done => done.chain === chain && done.ms === ms)?.path;
  // A replay that finds damage changes the choice of chains.
  const nextCut = (): Cut | undefined => cutsNow().find(cut => pathOf(cut) === undefined);
  if (!dryRun) for (const chain of new Set(cutsNow().map(({ chain }) => chain))) pinIfPossible(chain, shell);
  for (let cut = nextCut(); cut !== undefined; cut = nextCut()) {
    const [replay, path] = [new Replay(cut.chain, cut.ms), join(directory, `${cut.chain.node}.${replayed.length}`)];
    const progress = (): string => replay.progress;
    if (await reporting(shell, progress, () => replay.writeBackup(path))) replayed.push({ ...cut, path });
  }
  return cutsNow().map(cut => ({ ...cut, path: pathOf(cut)! }));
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
    const current = cuts.filter(({ shards }) => shards === undefined);
    const ends = cuts.flatMap(({ shards, ...cut }) => (shards === undefined ? [] : { ...cut, shards }));
    for (const line of [...archive.damage, ...archive.intrusions]) shell.err(`coterie: warning: ${line}\n`);
    await restoreBackups(address, { ...options, from: current.map(({ path }) => path) }, shell, {
      strongOnly: ends,
      // The archives of a cluster never end at the same instant.
      isExcused: node =>
        options.until === 'latest' &&
        Math.abs(endOf(archive.histories.find(each => each.node === node)?.recent ?? []) - ms) <
          archivedAfterMs(archive),
      choose: withoutFormerMembers,
      async beforeWriting(chosen, used) {
        // Clients may have written during a long replay.
        if (!options.dryRun) await refuseToReplace(address, options);
        const verb = options.dryRun ? 'would restore' : 'restoring';
        shell.out(`${verb} ${formatTime(ms)} from ${chosen.map(({ node }) => node).join(', ')}\n`);
        for (const end of ends.filter(({ path }) => used.some(backup => backup.path === path)))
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
